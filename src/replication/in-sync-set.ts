/**
 * The in-sync set: the replicas whose acknowledgement a primary with `durable-replication` needs to commit a
 * write. The primary starts waiting for a replica before it becomes a member, and stops only once its removal
 * is confirmed. So every member has all committed writes. This class does no I/O, so that the simulator can
 * run it too.
 */

/** A replica's connection, once it has loaded the data. */
export interface ReplicaProgress {
  /** Identifies the replica across connections. */
  readonly key: string;
  readonly client: number;
  readonly ackOffset: number;
}

export interface CommitProgress {
  readonly lastWrite: number;
  readonly committed: number;
}

/** Times are in ms. */
export interface InSyncPolicy {
  /** How long a replica may take to acknowledge a write. */
  readonly timeout: number;
  /** How long a replica may be disconnected while writes wait for it. */
  readonly reconnectTimeout: number;
  /** The replica is known not to catch up soon. */
  isGone(key: string): boolean;
  /** A replica that has caught up may become a member. */
  mayJoin(key: string): boolean;
}

/** A client ID that no replica has. Waiting for it blocks all commits. */
export const NO_CLIENT = 0;
/** A replica that lags by more than this, in ms, would slow the writers too much by joining. */
const MAX_JOIN_LAG = 1000;
/**
 * A longer gap between two updates, in ms, is a stall of this process and does not count as replica lag. It
 * must exceed the update interval at `hz 1`.
 */
const MAX_UPDATE_GAP = 1500;

/** The policy's `timeout`, from cluster-node-timeout and durable-replica-timeout. */
export function ackTimeout(nodeTimeout: number, replicaTimeout: number): number {
  return Math.min(nodeTimeout, replicaTimeout || Infinity);
}

/** The interval at which the core wakes a primary whose commit is late; 0: never. A limit of 0 is off. */
export function alarmInterval(...limits: number[]): number {
  const shortest = Math.min(...limits.filter((limit) => limit > 0));
  return shortest === Infinity ? 0 : Math.ceil(shortest / 4);
}

interface Entry {
  state: 'catching-up' | 'joining' | 'member' | 'leaving';
  client: number;
  ackOffset: number;
  /** The commit offset at the time when the primary began to wait for this replica. */
  joinOffset: number;
  /** The write whose acknowledgement is being timed; null: the replica has acknowledged every write. */
  awaited: { readonly offset: number; since: number } | null;
  connectedAt: number;
}

export class InSyncSet {
  readonly #entries = new Map<string, Entry>();
  #updatedAt: number;

  constructor(members: readonly string[], now: number) {
    this.#updatedAt = now;
    for (const key of members) this.#entries.set(key, newEntry('member', now));
  }

  /** The replicas that have every committed write and keep up, sorted. */
  get members(): string[] {
    return this.#keys('member').sort();
  }

  isConnected(key: string): boolean {
    return (this.#entries.get(key)?.client ?? NO_CLIENT) !== NO_CLIENT;
  }

  /** The replicas that are waited for, but are not members yet. */
  get joining(): string[] {
    return this.#keys('joining');
  }

  /** The clients to wait for. */
  get required(): number[] {
    return [...this.#entries.values()]
      .filter(({ state }) => state !== 'catching-up')
      .map(({ client }) => client);
  }

  /** The number of connected replicas that are waited for, and so would get a copy of a new write. */
  get copies(): number {
    const counts = ({ state, client }: Entry) => state !== 'catching-up' && client !== NO_CLIENT;
    return [...this.#entries.values()].filter(counts).length;
  }

  /**
   * Updates the state of each replica. The caller must then pass `required` to the core, before the core
   * commits any write beyond `progress`.
   */
  update(
    now: number,
    progress: CommitProgress,
    links: readonly ReplicaProgress[],
    policy: InSyncPolicy,
  ): void {
    const stall = now - this.#updatedAt > MAX_UPDATE_GAP ? now - this.#updatedAt : 0;
    this.#updatedAt = now;
    // If a replica has two connections, the later one is the live one.
    const linkOf = new Map(links.map((link) => [link.key, link]));
    for (const key of linkOf.keys()) {
      if (!this.#entries.has(key)) this.#entries.set(key, newEntry('catching-up', now));
    }
    for (const [key, entry] of this.#entries) {
      const link = linkOf.get(key);
      entry.client = link?.client ?? NO_CLIENT;
      entry.connectedAt = link === undefined ? Math.min(now, entry.connectedAt + stall) : now;
      if (link !== undefined) entry.ackOffset = link.ackOffset;
      const lag = measureLag(entry, progress.lastWrite, now, stall);
      if (
        entry.state === 'catching-up' &&
        lag !== null &&
        lag <= Math.min(MAX_JOIN_LAG, policy.timeout / 2)
      ) {
        entry.state = 'joining';
        entry.joinOffset = progress.committed;
      }
      if (entry.state === 'member') {
        if (policy.isGone(key) || isLate(entry, progress, now, policy)) entry.state = 'leaving';
      } else if (entry.state !== 'leaving') {
        const late = entry.state === 'joining' && isLate(entry, progress, now, policy);
        if (link === undefined || late || policy.isGone(key)) this.#entries.delete(key);
        else if (entry.state === 'joining' && policy.mayJoin(key) && entry.ackOffset >= entry.joinOffset)
          entry.state = 'member';
      }
    }
  }

  /** Called once no replica outside `members` can be promoted. Returns the replicas that are no longer waited for. */
  confirm(members: readonly string[]): string[] {
    const removed = this.#keys('leaving').filter((key) => !members.includes(key));
    for (const key of removed) this.#entries.delete(key);
    return removed;
  }

  /** Waits for these recorded members. One that we have not asked for may lack writes, so it is to be removed. */
  awaitAll(members: readonly string[], now: number): void {
    for (const key of members)
      if ((this.#entries.get(key)?.state ?? 'catching-up') === 'catching-up')
        this.#entries.set(key, newEntry('leaving', now));
  }

  #keys(state: Entry['state']): string[] {
    const keys: string[] = [];
    for (const [key, entry] of this.#entries) if (entry.state === state) keys.push(key);
    return keys;
  }
}

function newEntry(state: Entry['state'], now: number): Entry {
  return { state, client: NO_CLIENT, ackOffset: -1, joinOffset: 0, awaited: null, connectedAt: now };
}

/**
 * Measures a replica's lag by timing one write at a time. Once that write is acknowledged, returns the time
 * it took and starts timing `lastWrite`. Returns 0 if the replica has every write, and null while there is no
 * result.
 */
function measureLag(entry: Entry, lastWrite: number, now: number, stall: number): number | null {
  const { awaited, ackOffset } = entry;
  if (ackOffset >= lastWrite) {
    entry.awaited = null;
    return 0;
  }
  if (awaited !== null) awaited.since = Math.min(now, awaited.since + stall);
  if (awaited !== null && ackOffset < awaited.offset) return null;
  entry.awaited = { offset: lastWrite, since: now };
  return awaited === null ? null : now - awaited.since;
}

function isLate(entry: Entry, progress: CommitProgress, now: number, policy: InSyncPolicy): boolean {
  if (progress.committed >= progress.lastWrite) return false;
  if (entry.client === NO_CLIENT) return now - entry.connectedAt > policy.reconnectTimeout;
  return entry.awaited !== null && now - entry.awaited.since > policy.timeout;
}
