/** A minimal replica that requests a full sync and keeps the RDB payload, without the commands that follow it. */
import { connect, type Socket } from 'node:net';
import { encodeCommand } from '../support/resp-client.js';

export const SYNC_KINDS = ['disk sync', 'diskless sync', 'dual-channel sync'] as const;
export type SyncKind = (typeof SYNC_KINDS)[number];

export const syncParameters = (kind: SyncKind): Record<string, string> => ({
  'repl-diskless-sync': kind === 'disk sync' ? 'no' : 'yes',
  'dual-channel-replication-enabled': kind === 'dual-channel sync' ? 'yes' : 'no',
});

/**
 * Reads from the socket only on demand, so between `request` and `readPayload` it behaves like a stalled
 * replica.
 */
export class SyncCapture {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Buffer>;
  #buffered: Buffer = Buffer.alloc(0);

  constructor(port: number, timeoutMs: number) {
    this.#socket = connect({ port, host: '127.0.0.1', signal: AbortSignal.timeout(timeoutMs) });
    this.#chunks = this.#socket[Symbol.asyncIterator]();
  }

  /** Returns when the primary has announced the snapshot's offset. */
  async request(kind: SyncKind): Promise<void> {
    const dual = kind === 'dual-channel sync';
    const channel = dual ? ['rdb-only', '1', 'rdb-channel', '1'] : [];
    await this.#exchange(['REPLCONF', 'capa', 'eof', 'version', '9.2.0', ...channel], '+OK');
    await (dual ? this.#exchange(['SYNC'], '$ENDOFF:') : this.#exchange(['PSYNC', '?', '-1'], '+FULLRESYNC'));
  }

  async readPayload(): Promise<Buffer> {
    const header = await this.#readLine('$');
    const mark = header.startsWith('$EOF:') ? header.slice('$EOF:'.length) : undefined;
    const chunks = [this.#buffered];
    let length = this.#buffered.length;
    let tail = this.#buffered;
    while (mark === undefined ? length < Number(header.slice(1)) : !tail.includes(mark)) {
      const chunk = await this.#readChunk();
      chunks.push(chunk);
      length += chunk.length;
      tail = Buffer.concat([tail.subarray(-header.length), chunk]);
    }
    this.close();
    const received = Buffer.concat(chunks);
    return received.subarray(0, mark === undefined ? Number(header.slice(1)) : received.lastIndexOf(mark));
  }

  close(): void {
    this.#socket.destroy();
  }

  async #exchange(command: string[], expected: string): Promise<void> {
    this.#socket.write(encodeCommand(command));
    await this.#readLine(expected);
  }

  async #readLine(prefix: string): Promise<string> {
    while (!this.#buffered.includes('\r\n'))
      this.#buffered = Buffer.concat([this.#buffered, await this.#readChunk()]);
    const end = this.#buffered.indexOf('\r\n');
    // The primary sends bare newlines as keepalives.
    const line = this.#buffered.toString('latin1', 0, end).trimStart();
    this.#buffered = this.#buffered.subarray(end + 2);
    if (!line.startsWith(prefix)) throw new Error(`full sync: expected ${prefix}, received ${line}`);
    return line;
  }

  async #readChunk(): Promise<Buffer> {
    const { done, value } = await this.#chunks.next();
    if (done) throw new Error('the primary closed the connection during a full sync');
    return value;
  }
}
