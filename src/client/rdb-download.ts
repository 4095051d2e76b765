/** Fetches a snapshot from a server with SYNC, for `kvasir cli --rdb` and `kvasir cluster backup`. */

import { errorCode } from '../base/errno.js';
import { parseInfo } from '../base/info-text.js';
import { encodeRequest } from '../base/request.js';
import type { Connection } from './connection.js';
import { NodeError } from './errors.js';

/** The default of repl-timeout. A server that is still preparing the snapshot sends newlines. */
const IDLE_TIMEOUT_MS = 60_000;

/** Yields the bytes of an RDB file. @throws NodeError */
export async function* downloadRdb(
  open: () => Promise<Connection>,
  content: 'all' | 'functions' = 'all',
): AsyncGenerator<Buffer> {
  const connection = await open();
  const { socket, name, access } = connection;
  try {
    await connection.ask(['REPLCONF', 'capa', 'eof', 'rdb-only', 1]);
    if (content !== 'all') await connection.ask(['REPLCONF', 'rdb-filter-only', content]);
    // The server picks the RDB version from the version that the replica announces, so announce the server's
    // own.
    const version = parseInfo(String(await connection.request(['INFO', 'server']))).valkey_version;
    if (version !== undefined) await connection.request(['REPLCONF', 'version', version]);
    socket.removeAllListeners('data').pause();
    socket.setTimeout(Math.max(IDLE_TIMEOUT_MS, access.timeoutMs), () =>
      socket.destroy(new NodeError(name, 'the snapshot transfer timed out')),
    );
    socket.write(encodeRequest(['SYNC']));
    yield* extractRdb(name, socket);
  } catch (error) {
    throw errorCode(error) === undefined ? error : new NodeError(name, (error as Error).message);
  } finally {
    connection.close();
  }
}

/** Strips the framing of a reply to SYNC: `$<length>`, or `$EOF:<mark>` with the mark repeated at the end. */
export async function* extractRdb(server: string, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let held: Buffer = Buffer.alloc(0);
  let mark: string | undefined;
  let remaining: number | undefined;
  for await (const chunk of chunks) {
    held = Buffer.concat([held, chunk]);
    if (remaining === undefined) {
      const end = held.indexOf('\r\n');
      if (end < 0) continue;
      const line = held.toString('latin1', 0, end).trim();
      const header = /^\$(?:EOF:(.{40})|(\d+))$/.exec(line);
      if (header === null) throw new NodeError(server, line.replace(/^-/, ''));
      mark = header[1];
      remaining = Number(header[2] ?? Number.POSITIVE_INFINITY);
      held = held.subarray(end + 2);
    }
    const length = Math.min(remaining, Math.max(0, held.length - (mark?.length ?? 0)));
    yield held.subarray(0, length);
    held = held.subarray(length);
    remaining -= length;
    if (remaining === 0 || held.toString('latin1') === mark) return;
  }
  throw new NodeError(server, 'the connection was closed before the snapshot was complete');
}
