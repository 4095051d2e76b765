/**
 * A primary as the target of `kvasir cluster import`. The source connects to it by itself, and on the source's host the
 * address may belong to another server, as a loopback address does. So no key is moved until a copy is seen to arrive.
 */
import { monotonicMs } from '../../base/clock.js';
import { parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { type Address, formatAddress } from '../../client/address.js';
import type { ClusterView, Member } from '../../client/cluster/view.js';
import type { Requester, Value } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { quote } from '../../config/quoting.js';
import { readActivity } from '../import/activity.js';
import { isRefusedCommand } from '../import/key-state.js';
import { credentials } from './key-mover.js';

export interface MigrateOptions {
  readonly copy?: boolean;
  readonly replace?: boolean;
  readonly migrateTimeout: number;
}

export const isBusyKey = (reply: Value): boolean =>
  reply instanceof ReplyError && reply.message.includes('BUSYKEY');

export class ImportTarget {
  /** The keys of the cluster that --replace is known to have overwritten. */
  overwritten = 0;
  /** The longest that a key has taken to arrive. */
  slowestMs = 0;
  readonly #address: Address;
  #needsProof = true;
  #writesBefore: number | null = null;

  constructor(
    view: ClusterView,
    readonly primary: Member,
    private readonly source: Requester,
    private readonly options: MigrateOptions,
  ) {
    this.#address = listedAddress(view, primary);
  }

  /** Returns the reply to MIGRATE. Precondition: the source has selected `db`. @throws NodeError */
  async migrate(db: number, key: string, copy: boolean): Promise<Value> {
    const { replace = false } = this.options;
    const had = (this.#needsProof || replace) && (await this.has(db, key));
    const startedMs = monotonicMs();
    const reply = await (this.#needsProof
      ? this.#sendWithProof(db, key, had, copy)
      : this.#send(db, key, copy, replace));
    this.slowestMs = Math.max(this.slowestMs, monotonicMs() - startedMs);
    if (reply === 'OK' && had) this.overwritten++;
    return reply;
  }

  /** Moves a key over the copy that migrate() has made. */
  moveAgain(db: number, key: string): Promise<Value> {
    return this.#send(db, key, false, true);
  }

  /** Begins the period of hasClientWrites(). False if the primary forbids INFO. */
  async watchClients(): Promise<boolean> {
    if ((await this.primary.connection.request(['INFO', 'stats'])) instanceof ReplyError) return false;
    this.#writesBefore = await this.#clientWrites();
    return true;
  }

  /** Also true if that is not known. */
  async hasClientWrites(): Promise<boolean> {
    return this.#writesBefore === null || this.#writesBefore !== (await this.#clientWrites());
  }

  /** A server checks the permission before the slot. */
  async allowsDump(): Promise<boolean> {
    return !isRefusedCommand(await this.primary.connection.request(['DUMP', '']));
  }

  async #clientWrites(): Promise<number> {
    return (await readActivity({ shards: [this.primary.connection] }, ['restore', 'restore-asking'])).writes;
  }

  /** The primary's replies, errors included. */
  async read(db: number, requests: readonly (readonly string[])[], timeoutMs?: number): Promise<Value[]> {
    const { connection } = this.primary;
    if (db > 0) await connection.ask(['SELECT', db]);
    const replies = await Promise.all(requests.map((args) => connection.request(args, timeoutMs)));
    if (db > 0) await connection.ask(['SELECT', 0]);
    return replies;
  }

  async #sendWithProof(db: number, key: string, had: boolean, copy: boolean): Promise<Value> {
    const { replace = false } = this.options;
    const refusals = had ? await this.#busyKeyCount() : null;
    const reply = await this.#send(db, key, true, false);
    if (reply !== 'OK' && !isBusyKey(reply)) return reply;
    // Another server may have the key too, so BUSYKEY must be this primary's reply.
    const isForeign = refusals !== null && refusals === (await this.#busyKeyCount());
    const isPlausible = !isForeign && (reply === 'OK') !== had && (await this.has(db, key));
    // A key that has just expired on either side proves nothing.
    if (!isPlausible && (await this.source.request(['EXISTS', key])) !== 0)
      throw new NodeError(
        this.source.name,
        `it reaches another server at ${formatAddress(this.#address)}, not the primary ${this.primary.name}. ` +
          `That server may now have a copy of ${quote(key)}. ` +
          'Make the nodes announce addresses that the source reaches, or use kvasir import.',
      );
    this.#needsProof = !(isPlausible && (reply === 'OK' || refusals !== null));
    if (reply !== 'OK') return replace ? this.#send(db, key, copy, true) : reply;
    return copy ? reply : this.#send(db, key, false, true);
  }

  #send(db: number, key: string, copy: boolean, replace: boolean): Promise<Value> {
    const { host, port } = this.#address;
    const flags = [...(copy ? ['COPY'] : []), ...(replace ? ['REPLACE'] : [])];
    const login = credentials(this.primary.connection.access);
    return this.source.request(
      ['MIGRATE', host, port, '', db, this.options.migrateTimeout, ...flags, ...login, 'KEYS', key],
      0,
    );
  }

  /** @throws NodeError if the primary would refuse the key */
  async has(db: number, key: string): Promise<boolean> {
    const [count] = await this.read(db, [['EXISTS', key]]);
    if (!(count instanceof ReplyError)) return count === 1;
    // A user who may only write has RESTORE, which looks for the key before it refuses the empty payload.
    const [reply] = await this.read(db, [['RESTORE', key, '0', '']]);
    if (isBusyKey(reply!)) return true;
    if (reply instanceof ReplyError && !reply.message.includes('DUMP payload'))
      throw new NodeError(this.primary.name, `key ${quote(key)}: ${reply.message}`);
    return false;
  }

  /** How often the primary has replied with BUSYKEY. Null if it does not say. */
  async #busyKeyCount(): Promise<string | null> {
    const reply = await this.primary.connection.request(['INFO', 'errorstats']);
    if (typeof reply !== 'string' || !reply.includes('# Errorstats') || reply.includes('ERRORSTATS_'))
      return null;
    return parseInfo(reply).errorstat_BUSYKEY ?? 'count=0';
  }
}

/** The address at which clients, such as the source, reach `member`. The operator may have given localhost. */
function listedAddress({ members }: ClusterView, member: Member): Address {
  const lines = members.filter(({ id }) => id !== member.id).flatMap((other) => other.lines);
  const listed = lines.find(({ id, address }) => id === member.id && address !== null)?.address;
  return listed ?? { host: member.connection.ip, port: member.address.port };
}
