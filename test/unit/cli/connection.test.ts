/** Connections to misbehaving nodes. */
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { ReplyError } from '../../../src/base/reply-reader.js';
import { sleep } from '../../../src/base/timers.js';
import { openMember } from '../../../src/client/cluster/view.js';
import { type Access, Connection } from '../../../src/client/connection.js';
import { NodeError } from '../../../src/client/errors.js';
import { ReconnectingConnection } from '../../../src/client/reconnecting.js';
import { WAIT_MS } from '../../support/timeouts.js';

const ACCESS: Access = { user: null, password: null, timeoutMs: WAIT_MS };

let server: Server | undefined;
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  if (server !== undefined) await new Promise((resolve) => server!.close(resolve));
  server = undefined;
});

/** A node that replies to each request with the result of `answer`. */
async function node(answer: (request: string, socket: Socket) => string) {
  server = createServer((socket) => {
    sockets.push(socket);
    socket.on('error', () => {});
    socket.on('data', (chunk) => socket.write(answer(chunk.toString('latin1'), socket), 'latin1'));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as { port: number };
  return { address: { host: '127.0.0.1', port }, name: `127.0.0.1:${port}` };
}

async function failure(work: Promise<unknown>): Promise<string> {
  const error = await work.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(NodeError);
  return (error as NodeError).message;
}

describe('a connection to a node', () => {
  test('is binary-safe, and matches pipelined replies to their requests', async () => {
    const requests: string[] = [];
    const { address } = await node((request) => {
      requests.push(request);
      return '$2\r\n\xff\xfe\r\n:3\r\n-ERR no\r\n';
    });
    const connection = await Connection.open(address, ACCESS);
    const replies = await Promise.all([
      connection.ask(['SET', 'k\xff', 12]),
      connection.ask(['B']),
      connection.request(['C']),
    ]);
    expect(replies).toEqual(['\xff\xfe', 3, new ReplyError('ERR no')]);
    expect(requests.join('').startsWith('*3\r\n$3\r\nSET\r\n$2\r\nk\xff\r\n$2\r\n12\r\n')).toBe(true);
    connection.close();
  });

  test('sends AUTH first', async () => {
    let sent = '';
    const { address } = await node((request) => {
      sent += request;
      return '+OK\r\n';
    });
    const connection = await Connection.open(address, { ...ACCESS, user: 'ops', password: 'geheim' });
    expect(sent).toBe('*3\r\n$4\r\nAUTH\r\n$3\r\nops\r\n$6\r\ngeheim\r\n');
    connection.close();
  });

  test('reports an error reply with the name of the node', async () => {
    const { address, name } = await node(() => '-ERR not today\r\n');
    const connection = await Connection.open(address, ACCESS);
    expect(await failure(connection.ask(['PING']))).toBe(`${name}: ERR not today`);
    connection.close();
  });

  test('times out on a silent node, without the password in the error', async () => {
    const { address, name } = await node(() => '');
    const connection = await Connection.open(address, { ...ACCESS, timeoutMs: 30 });
    expect(await failure(connection.ask(['CLUSTER', 'NODES']))).toBe(
      `${name}: no answer to CLUSTER NODES in 30 ms`,
    );
    expect(await failure(connection.ask(['PING']))).toContain('no answer to CLUSTER NODES');
    expect(await failure(Connection.open(address, { ...ACCESS, password: 'geheim', timeoutMs: 30 }))).toBe(
      `${name}: no answer to AUTH in 30 ms`,
    );
  });

  test('rejects all pending requests when the node closes it', async () => {
    const { address, name } = await node((_request, socket) => {
      socket.end();
      return '';
    });
    const connection = await Connection.open(address, ACCESS);
    const both = [connection.ask(['A'], 0), connection.ask(['B'], 0)];
    for (const one of both) expect(await failure(one)).toBe(`${name}: the node closed the connection`);
  });

  test('detects a reply that is not RESP', async () => {
    const { address, name } = await node(() => 'HTTP/1.1 400 Bad Request\r\n\r\n');
    const connection = await Connection.open(address, ACCESS);
    expect(await failure(connection.ask(['PING']))).toBe(`${name}: the reply is not valid RESP`);
  });
});

describe('a reconnecting connection', () => {
  /** Records the requests, and closes the connection instead of answering those in `drops`, once for each entry. */
  async function flakyNode(...drops: string[]) {
    const seen: string[] = [];
    const { address } = await node((request, socket) => {
      const words = request
        .replace(/[*$]\d+\r\n/g, '')
        .replaceAll('\r\n', ' ')
        .trim();
      seen.push(words);
      if (words !== drops[0]) return '+OK\r\n';
      drops.shift();
      socket.destroy();
      return '';
    });
    return { seen, connection: await ReconnectingConnection.open(address, { ...ACCESS, password: 'p' }) };
  }

  test.each([2, 0])('repeats a read with the same login and database %i', async (db) => {
    const { seen, connection } = await flakyNode('DUMP k');
    await connection.ask(['SELECT', db]);
    expect(await connection.ask(['DUMP', 'k'])).toBe('OK');
    expect(seen).toEqual(['AUTH p', `SELECT ${db}`, 'DUMP k', 'AUTH p', `SELECT ${db}`, 'DUMP k']);
  });

  test('repeats a read only once', async () => {
    const { connection } = await flakyNode('INFO', 'INFO');
    expect(await failure(connection.ask(['INFO']))).toContain('closed the connection');
  });

  test('does not repeat a change', async () => {
    const { seen, connection } = await flakyNode('CLUSTER BUMPEPOCH');
    expect(await failure(connection.ask(['CLUSTER', 'BUMPEPOCH']))).toContain('BUMPEPOCH may or may not');
    await connection.ask(['INFO']);
    expect(seen.filter((words) => words !== 'PING')).toEqual([
      'AUTH p',
      'CLUSTER BUMPEPOCH',
      'AUTH p',
      'INFO',
    ]);
  });

  test('tests an idle connection before a change', async () => {
    const { seen, connection } = await flakyNode('PING');
    await sleep(600);
    await connection.ask(['CLUSTER', 'BUMPEPOCH']);
    expect(seen).toEqual(['AUTH p', 'PING', 'AUTH p', 'CLUSTER BUMPEPOCH']);
  });

  test('stays closed after close()', async () => {
    const { seen, connection } = await flakyNode();
    connection.close();
    await failure(connection.ask(['INFO']));
    expect(seen).toEqual(['AUTH p']);
  });

  test('refuses another node at the same address', async () => {
    let id = 'a';
    const { address } = await node((request) =>
      `+${id} 127.0.0.1:1@2 myself,master - 0 0 1 connected\r\n`.repeat(request.split('*').length - 1),
    );
    const { connection } = await openMember(address, ACCESS);
    id = 'b';
    sockets[0]!.destroy();
    expect(await failure(connection.ask(['INFO']))).toContain('another node answers');
  });
});
