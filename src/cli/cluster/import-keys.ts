/**
 * The keys of `kvasir cluster import`. MIGRATE moves each at once, unless the cluster could lose it again: by an eviction, or by
 * the undo of a failed --replace. Then all keys are copied first, and each is deleted from the source once its copy is found.
 */
import { ReplyError } from '../../base/reply-reader.js';
import { counted } from '../../client/cluster/node-state.js';
import type { ClusterView } from '../../client/cluster/view.js';
import type { Requester, Value } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { hasEvictableKeys, readRoom } from '../../client/room.js';
import { quote } from '../../config/quoting.js';
import { openAddon } from '../../native/addon.js';
import type { PayloadMemory } from '../../native/import.js';
import type { KeyName } from '../import/deployment.js';
import { EvictionGuard, payloadMemory } from '../import/eviction-guard.js';
import { KeySet } from '../import/key-set.js';
import { CLIENT_SHARE, readReplyLimit } from '../import/size-limits.js';
import { ImportTarget, isBusyKey, type MigrateOptions } from './import-target.js';
import { mayHaveRule } from './linked-series.js';
import type { Report } from './screen.js';

const SCAN_COUNT = 100;
/** A server sends this much before it runs another command. */
const SMALL_REPLY_BYTES = 64 << 10;
/** A reply to PTTL. */
const NO_KEY = -2;
/** MIGRATE sends a TTL, so a copy expires later by the time of its transfer. This is allowed on top of that. */
const TTL_TOLERANCE_MS = 1000;
const UNCOMPARED_REMEDY =
  "Allow DUMP, raise the source's maxmemory and any limit on replies, or use --replace.";
/** The digest of a payload leaves out a part of these types, such as the counts of a top-k list. */
const PARTLY_DIGESTED: readonly Value[] = ['TopK-TYPE', 'TDIS-TYPE', 'TSDB-TYPE', 'stream', 'ReJSON-RL'];

interface Owner {
  readonly target: ImportTarget;
  readonly guard: EvictionGuard | null;
  /** Also true if the primary forbids INFO, but lets the copies be compared. */
  readonly mayEvict: boolean;
}

interface ScannedKey extends Owner, KeyName {
  /** The reply to TYPE. */
  readonly type: Value;
}

/** Without INFO, only a missing key shows an eviction. */
const evictsUnseen = ({ guard, mayEvict }: Owner): boolean => mayEvict && guard === null;

/** Handles one key. It returns why the key stays on the source, or null. */
type KeyStep = (key: ScannedKey) => Promise<string | null>;

export class KeyImport {
  /** The keys that have arrived in the cluster. */
  imported = 0;
  skipped = 0;
  deleted = 0;
  /** The keys whose deletion from the source waits for deleteCopied(). Null if MIGRATE deletes them, or nothing does. */
  readonly #copied: KeySet | null;
  #isDeleting = false;

  private constructor(
    private readonly view: ClusterView,
    private readonly source: Requester,
    /** The number of keys in each database to import. */
    private readonly counts: ReadonlyMap<number, number>,
    private readonly owners: readonly Owner[],
    /** The reply to DUMP of a larger key could exceed a limit on clients, or make the source evict keys. */
    private readonly dumpLimit: number,
    private readonly options: MigrateOptions & { readonly copiesFirst: boolean },
    private readonly report: Report,
  ) {
    const keys = [...counts.values()].reduce((sum, count) => sum + count, 0);
    // Clients may add keys meanwhile.
    this.#copied = options.copiesFirst ? new KeySet(Math.ceil(1.25 * keys) + 10 * SCAN_COUNT) : null;
  }

  static async of(
    view: ClusterView,
    source: Requester,
    counts: ReadonlyMap<number, number>,
    options: MigrateOptions & { readonly hasUndo: boolean },
    report: Report,
  ): Promise<KeyImport> {
    const owners = await Promise.all(
      view.primaries.map(async (primary) => {
        const target = new ImportTarget(view, primary, source, options);
        if (options.copy) return { target, guard: null, mayEvict: false };
        if (!(await target.watchClients()))
          return { target, guard: null, mayEvict: await target.allowsDump() };
        const guard = await EvictionGuard.of(primary.connection);
        return { target, guard, mayEvict: guard !== null };
      }),
    );
    const shards = [source, ...view.primaries.map(({ connection }) => connection)];
    const copiesFirst = !options.copy && (options.hasUndo || owners.some(({ mayEvict }) => mayEvict));
    const dumpLimit = copiesFirst
      ? Math.min((await readReplyLimit({ shards })) * CLIENT_SHARE, await roomForReply(source))
      : Infinity;
    return new KeyImport(view, source, counts, owners, dumpLimit, { ...options, copiesFirst }, report);
  }

  /** No key has been deleted from the source, or is about to be. */
  get isSourceWhole(): boolean {
    return this.#copied !== null && !this.#isDeleting;
  }

  /** @param isComplete no request is still on its way */
  describeDeletions(isComplete: boolean): string {
    const least = isComplete ? '' : 'at least ';
    const overwritten = this.owners.reduce((sum, { target }) => sum + target.overwritten, 0);
    return [
      ...(this.options.copy
        ? []
        : [`Deleted from the source: ${this.isSourceWhole ? '' : least}${counted(this.deleted, 'key')}.`]),
      ...(this.options.replace
        ? [`Overwritten in the cluster: ${least}${counted(overwritten, 'key')}.`]
        : []),
    ].join(' ');
  }

  /** Sends every key to the cluster. @throws ToolError */
  send(): Promise<void> {
    const keeps = this.options.copy === true || this.#copied !== null;
    return this.#eachKey(keeps ? 'Copying' : 'Moving', async ({ db, key, type, target, guard }) => {
      const { source } = this;
      // SCAN can return a key twice.
      if (this.#copied?.has({ db, key })) return null;
      // Moved one at a time, the keys of a compaction rule would lose it, and the buckets that close meanwhile.
      if (await mayHaveRule(source, key, type))
        return 'has a compaction rule, or TS.INFO is forbidden; use kvasir import, or delete the rule.';
      await guard?.reserve(await keyBytes(source, key, this.dumpLimit));
      const reply = await target.migrate(db, key, keeps);
      // An earlier run has left that copy.
      const found = isBusyKey(reply) && this.#copied !== null && (await this.#compare(db, key, type, target));
      const wasCopied = found === 'same';
      if (found === 'unknown') return `exists in the cluster, and cannot be compared. ${UNCOMPARED_REMEDY}`;
      if (isBusyKey(reply) && !wasCopied) return 'exists in the cluster; --replace overwrites it.';
      if (!wasCopied && !this.#hasArrived(key, reply)) return null;
      if (this.#copied?.add({ db, key }) === false)
        return 'is copied, but stays on the source, which has grown meanwhile.';
      this.imported++;
      if (!keeps) this.deleted++;
      return null;
    });
  }

  /** Call it after send(). @throws ToolError if the cluster has evicted keys, or deleteCopied() could make it */
  async confirm(): Promise<void> {
    const copied = this.#copied;
    if (copied === null) return;
    if (this.owners.some(evictsUnseen))
      await this.#eachKey('Checking', async (scanned) => {
        if (copied.has(scanned)) await this.#requireCopy(scanned);
        return null;
      });
    await this.#requireNoEvictions();
    await Promise.all(this.owners.map(({ guard }) => guard?.reserveLargestAgain()));
  }

  /** Deletes from the source what send() has only copied. @throws ToolError */
  async deleteCopied(): Promise<void> {
    const copied = this.#copied;
    if (copied === null) return;
    const mayDelete = await allowsTransactions(this.source);
    this.#isDeleting = true;
    await this.#eachKey('Deleting', async (scanned) => {
      const { db, key, type, target, guard } = scanned;
      if (!copied.has({ db, key })) return null;
      copied.delete({ db, key });
      await this.source.request(['WATCH', key]);
      const copy = await this.#compare(db, key, type, target);
      const outcome = copy !== 'same' ? copy : mayDelete ? await this.#delete(key) : 'unknown';
      if (outcome === 'deleted') this.deleted++;
      else await this.source.request(['UNWATCH']);
      if (copy === 'unknown' && !this.options.replace && (await target.hasClientWrites())) {
        this.imported--;
        return `cannot be compared with its copy, which a client may have changed, and stays on the source. ${UNCOMPARED_REMEDY}`;
      }
      if (outcome === 'unknown') await guard?.reserve(await keyBytes(this.source, key, this.dumpLimit));
      // MIGRATE deletes a key only after the cluster has taken it.
      if (outcome === 'unknown' && this.#hasArrived(key, await target.moveAgain(db, key))) this.deleted++;
      // A key that has just expired looks changed.
      if (outcome !== 'different' || (await this.source.request(['EXISTS', key])) === 0) return null;
      if (evictsUnseen(scanned)) await this.#requireCopy(scanned);
      this.imported--;
      return 'has changed on one side since it was copied, and stays on the source.';
    });
  }

  /** @throws NodeError if only the source has the key */
  async #requireCopy({ db, key, target }: ScannedKey): Promise<void> {
    if ((await target.has(db, key)) || (await this.source.request(['EXISTS', key])) === 0) return;
    const others = this.deleted > 0 ? ', and perhaps keys that the source no longer has' : '';
    throw new NodeError(
      target.primary.name,
      `it has evicted or deleted ${quote(key)}${others}. Raise its maxmemory.`,
    );
  }

  /** False if the source no longer had the key. @throws NodeError */
  #hasArrived(key: string, reply: Value): boolean {
    if (reply instanceof ReplyError)
      throw new NodeError(this.source.name, `key ${quote(key)}: ${reply.message}`);
    return reply === 'OK';
  }

  /** 'unknown' if a side refuses DUMP or PTTL, if the value is too large for a reply, or if Kvasir cannot read it. */
  async #compare(
    db: number,
    key: string,
    type: Value,
    target: ImportTarget,
  ): Promise<'same' | 'different' | 'gone' | 'unknown'> {
    const isReadable = this.dumpLimit === Infinity || (await memoryUsage(this.source, key)) <= this.dumpLimit;
    // The TTL first, because DUMP can take seconds.
    const requests = [['PTTL', key], ...(isReadable ? [['DUMP', key]] : [])];
    const [[ttl, dump], [copyTtl, copy]] = await Promise.all([
      Promise.all(requests.map((args) => this.source.request(args, 0))),
      target.read(db, requests, 0),
    ]);
    if (dump === null || ttl === NO_KEY) return 'gone';
    if (copy === null || copyTtl === NO_KEY) return 'different';
    if (typeof ttl === 'number' && typeof copyTtl === 'number' && !isSameTtl(ttl, copyTtl, target.slowestMs))
      return 'different';
    const now = Date.now();
    const [ours, theirs] = [dump, copy].map((payload) =>
      typeof payload === 'string' ? comparable(Buffer.from(payload, 'latin1'), type, now) : undefined,
    );
    if (ours === undefined || theirs === undefined) return 'unknown';
    if (ours !== theirs) return 'different';
    return typeof ttl === 'number' && typeof copyTtl === 'number' ? 'same' : 'unknown';
  }

  /** Precondition: the key is watched. */
  async #delete(key: string): Promise<'deleted' | 'different' | 'unknown'> {
    try {
      const replies = await this.source.askAll([['MULTI'], ['DEL', key], ['EXEC']]);
      return replies.at(-1) === null ? 'different' : 'deleted';
    } catch (error) {
      // A full Redis 7.0 refuses every command in a transaction.
      if (error instanceof NodeError && /^(NOPERM|ERR unknown command|OOM)/.test(error.detail))
        return 'unknown';
      throw error;
    }
  }

  async #requireNoEvictions(): Promise<void> {
    const consequence = this.deleted > 0 ? ', which may include some that the source no longer has' : '';
    await Promise.all(this.owners.map(({ guard }) => guard?.check(consequence)));
  }

  async #eachKey(verb: string, step: KeyStep): Promise<void> {
    const { source, report } = this;
    for (const [db, total] of this.counts) {
      report.step(`${verb} ${counted(total, 'key')} of database ${db} from ${source.name}`);
      const progress = report.progress(total, 'keys');
      try {
        for await (const scanned of this.#scan(db)) {
          // One at a time: MIGRATE blocks the source, for the whole timeout if the target is unreachable.
          const reason = await step(scanned);
          if (reason !== null) {
            progress.line(`${quote(scanned.key)} ${reason}`);
            this.skipped++;
          }
          progress.advance(1);
        }
      } finally {
        progress.end();
      }
    }
  }

  async *#scan(db: number): AsyncGenerator<ScannedKey> {
    const { source, owners } = this;
    await source.ask(['SELECT', db]);
    let cursor = '0';
    do {
      const [next, keys] = (await source.ask(['SCAN', cursor, 'COUNT', SCAN_COUNT])) as [string, string[]];
      const slots = await this.view.members[0]!.connection.askAll(
        keys.map((key) => ['CLUSTER', 'KEYSLOT', key]),
      );
      const types = await Promise.all(keys.map((key) => source.request(['TYPE', key])));
      for (const [i, key] of keys.entries()) {
        const owner = owners.find(({ target }) => target.primary.slots.has(Number(slots[i])))!;
        yield { db, key, type: types[i]!, ...owner };
      }
      await this.#requireNoEvictions();
      cursor = next;
    } while (cursor !== '0');
  }
}

/** The DEL behind a refused WATCH or MULTI would run whether or not the key has changed. */
async function allowsTransactions(source: Requester): Promise<boolean> {
  const requests = [['WATCH', ''], ['MULTI'], ['EXEC'], ['UNWATCH']];
  const replies = await Promise.all(requests.map((args) => source.request(args)));
  return !replies.some((reply) => reply instanceof ReplyError);
}

const isSameTtl = (a: number, b: number, transferMs: number): boolean =>
  (a === -1) === (b === -1) && Math.abs(a - b) <= transferMs + TTL_TOLERANCE_MS;

/** A text that is equal for equal values, whichever server has encoded them. Undefined if Kvasir cannot read the payload. */
function comparable(payload: Buffer, type: Value, now: number): string | undefined {
  if (!PARTLY_DIGESTED.includes(type)) return openAddon().payloadDigest(payload, now);
  const converted = openAddon().convertPayload(payload, '', 0);
  return typeof converted === 'string' ? undefined : converted.toString('latin1');
}

async function roomForReply(server: Requester): Promise<number> {
  const room = await readRoom(server);
  return hasEvictableKeys(room) ? Math.max(SMALL_REPLY_BYTES, room.free.memory / 2) : Infinity;
}

/** 0 if the server refuses to say. */
async function memoryUsage(server: Requester, key: string): Promise<number> {
  const usage = await server.request(['MEMORY', 'USAGE', key, 'SAMPLES', 0], 0);
  return typeof usage === 'number' ? usage : 0;
}

/** The larger of the key's size on the source and in Kvasir. MEMORY USAGE alone may be refused, or count a compressed list. */
async function keyBytes(source: Requester, key: string, dumpLimit: number): Promise<PayloadMemory> {
  const usage = await memoryUsage(source, key);
  const dump = usage > dumpLimit ? null : await source.request(['DUMP', key], 0);
  if (typeof dump !== 'string') return { bytes: usage, tierable: 0 };
  const { bytes, tierable } = payloadMemory(key, Buffer.from(dump, 'latin1'));
  return { bytes: Math.max(bytes, usage), tierable };
}
