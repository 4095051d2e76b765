/** A replication connection to one shard of the source. */

import type { Socket } from 'node:net';
import { encodeRequest } from '../../base/request.js';
import { REPLICA_VERSION } from '../../base/version.js';
import { formatAddress } from '../../client/address.js';
import { type Argument, dial, type Endpoint } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import type { DataRecord } from '../../native/import.js';
import { RdbFormatError, readRdb } from '../../persistence/rdb-records.js';
import { Spool } from './spool.js';

/** A snapshot with the log that follows it, a snapshot alone, or the log from `offset` on. */
export type SyncRequest = 'full' | 'snapshot' | { readonly id: string; readonly offset: number };

/**
 * The version that is announced so that CLUSTER SETSLOT on the source does not wait for the importer. Valkey
 * waits only for replicas of later versions.
 */
const VERSION_NOT_AWAITED = '7.2.0';

/** The source has answered PSYNC with an error. */
export class SyncRefusedError extends NodeError {}

export class PsyncLink {
  readonly input: Spool;
  /** The words of the reply to PSYNC: FULLRESYNC with an ID and an offset, or CONTINUE. */
  reply: string[] = [];
  /** The source has accepted REPLCONF observer, so it does not count this connection as a replica. */
  #isObserver = false;
  #announcedVersion = false;

  private constructor(
    private readonly name: string,
    private readonly socket: Socket,
  ) {
    this.input = new Spool(socket);
  }

  /**
   * `port` is announced as the listening port. The source may take long to start a snapshot; a rejection of `cancel` ends that wait.
   * @throws NodeError
   */
  static async open(
    { address, access }: Endpoint,
    port: number,
    request: SyncRequest,
    cancel?: Promise<never>,
  ): Promise<PsyncLink> {
    const socket = await dial(address, access);
    const link = new PsyncLink(formatAddress(address), socket);
    // A primary sends newlines or pings while it has nothing else to send.
    const silence = setTimeout(() => socket.destroy(), access.timeoutMs);
    socket.on('data', () => silence.refresh()).on('close', () => clearTimeout(silence));
    try {
      const { user, password } = access;
      if (password !== null) await link.#request(['AUTH', ...(user === null ? [] : [user]), password]);
      // The source may refuse any option. With `eof` it needs no RDB file on disk. Valkey picks the RDB
      // version from the version that we announce.
      await link.#configure('capa', 'eof', 'capa', 'psync2');
      await link.#configure('listening-port', port);
      link.#announcedVersion = await link.#configure('version', REPLICA_VERSION);
      link.#isObserver = await link.#configure('observer', 1);
      if (request === 'snapshot') await link.#configure('rdb-only', 1);
      const position = typeof request === 'string' ? ['?', -1] : [request.id, request.offset];
      const answered = link.#request(['PSYNC', ...position]);
      const reply = await (cancel === undefined ? answered : Promise.race([cancel, answered]));
      if (!/^\+(FULLRESYNC \w+ \d+|CONTINUE)/.test(reply))
        throw new SyncRefusedError(link.name, reply.slice(1));
      link.reply = reply.slice(1).split(' ');
      return link;
    } catch (error) {
      link.input.close();
      throw error;
    }
  }

  /** Afterwards `input` is at the start of the replication log. */
  async *snapshot(): AsyncGenerator<DataRecord[]> {
    const header = await this.#readLine();
    if (!header.startsWith('$')) throw new NodeError(this.name, `no snapshot was sent: ${header}`);
    try {
      yield* readRdb({ read: () => this.#read(), unread: (bytes) => this.input.unread(bytes) }, true);
    } catch (error) {
      throw error instanceof RdbFormatError ? new NodeError(this.name, error.message) : error;
    }
    if (header.startsWith('$EOF:')) await this.#readUntil(header.slice('$EOF:'.length));
  }

  /**
   * Keeps the link alive. A source that takes the importer for a replica is told no offset, because it would count the importer
   * for WAIT and could pick it in a FAILOVER. REPLCONF has no reply if its last option is ACK.
   */
  acknowledge(offset: number): void {
    const version = this.#announcedVersion ? ['version', VERSION_NOT_AWAITED] : [];
    const options = this.#isObserver ? ['ACK', offset] : [...version, 'ACK', -1];
    if (this.socket.writable) this.socket.write(encodeRequest(['REPLCONF', ...options]));
  }

  /** Returns false if the source refuses the option. */
  async #configure(...option: Argument[]): Promise<boolean> {
    return (await this.#request(['REPLCONF', ...option])) === '+OK';
  }

  #request(args: readonly Argument[]): Promise<string> {
    this.socket.write(encodeRequest(args));
    return this.#readLine();
  }

  async #readLine(): Promise<string> {
    return (await this.#readUntil('\r\n')).trim();
  }

  async #readUntil(delimiter: string): Promise<string> {
    let bytes = await this.#read();
    while (!bytes.includes(delimiter)) bytes = Buffer.concat([bytes, await this.#read()]);
    const end = bytes.indexOf(delimiter);
    this.input.unread(bytes.subarray(end + delimiter.length));
    return bytes.toString('latin1', 0, end);
  }

  async #read(): Promise<Buffer> {
    const bytes = await this.input.read();
    if (bytes === null) throw new NodeError(this.name, 'the replication connection was lost');
    return bytes;
  }
}
