/**
 * The primary's state machine for full syncs, without sockets, files or clocks: which replicas wait, when their save
 * starts, and what they are sent when it ends. See docs/internals/replication-protocol.md.
 *
 * A save goes to disk, or directly to the sockets if all its replicas understand EOF marks. It serves only replicas
 * with the same requirements. Each of them holds the replication log from the save's offset.
 */
import { check } from '../base/check.js';
import { type SnapshotOutcome, unknownOutcome } from '../persistence/snapshot-jobs.js';

export type Stage = 'wait-save' | 'saving' | 'sending' | 'online' | 'transmitted';

export interface SyncRequirements {
  /** The replica's name in log lines. */
  name: string;
  /** It understands EOF marks (capa eof). */
  eof: boolean;
  /** It sent SYNC instead of PSYNC, and is told no offset. */
  oldProtocol: boolean;
  /** The version of RDB that it reads. */
  rdbVersion: number;
  /** See SaveFileOptions. */
  shortBackLengths: boolean;
  withoutData: boolean;
  withoutFunctions: boolean;
  /** The connection is the RDB channel of a dual-channel sync. */
  rdbChannel: boolean;
  rdbOnly: boolean;
}

interface Replica extends SyncRequirements {
  stage: Stage;
  /** When it asked for the sync, in monotonic ms. */
  since: number;
}

export interface SavePlan {
  target: 'disk' | 'sockets';
  clients: readonly number[];
  rdbVersion: number;
  shortBackLengths: boolean;
  withoutData: boolean;
  withoutFunctions: boolean;
  rdbChannel: boolean;
}

export interface PrimaryState {
  /** By client ID, in order of arrival. */
  readonly replicas: ReadonlyMap<number, Replica>;
  readonly save: SavePlan | null;
}

export interface PrimarySettings {
  diskless: boolean;
  /** How long a diskless save waits for more replicas, in ms. */
  disklessDelay: number;
  /** The number of waiting replicas that ends the delay early; 0 disables this. */
  disklessMaxReplicas: number;
  /** The RDB version that is written to disk. */
  rdbVersion: number;
  /** With save points, a save to disk continues after its last replica has gone. */
  hasSavePoints: boolean;
}

export type PrimaryEvent =
  | { type: 'sync'; client: number; now: number; requirements: SyncRequirements; busy: boolean }
  | { type: 'gone'; client: number }
  | { type: 'tick'; now: number; busy: boolean }
  /** The save of the last `save` effect failed to start. */
  | { type: 'save-not-started' }
  /** The only event that ends a running save. */
  | { type: 'save-ended'; outcome: SnapshotOutcome }
  /** The whole RDB file has been sent to a replica. */
  | { type: 'sent'; client: number }
  /** The first ACK of a replica that gets no replication log until it has sent an ACK. */
  | { type: 'acknowledged'; client: number };

export type PrimaryEffect =
  | { type: 'log'; level: 'notice' | 'warning'; text: string }
  /** Starts the save, tells its replicas the offset, and positions them in the log. */
  | { type: 'save'; plan: SavePlan }
  /** Attaches `client` to the running save, at the log position of `copyFrom`. */
  | { type: 'join'; client: number; copyFrom: number }
  /** Cancels the running save; `save-ended` follows. */
  | { type: 'abort' }
  | { type: 'send-file'; client: number }
  /** Sends the EOF mark of a diskless payload. */
  | { type: 'send-mark'; client: number }
  | { type: 'stage'; client: number; stage: Stage; held: boolean }
  | { type: 'refuse'; client: number; error: string }
  | { type: 'close'; client: number }
  /** Closes the connection after its output has been sent. */
  | { type: 'finish'; client: number };

export interface PrimaryStep {
  state: PrimaryState;
  effects: readonly PrimaryEffect[];
}

export const NO_REPLICAS: PrimaryState = { replicas: new Map(), save: null };

export function primaryStep(
  state: PrimaryState,
  event: PrimaryEvent,
  settings: PrimarySettings,
): PrimaryStep {
  const step = new Step(state, settings);
  step.run(event);
  check(
    step.save !== null || [...step.replicas.values()].every(({ stage }) => stage !== 'saving'),
    'no replica waits for a save that has ended',
  );
  return { state: { replicas: step.replicas, save: step.save }, effects: step.effects };
}

class Step {
  readonly replicas: Map<number, Replica>;
  save: SavePlan | null;
  readonly effects: PrimaryEffect[] = [];
  readonly #settings: PrimarySettings;

  constructor(state: PrimaryState, settings: PrimarySettings) {
    this.replicas = new Map(state.replicas);
    this.save = state.save;
    this.#settings = settings;
  }

  run(event: PrimaryEvent): void {
    switch (event.type) {
      case 'sync':
        this.replicas.set(event.client, { ...event.requirements, stage: 'wait-save', since: event.now });
        this.#assignSave(event.client, event.busy);
        break;
      case 'gone':
        this.#onReplicaGone(event.client);
        break;
      case 'tick':
        this.#startWaitingSave(event.now, event.busy);
        break;
      case 'save-not-started':
        this.#onSaveNotStarted();
        break;
      case 'save-ended':
        this.#onSaveEnded(event.outcome);
        break;
      case 'sent':
        if (this.#stageOf(event.client) === 'sending') this.#finishSync(event.client, false);
        break;
      case 'acknowledged':
        this.#setStage(event.client, 'online');
        break;
    }
  }

  /** Attaches a new replica to the running save, starts one, or lets it wait. */
  #assignSave(client: number, busy: boolean): void {
    const replica = this.replicas.get(client)!;
    if (this.save?.target === 'disk') {
      const copyFrom = this.#findCompatibleReplica(replica);
      if (copyFrom === undefined) {
        this.#log("Can't attach the replica to the current BGSAVE. Waiting for next BGSAVE for SYNC");
        return;
      }
      this.effects.push({ type: 'join', client, copyFrom });
      this.#setStage(client, 'saving');
      this.#log('Waiting for end of BGSAVE for SYNC');
    } else if (this.save !== null) {
      this.#log('Current BGSAVE has socket target. Waiting for next BGSAVE for SYNC');
    } else if (this.#settings.diskless && replica.eof && this.#settings.disklessDelay > 0) {
      this.#log('Delay next BGSAVE for diskless SYNC');
    } else if (busy) {
      this.#log('No BGSAVE in progress, but another BG operation is active. BGSAVE for replication delayed');
    } else {
      this.#planSave([client]);
    }
  }

  /** Finds a replica of the running save whose file also suits `replica`. */
  #findCompatibleReplica(replica: Replica): number | undefined {
    for (const [id, other] of this.replicas) {
      if (other.stage !== 'saving' || other === replica) continue;
      if (other.rdbOnly && !replica.rdbOnly) continue;
      return sameRequirements(other, replica) && (replica.eof || !other.eof) ? id : undefined;
    }
    return undefined;
  }

  #startWaitingSave(now: number, busy: boolean): void {
    if (busy || this.save !== null) return;
    const { diskless, disklessDelay, disklessMaxReplicas } = this.#settings;
    const waiting = [...this.replicas].filter(([, r]) => r.stage === 'wait-save');
    const first = waiting[0]?.[1];
    if (first === undefined) return;
    const group = waiting.filter(([, r]) => sameRequirements(r, first));
    const longest = Math.max(...group.map(([, r]) => now - r.since));
    const groupIsFull = disklessMaxReplicas > 0 && group.length >= disklessMaxReplicas;
    if (diskless && !groupIsFull && longest < disklessDelay) return;
    this.#planSave(group.map(([id]) => id));
  }

  #planSave(clients: number[]): void {
    check(this.save === null, 'one save for replicas runs at a time');
    const all = clients.map((id) => this.replicas.get(id)!);
    const [{ rdbVersion, shortBackLengths, withoutData, withoutFunctions, rdbChannel }] = all as [Replica];
    const hasOtherFormat = shortBackLengths || rdbVersion !== this.#settings.rdbVersion;
    const special = withoutData || withoutFunctions || rdbChannel || hasOtherFormat;
    // A filtered or other-format snapshot goes to the sockets if possible, because the file on disk is also
    // the server's own RDB file.
    const target = all.every((r) => r.eof) && (this.#settings.diskless || special) ? 'sockets' : 'disk';
    const plan = {
      target,
      clients,
      rdbVersion,
      shortBackLengths,
      withoutData,
      withoutFunctions,
      rdbChannel,
    } as const;
    this.#log(
      `Starting BGSAVE for SYNC with target: ${target === 'disk' ? 'disk' : 'replicas sockets'} using: ` +
        (rdbChannel ? 'dual-channel' : 'normal sync'),
    );
    this.save = plan;
    for (const id of clients) this.#setStage(id, 'saving');
    this.effects.push({ type: 'save', plan });
  }

  #onSaveNotStarted(): void {
    const plan = this.save;
    this.save = null;
    this.#warn('BGSAVE for replication failed');
    for (const client of plan?.clients ?? []) {
      this.replicas.delete(client);
      this.effects.push({ type: 'refuse', client, error: "ERR BGSAVE failed, replication can't continue" });
    }
  }

  #onReplicaGone(client: number): void {
    const replica = this.replicas.get(client);
    this.replicas.delete(client);
    if (replica?.stage !== 'saving' || this.save === null || this.#waitingForSave().length > 0) return;
    if (this.save.target === 'sockets') {
      this.#log('Diskless rdb transfer, last replica dropped, killing fork child.');
    } else if (this.#settings.hasSavePoints) {
      return;
    } else {
      this.#log('Background saving, persistence disabled, last replica dropped, cancelling the save.');
    }
    this.effects.push({ type: 'abort' });
  }

  #waitingForSave(): number[] {
    return [...this.replicas].filter(([, r]) => r.stage === 'saving').map(([id]) => id);
  }

  #onSaveEnded(outcome: SnapshotOutcome): void {
    const plan = this.save;
    if (plan === null) return;
    this.save = null;
    if (plan.target === 'sockets') {
      if (outcome.kind === 'done') this.#log('Background RDB transfer terminated with success');
      else if (outcome.kind === 'failed' || plan.rdbChannel) this.#warn('Background RDB transfer error');
    }
    switch (outcome.kind) {
      case 'done':
        this.#deliverSnapshot(plan);
        break;
      case 'failed':
        this.#closeWaiting('SYNC failed. BGSAVE returned an error');
        break;
      case 'cancelled':
        this.#closeWaiting(`SYNC failed. BGSAVE was cancelled (${outcome.reason})`);
        break;
      default:
        unknownOutcome(outcome);
    }
  }

  /** Disconnects the waiting replicas. They were sent this snapshot's offset, so no later snapshot can serve them. */
  #closeWaiting(message: string): void {
    for (const client of this.#waitingForSave()) {
      this.#warn(message);
      this.replicas.delete(client);
      this.effects.push({ type: 'close', client });
    }
  }

  #deliverSnapshot(plan: SavePlan): void {
    for (const client of this.#waitingForSave()) {
      if (plan.target === 'disk') {
        this.#setStage(client, 'sending');
        this.effects.push({ type: 'send-file', client });
      } else {
        const { name } = this.replicas.get(client)!;
        this.#log(
          `Streamed RDB transfer with replica ${name} succeeded (socket). Waiting for REPLCONF ACK from replica to ` +
            'enable streaming',
        );
        this.effects.push({ type: 'send-mark', client });
        this.#finishSync(client, true);
      }
    }
  }

  /** The RDB has been sent. `held`: the log is not sent before the replica's first ACK. */
  #finishSync(client: number, held: boolean): void {
    const { name, rdbOnly, rdbChannel } = this.replicas.get(client)!;
    if (rdbOnly || rdbChannel) {
      this.#setStage(client, 'transmitted');
      this.#log(`RDB transfer completed, rdb only replica (${name}) should be disconnected asap`);
      if (!rdbChannel) this.effects.push({ type: 'finish', client });
      return;
    }
    this.#setStage(client, 'online', held);
    this.#log(`Synchronization with replica ${name} succeeded`);
  }

  #stageOf(client: number): Stage | undefined {
    return this.replicas.get(client)?.stage;
  }

  #setStage(client: number, stage: Stage, held = false): void {
    const replica = this.replicas.get(client);
    if (replica === undefined) return;
    this.replicas.set(client, { ...replica, stage });
    this.effects.push({ type: 'stage', client, stage, held });
  }

  #log(text: string): void {
    this.effects.push({ type: 'log', level: 'notice', text });
  }

  #warn(text: string): void {
    this.effects.push({ type: 'log', level: 'warning', text });
  }
}

function sameRequirements(a: SyncRequirements, b: SyncRequirements): boolean {
  return (
    a.rdbVersion === b.rdbVersion &&
    a.shortBackLengths === b.shortBackLengths &&
    a.withoutData === b.withoutData &&
    a.withoutFunctions === b.withoutFunctions &&
    a.rdbChannel === b.rdbChannel
  );
}
