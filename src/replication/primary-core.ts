/**
 * How a primary brings its replicas up to date, as a state machine without sockets, files or clocks: who waits for the
 * data set, when a save for them begins and of which kind, and what they get when it has ended. See
 * docs/internals/replication-protocol.md; the words of the log are Valkey's.
 *
 * A replica that cannot go on from where it was (its PSYNC is judged before it comes here) waits for a save. Saves go
 * to disk, or straight to the replicas' sockets when all who take part can tell where such a data set ends. The changes
 * since the beginning of the save wait for each in the stream. Of replicas that want different things one kind is
 * served at a time.
 */
import { type SnapshotOutcome, unknownOutcome } from '../persistence/snapshot-jobs.js';

export type Stage = 'wait-save' | 'saving' | 'sending' | 'online' | 'transmitted';

export interface ReplicaWishes {
  /** For the log. */
  name: string;
  /** It finds the end of a data set by a mark (capa eof). */
  eof: boolean;
  /** It came with SYNC and is told no offset. */
  oldProtocol: boolean;
  /** The version of RDB that it reads. */
  rdbVersion: number;
  withoutData: boolean;
  withoutFunctions: boolean;
  /** It is there for the data set only, the stream has a connection of its own. */
  rdbChannel: boolean;
  rdbOnly: boolean;
}

interface Replica extends ReplicaWishes {
  stage: Stage;
  /** ms */
  since: number;
}

export interface SaveOrder {
  target: 'disk' | 'sockets';
  clients: readonly number[];
  rdbVersion: number;
  withoutData: boolean;
  withoutFunctions: boolean;
  rdbChannel: boolean;
}

export interface PrimaryState {
  /** By client, in the order of their coming. */
  readonly replicas: ReadonlyMap<number, Replica>;
  readonly save: SaveOrder | null;
}

export interface PrimarySettings {
  diskless: boolean;
  /** ms that a diskless save waits for more replicas. */
  disklessDelay: number;
  /** So many waiting replicas have it begin at once; 0: none do. */
  disklessMost: number;
  /** The RDB version that is written to disk. */
  rdbVersion: number;
  /** A file is saved for its own sake as well: a save is not given up for want of replicas. */
  keepsFiles: boolean;
}

export type PrimaryEvent =
  | { type: 'sync'; client: number; now: number; wishes: ReplicaWishes; busy: boolean }
  | { type: 'gone'; client: number }
  | { type: 'tick'; now: number; busy: boolean }
  /** The order of the last `save` effect could not be carried out. */
  | { type: 'not-begun' }
  /** The only event that ends a running save. */
  | { type: 'save-ended'; outcome: SnapshotOutcome }
  /** A replica has got the whole file. */
  | { type: 'sent'; client: number }
  /** A replica whose stream is held back, or is not there yet, has acknowledged. */
  | { type: 'acknowledged'; client: number };

export type PrimaryEffect =
  | { type: 'log'; level: 'notice' | 'warning'; text: string }
  /** Begin it; the replicas are told the offset that it is taken at, and the stream waits for them from there. */
  | { type: 'save'; order: SaveOrder }
  /** It gets what the save under way for `like` brings, and the stream from the same place. */
  | { type: 'join'; client: number; like: number }
  /** Cancels the running save; `save-ended` follows. */
  | { type: 'abort' }
  | { type: 'send-file'; client: number }
  /** What marks the end of a data set that came through the socket. */
  | { type: 'send-mark'; client: number }
  | { type: 'stage'; client: number; stage: Stage; held: boolean }
  | { type: 'refuse'; client: number; error: string }
  | { type: 'close'; client: number }
  /** Close it when it has got what was sent to it. */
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
  return { state: { replicas: step.replicas, save: step.save }, effects: step.effects };
}

class Step {
  readonly replicas: Map<number, Replica>;
  save: SaveOrder | null;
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
        this.replicas.set(event.client, { ...event.wishes, stage: 'wait-save', since: event.now });
        this.#place(event.client, event.busy);
        break;
      case 'gone':
        this.#gone(event.client);
        break;
      case 'tick':
        this.#begin(event.now, event.busy);
        break;
      case 'not-begun':
        this.#notBegun();
        break;
      case 'save-ended':
        this.#saveEnded(event.outcome);
        break;
      case 'sent':
        if (this.#stageOf(event.client) === 'sending') this.#online(event.client, false);
        break;
      case 'acknowledged':
        this.#stage(event.client, 'online');
        break;
    }
  }

  /** What is to become of a replica that has just come. */
  #place(client: number, busy: boolean): void {
    const replica = this.replicas.get(client)!;
    if (this.save?.target === 'disk') {
      const like = this.#fellow(replica);
      if (like === undefined) {
        this.#log("Can't attach the replica to the current BGSAVE. Waiting for next BGSAVE for SYNC");
        return;
      }
      this.effects.push({ type: 'join', client, like });
      this.#stage(client, 'saving');
      this.#log('Waiting for end of BGSAVE for SYNC');
    } else if (this.save !== null) {
      this.#log('Current BGSAVE has socket target. Waiting for next BGSAVE for SYNC');
    } else if (this.#settings.diskless && replica.eof && this.#settings.disklessDelay > 0) {
      this.#log('Delay next BGSAVE for diskless SYNC');
    } else if (busy) {
      this.#log('No BGSAVE in progress, but another BG operation is active. BGSAVE for replication delayed');
    } else {
      this.#order([client]);
    }
  }

  /** A replica that waits for the save under way, which serves this one as well. */
  #fellow(replica: Replica): number | undefined {
    for (const [id, other] of this.replicas) {
      if (other.stage !== 'saving' || other === replica) continue;
      if (other.rdbOnly && !replica.rdbOnly) continue;
      return alike(other, replica) && (replica.eof || !other.eof) ? id : undefined;
    }
    return undefined;
  }

  #begin(now: number, busy: boolean): void {
    if (busy || this.save !== null) return;
    const { diskless, disklessDelay, disklessMost } = this.#settings;
    const waiting = [...this.replicas].filter(([, r]) => r.stage === 'wait-save');
    const first = waiting[0]?.[1];
    if (first === undefined) return;
    const group = waiting.filter(([, r]) => alike(r, first));
    const longest = Math.max(...group.map(([, r]) => now - r.since));
    const enough = disklessMost > 0 && group.length >= disklessMost;
    if (diskless && !enough && longest < disklessDelay) return;
    this.#order(group.map(([id]) => id));
  }

  #order(clients: number[]): void {
    const all = clients.map((id) => this.replicas.get(id)!);
    const [{ rdbVersion, withoutData, withoutFunctions, rdbChannel }] = all as [Replica];
    const special = withoutData || withoutFunctions || rdbChannel || rdbVersion !== this.#settings.rdbVersion;
    // A file on disk has to be good for everybody.
    const target = all.every((r) => r.eof) && (this.#settings.diskless || special) ? 'sockets' : 'disk';
    const order = { target, clients, rdbVersion, withoutData, withoutFunctions, rdbChannel } as const;
    this.#log(
      `Starting BGSAVE for SYNC with target: ${target === 'disk' ? 'disk' : 'replicas sockets'} using: ` +
        (rdbChannel ? 'dual-channel' : 'normal sync'),
    );
    this.save = order;
    for (const id of clients) this.#stage(id, 'saving');
    this.effects.push({ type: 'save', order });
  }

  #notBegun(): void {
    const order = this.save;
    this.save = null;
    this.#warn('BGSAVE for replication failed');
    for (const client of order?.clients ?? []) {
      this.replicas.delete(client);
      this.effects.push({ type: 'refuse', client, error: "ERR BGSAVE failed, replication can't continue" });
    }
  }

  #gone(client: number): void {
    const replica = this.replicas.get(client);
    this.replicas.delete(client);
    if (replica?.stage !== 'saving' || this.save === null || this.#waitingForSave().length > 0) return;
    if (this.save.target === 'sockets') {
      this.#log('Diskless rdb transfer, last replica dropped, killing fork child.');
    } else if (this.#settings.keepsFiles) {
      return;
    } else {
      this.#log('Background saving, persistence disabled, last replica dropped, cancelling the save.');
    }
    this.effects.push({ type: 'abort' });
  }

  #waitingForSave(): number[] {
    return [...this.replicas].filter(([, r]) => r.stage === 'saving').map(([id]) => id);
  }

  #saveEnded(outcome: SnapshotOutcome): void {
    const order = this.save;
    if (order === null) return;
    this.save = null;
    if (order.target === 'sockets') {
      if (outcome.kind === 'done') this.#log('Background RDB transfer terminated with success');
      else if (outcome.kind === 'failed' || order.rdbChannel) this.#warn('Background RDB transfer error');
    }
    switch (outcome.kind) {
      case 'done':
        this.#deliver(order);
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

  /** They were told the offset of this snapshot, so no later one can serve them. */
  #closeWaiting(message: string): void {
    for (const client of this.#waitingForSave()) {
      this.#warn(message);
      this.replicas.delete(client);
      this.effects.push({ type: 'close', client });
    }
  }

  #deliver(order: SaveOrder): void {
    for (const client of this.#waitingForSave()) {
      if (order.target === 'disk') {
        this.#stage(client, 'sending');
        this.effects.push({ type: 'send-file', client });
      } else {
        const { name } = this.replicas.get(client)!;
        this.#log(
          `Streamed RDB transfer with replica ${name} succeeded (socket). Waiting for REPLCONF ACK from replica to ` +
            'enable streaming',
        );
        this.effects.push({ type: 'send-mark', client });
        this.#online(client, true);
      }
    }
  }

  /** It has the data set; held: until it says so. */
  #online(client: number, held: boolean): void {
    const { name, rdbOnly, rdbChannel } = this.replicas.get(client)!;
    if (rdbOnly || rdbChannel) {
      this.#stage(client, 'transmitted');
      this.#log(`RDB transfer completed, rdb only replica (${name}) should be disconnected asap`);
      if (!rdbChannel) this.effects.push({ type: 'finish', client });
      return;
    }
    this.#stage(client, 'online', held);
    this.#log(`Synchronization with replica ${name} succeeded`);
  }

  #stageOf(client: number): Stage | undefined {
    return this.replicas.get(client)?.stage;
  }

  #stage(client: number, stage: Stage, held = false): void {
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

function alike(a: ReplicaWishes, b: ReplicaWishes): boolean {
  return (
    a.rdbVersion === b.rdbVersion &&
    a.withoutData === b.withoutData &&
    a.withoutFunctions === b.withoutFunctions &&
    a.rdbChannel === b.rdbChannel
  );
}
