/**
 * The benchmark's keys on one primary. Their names follow from their numbers, so they are removed without a search of the
 * keyspace, and no other key is ever named.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ReplyError } from '../../base/reply-reader.js';
import { SLOTS } from '../../base/slots.js';
import { parseAddress } from '../../client/address.js';
import type { Argument } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { openAddon } from '../../native/addon.js';
import type { Dataset } from './datasets.js';
import { Node } from './node.js';
import type { Primary } from './target.js';
import type { Names } from './workloads.js';

const BATCH_KEYS = 1000;
const BATCH_BYTES = 1 << 20;
/** Of a deletion, while its slot moves or its cluster is down. */
const MAX_ATTEMPTS = 16;
const RETRY_MS = 200;
const TAG_LETTERS = '0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-.';

/** What the keys of one run have in common. */
export interface Naming {
  readonly prefix: string;
  readonly ttlSeconds: number;
  /** By slot. Outside a cluster the keys have them too, so that they are as long. */
  readonly tags: readonly string[];
}

export function newNaming(ttlSeconds: number): Naming {
  const addon = openAddon();
  const tags = new Array<string>(SLOTS);
  for (const a of TAG_LETTERS)
    for (const b of TAG_LETTERS) for (const c of TAG_LETTERS) tags[addon.hashSlot(a + b + c)] ??= a + b + c;
  return { prefix: `kvasir-benchmark:${randomBytes(4).toString('hex')}:`, ttlSeconds, tags };
}

export const tagsOf = ({ slots }: Primary, { tags }: Naming): string[] => slots.map((slot) => tags[slot]!);

/** A deletion, and where to send it. */
interface Deletion {
  readonly key: string;
  readonly node: Node;
  readonly isAsking?: boolean;
}

/** One dataset on one primary. */
export class Keys {
  readonly count: number;
  /** At most as many as were asked for, because all keys have the same number. */
  readonly items: number;
  /** The items below this number may exist. */
  written = 0;
  readonly #perKey: number;
  readonly #prefix: string;
  readonly #tags: readonly string[];

  constructor(
    readonly primary: Primary,
    readonly dataset: Dataset,
    items: number,
    private readonly naming: Naming,
  ) {
    this.count = Math.ceil(items / dataset.maxPerKey);
    this.#perKey = Math.floor(items / this.count);
    this.items = this.count * this.#perKey;
    this.#prefix = naming.prefix + dataset.infix;
    this.#tags = tagsOf(primary, naming);
  }

  /** For the generator, which makes the same names as #name(). */
  get templates(): Pick<Names, 'key' | 'sameKey' | 'perKey'> {
    return {
      key: `${this.#prefix}__rand_int__{__tag__}`,
      sameKey: `${this.#prefix}__same_int__{__tag__}`,
      perKey: this.#perKey,
    };
  }

  /** The memory that the unwritten items may take. Allocators round a size up by at most a quarter. */
  bytesToCome(valueSize: number): number {
    const { overhead, hasValue } = this.dataset;
    return (this.items - this.written) * (overhead + (hasValue ? 1.25 * valueSize : 0));
  }

  /** A server that would not let them be removed must get no keys. This one does not exist yet. @throws NodeError */
  async requireRemovable(): Promise<void> {
    const { node } = this.primary;
    const reply = await (await node.connect()).request(['DEL', this.#name(0)]);
    if (reply instanceof ReplyError)
      throw new NodeError(node.name, `it refuses DEL of keys named ${this.naming.prefix}*: ${reply.message}`);
  }

  /** @throws NodeError */
  async writeBatch(valueSize: number): Promise<void> {
    const { node } = this.primary;
    const connection = await node.connect();
    const size = Math.min(this.items - this.written, BATCH_KEYS, Math.ceil(BATCH_BYTES / valueSize));
    const text = randomBytes(size * valueSize).toString('base64');
    const perKey = this.#perKey;
    const requests = Array.from({ length: size }, (_, i) =>
      this.dataset.write({
        key: this.#name(Math.floor((this.written + i) / perKey)),
        index: (this.written + i) % perKey,
        perKey,
        value: text.slice(i * valueSize, (i + 1) * valueSize),
        ttl: `${this.naming.ttlSeconds}`,
      }),
    ).flat();
    this.written += size;
    const replies = await connection.requestAll(requests);
    const refused = replies.findIndex((reply) => reply instanceof ReplyError);
    if (refused >= 0)
      throw new NodeError(
        node.name,
        `${requests[refused]![0]} was answered ${(replies[refused] as ReplyError).message}`,
      );
  }

  /** Follows the keys whose slots have moved. @throws NodeError */
  async remove(): Promise<void> {
    const { node } = this.primary;
    const others = new Map<string, Node>();
    const nodeAt = (where: string): Node => {
      // An empty host stands for that of the node that was asked.
      const address = parseAddress(where.startsWith(':') ? node.location.address.host + where : where);
      if (address === null) throw new NodeError(node.name, `it redirects to ${where}`);
      if (!others.has(where)) others.set(where, new Node({ ...node.location, address }));
      return others.get(where)!;
    };
    try {
      const written = Math.ceil(this.written / this.#perKey);
      const batch = Math.ceil(BATCH_KEYS / this.#perKey);
      for (let first = 0; first < written; first += batch) {
        const length = Math.min(batch, written - first);
        let left: Deletion[] = Array.from({ length }, (_, i) => ({ key: this.#name(first + i), node }));
        for (let attempt = 0; left.length > 0; attempt++) {
          if (attempt === MAX_ATTEMPTS)
            throw new NodeError(node.name, 'its cluster does not serve their slots');
          if (attempt > 2) await sleep(RETRY_MS);
          left = await sendDeletions(left, nodeAt);
        }
      }
    } finally {
      for (const other of others.values()) other.close();
    }
  }

  #name(number: number): string {
    return `${this.#prefix}${`${number}`.padStart(12, '0')}{${this.#tags[number % this.#tags.length]}}`;
  }
}

/** Returns those that must be sent again. @throws NodeError */
async function sendDeletions(
  deletions: readonly Deletion[],
  nodeAt: (where: string) => Node,
): Promise<Deletion[]> {
  const left: Deletion[] = [];
  for (const [node, own] of Map.groupBy(deletions, ({ node }) => node)) {
    const requests = own.flatMap(({ key, isAsking }): Argument[][] => [
      ...(isAsking ? [['ASKING']] : []),
      ['DEL', key],
    ]);
    const replies = (await (await node.connect()).requestAll(requests)).values();
    for (const deletion of own) {
      if (deletion.isAsking) replies.next();
      const reply = replies.next().value;
      if (!(reply instanceof ReplyError)) continue;
      const [code, , where = ''] = reply.message.split(' ');
      if (code === 'MOVED' || code === 'ASK')
        left.push({ key: deletion.key, node: nodeAt(where), isAsking: code === 'ASK' });
      else if (code === 'TRYAGAIN' || code === 'CLUSTERDOWN') left.push(deletion);
      else throw new NodeError(node.name, reply.message);
    }
  }
  return left;
}
