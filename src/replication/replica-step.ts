/** The transitions that all parts of the replica's state machine share: connecting, retrying and logging. */
import type {
  Channel,
  PendingReply,
  ReplicaEffect,
  ReplicaEnvironment,
  ReplicaState,
} from './replica-types.js';

const RETRY_INTERVAL_MS = 1000;
const MAX_BACKOFF_MS = 60_000;

type Writable<T> = { -readonly [K in keyof T]: T[K] };

/** Collects the next state and the effects of one event. */
export class LinkStep {
  readonly state: Writable<ReplicaState>;
  readonly effects: ReplicaEffect[] = [];
  protected readonly now: number;
  protected readonly env: ReplicaEnvironment;

  constructor(state: ReplicaState, now: number, env: ReplicaEnvironment) {
    this.state = { ...state };
    this.now = now;
    this.env = env;
  }

  protected disconnect(): void {
    const { phase, stage, mode, data } = this.state;
    if (phase === 'none' || phase === 'connect') return;
    const partlyLoaded =
      this.receiving && !data?.loaded && (stage === 'loading' || (stage === 'receiving' && mode !== 'file'));
    if (data !== null) this.log('Dual channel replication: Aborting dual channel sync');
    this.state.data = null;
    this.emit({ type: 'disconnect' });
    if (!partlyLoaded) return;
    this.logLoadFailure('socket');
    this.discardPartialLoad();
  }

  /** A full sync is running. */
  protected get receiving(): boolean {
    return this.state.phase === 'transfer' || this.state.data !== null;
  }

  protected logLoadFailure(from: 'disk' | 'socket'): void {
    this.warn(`Failed trying to load the PRIMARY synchronization DB from ${from}, check server logs.`);
  }

  protected discardPartialLoad(): void {
    if (this.state.mode === 'aside') {
      this.log('PRIMARY <-> REPLICA sync: Discarding temporary DB in background');
      this.emit({ type: 'discard-loaded' });
    } else {
      this.log('PRIMARY <-> REPLICA sync: Discarding the half-loaded data');
      this.emit({ type: 'clear-dataset' });
    }
  }

  protected discardCached(): void {
    if (!this.state.cached) return;
    this.log('Discarding previously cached primary state.');
    this.state.cached = false;
  }

  protected connect(): void {
    this.state.phase = 'connecting';
    this.state.pendingReplies = [];
    this.state.hello = '';
    this.state.lastInputAt = this.now;
    this.emit({ type: 'connect', channel: 'main', primary: this.state.primary! });
  }

  protected request(pendingReplies: readonly PendingReply[], bytes: string): void {
    this.state.pendingReplies = pendingReplies;
    this.send(bytes);
    this.readLine();
  }

  protected goOnline(db: 'file' | 'kept'): void {
    this.state.phase = 'connected';
    this.state.identified = true;
    this.state.downSince = 0;
    this.state.backoff = 0;
    this.emit({ type: 'start-streaming', db });
  }

  /** Disconnects, and leaves the next attempt to the tick. */
  protected retryLater(): void {
    this.disconnect();
    this.state.phase = 'connect';
  }

  /** Doubles the wait before the next sync, because every attempt costs the primary a snapshot. */
  protected backOff(): void {
    this.state.retriedAt = this.now;
    this.state.backoff = Math.min(MAX_BACKOFF_MS, Math.max(RETRY_INTERVAL_MS, 2 * this.state.backoff));
    this.warn(
      `The PRIMARY's data cannot be loaded (see replica_sync_error in INFO). Next attempt in ${this.state.backoff / 1000} s.`,
    );
  }

  /** Abandons the synchronization and starts again. */
  protected abortSync(): void {
    this.retryLater();
    this.reconnect(' after failure');
  }

  /**
   * Reconnects at once, while the primary's backlog may still hold the bytes that we lack. If the last
   * attempt was recent, it waits for the next tick instead, so that a lasting failure costs one attempt a
   * second.
   */
  protected reconnect(logSuffix = ''): void {
    this.state.phase = 'connect';
    if (this.now - this.state.retriedAt < RETRY_INTERVAL_MS || this.env.primaryNode?.isDetached) return;
    this.state.retriedAt = this.now;
    const { host, port } = this.state.primary!;
    this.log(`Reconnecting to PRIMARY ${host}:${port}${logSuffix}`);
    this.connect();
  }

  protected restartAof(reuse: boolean): void {
    if (!this.state.aofStopped) return;
    this.state.aofStopped = false;
    this.emit({ type: 'restart-aof', reuse });
  }

  protected send(bytes: string, channel: Channel = 'main'): void {
    this.emit({ type: 'send', channel, bytes });
  }

  protected readLine(channel: Channel = 'main'): void {
    this.emit({ type: 'read-line', channel });
  }

  protected emit(effect: ReplicaEffect): void {
    this.effects.push(effect);
  }

  protected log(text: string): void {
    this.emit({ type: 'log', level: 'notice', text });
  }

  protected warn(text: string): void {
    this.emit({ type: 'log', level: 'warning', text });
  }
}
