/** What every part of the state machine of a replica's link is made of: connecting, asking, giving up, saying so. */
import type { Channel, Question, ReplicaEffect, ReplicaState, ReplicaWorld } from './replica-link.js';

const RETRY_INTERVAL_MS = 1000;
const MAX_BACKOFF_MS = 60_000;

type Writable<T> = { -readonly [K in keyof T]: T[K] };

/** One step: a state that becomes the next one, and what is to be done. */
export class LinkStep {
  readonly state: Writable<ReplicaState>;
  readonly effects: ReplicaEffect[] = [];
  protected readonly now: number;
  protected readonly world: ReplicaWorld;

  constructor(state: ReplicaState, now: number, world: ReplicaWorld) {
    this.state = { ...state };
    this.now = now;
    this.world = world;
  }

  protected disconnect(): void {
    const { phase, stage, mode } = this.state;
    if (phase === 'none' || phase === 'connect') return;
    const half = this.receiving && (stage === 'loading' || (stage === 'receiving' && mode !== 'file'));
    if (this.state.data !== null) this.log('Dual channel replication: Aborting dual channel sync');
    this.state.data = null;
    this.do({ type: 'disconnect' });
    if (!half) return;
    this.loadFailed('socket');
    this.dropHalf();
  }

  /** A data set is on its way. */
  protected get receiving(): boolean {
    return this.state.phase === 'transfer' || this.state.data !== null;
  }

  protected loadFailed(from: 'disk' | 'socket'): void {
    this.warn(`Failed trying to load the PRIMARY synchronization DB from ${from}, check server logs.`);
  }

  protected dropHalf(): void {
    if (this.state.mode === 'aside') {
      this.log('PRIMARY <-> REPLICA sync: Discarding temporary DB in background');
      this.do({ type: 'drop-aside' });
    } else {
      this.log('PRIMARY <-> REPLICA sync: Discarding the half-loaded data');
      this.do({ type: 'empty' });
    }
  }

  protected discardCached(): void {
    if (!this.state.cached) return;
    this.log('Discarding previously cached primary state.');
    this.state.cached = false;
  }

  protected connect(): void {
    this.state.phase = 'connecting';
    this.state.questions = [];
    this.state.lastHeard = this.now;
    this.do({ type: 'connect', channel: 'main', primary: this.state.primary! });
  }

  protected ask(questions: readonly Question[], bytes: string): void {
    this.state.questions = questions;
    this.send(bytes);
    this.listen();
  }

  protected online(db: number | 'file' | 'kept'): void {
    this.state.phase = 'connected';
    this.state.downSince = 0;
    this.state.backoff = 0;
    this.do({ type: 'obey', db });
  }

  /** The next second will do. */
  protected retryLater(): void {
    this.disconnect();
    this.state.phase = 'connect';
  }

  /** Every attempt costs the primary a snapshot, so the wait doubles. */
  protected backOff(): void {
    this.state.retriedAt = this.now;
    this.state.backoff = Math.min(MAX_BACKOFF_MS, Math.max(RETRY_INTERVAL_MS, 2 * this.state.backoff));
    this.warn(
      `The PRIMARY's data cannot be loaded (see replica_sync_error in INFO). Next attempt in ${this.state.backoff / 1000} s.`,
    );
  }

  /** Abandons the synchronization and starts again. */
  protected giveUp(): void {
    this.retryLater();
    this.reconnect(' after failure');
  }

  /**
   * Reconnects at once, while the primary's backlog may still hold what we need. Soon after another attempt it leaves
   * that to the next tick, so that a lasting failure costs one attempt a second.
   */
  protected reconnect(logSuffix = ''): void {
    this.state.phase = 'connect';
    if (this.now - this.state.retriedAt < RETRY_INTERVAL_MS) return;
    this.state.retriedAt = this.now;
    const { host, port } = this.state.primary!;
    this.log(`Reconnecting to PRIMARY ${host}:${port}${logSuffix}`);
    this.connect();
  }

  protected restartAof(reuse: boolean): void {
    if (!this.state.aofStopped) return;
    this.state.aofStopped = false;
    this.do({ type: 'restart-aof', reuse });
  }

  protected send(bytes: string, channel: Channel = 'main'): void {
    this.do({ type: 'send', channel, bytes });
  }

  protected listen(channel: Channel = 'main'): void {
    this.do({ type: 'listen', channel });
  }

  protected do(effect: ReplicaEffect): void {
    this.effects.push(effect);
  }

  protected log(text: string): void {
    this.do({ type: 'log', level: 'notice', text });
  }

  protected warn(text: string): void {
    this.do({ type: 'log', level: 'warning', text });
  }
}
