/** The options of Valkey 9.2 and the commands of Redis 8.10 on older types, and Valkey 9.1 as their replica. */
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../support/kvasir.js';
import { infoField, linked, same } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';

const valkey = findValkeyServer();
const OPTIONS = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'];
let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir([...OPTIONS, '--list-max-listpack-size', '3']);
  client = await server.connect();
});
afterAll(() => server.stop());
beforeEach(() => client.send('FLUSHALL'));

const run = (...lines: string[]) => client.pipeline(lines.map((line) => line.split(' ')));
const error = (pattern: RegExp) => ({ message: expect.stringMatching(pattern) });
const SYNTAX = error(/^ERR syntax/);

async function answers(...steps: [line: string, reply: unknown][]): Promise<void> {
  const replies = await run(...steps.map(([line]) => line));
  expect(steps.map(([line], i) => [line, replies[i]])).toMatchObject(steps);
}

test('INCREX NX and XX', () =>
  answers(
    ['INCREX n XX', [0, 0]],
    ['EXISTS n', 0],
    ['INCREX n NX BYINT 3', [3, 3]],
    ['INCREX n NX EX 100', [3, 0]],
    ['TTL n', -1],
    ['INCREX n BYFLOAT 0.5 XX', ['3.5', '0.5']],
    ['INCREX n NX XX', SYNTAX],
  ));

test('XX tells a missing key from an empty result', async () => {
  await run('SADD s a', 'ZADD z 1 a');
  await answers(
    ['SISMEMBER s a XX', 1],
    ['SISMEMBER s b XX', 0],
    ['SISMEMBER none a xx', -1],
    ['SISMEMBER s a NX', SYNTAX],
    ['SISMEMBER s a XX XX', SYNTAX],
    ['ZRANGESTORE d z 0 1 XX', SYNTAX],
  );
  for (const name of ['ZRANGE', 'ZREVRANGE']) {
    for (const range of [' K 5 5', 'BYSCORE K 5 5', 'BYLEX K [x [x']) {
      const line = (key: string) => `${name}${range.replace(' K', ` ${key}`)} XX`;
      await answers([line('z'), []], [line('none'), null]);
    }
  }
});

test('MOVE REPLACE takes the value and TTL of the source', async () => {
  await run('SELECT 1', 'RPUSH k old', 'EXPIRE k 1000', 'SET stays 1', 'SELECT 0', 'SET k new');
  await answers(
    ['MOVE k 1', 0],
    ['MOVE k 1 NX', SYNTAX],
    ['MOVE stays 1 REPLACE', 0],
    ['MOVE k 1 REPLACE', 1],
    ['DBSIZE', 0],
    ['SELECT 1', 'OK'],
    ['MGET k stays', ['new', '1']],
    ['TTL k', -1],
    ['SELECT 0', 'OK'],
  );
});

test('SUNIONCARD and SDIFFCARD', async () => {
  const many = Array.from({ length: 3000 }, (_, i) => i).join(' ');
  await run('SADD a 1 2 3 x', 'SADD b 3 4', `SADD c ${many}`, `PFADD sketch x ${many}`, 'SET text 1');
  await answers(
    ['SUNIONCARD 3 a b none', 5],
    ['SUNIONCARD 1 none APPROX', 0],
    ['SUNIONCARD 2 a c LIMIT 0', 3001],
    ['SUNIONCARD 2 a b LIMIT 2', 2],
    ['SUNIONCARD 2 a b LIMIT 9', 5],
    ['SUNIONCARD 2 a c APPROX', await client.send('PFCOUNT', 'sketch')],
    ['SUNIONCARD 2 a text LIMIT 1', error(/^WRONGTYPE/)],
    ['SDIFFCARD 3 a b none', 3],
    ['SDIFFCARD 2 c a LIMIT 7', 7],
    ['SDIFFCARD 5 c a b a b LIMIT 7', 7],
    ['SDIFFCARD 2 a a', 0],
    ['SDIFFCARD 2 none a', 0],
    ['SDIFFCARD 1 a APPROX', SYNTAX],
    ['SDIFFCARD 2 a', error(/Number of keys/)],
  );
});

/** Yields every form of LMOVEM, each on separate lists, with the expected reply and resulting lists. */
function* listMoves() {
  let id = 0;
  for (const ends of ['LEFT LEFT', 'LEFT RIGHT', 'RIGHT LEFT', 'RIGHT RIGHT']) {
    for (const order of ['OBO', 'BULK']) {
      for (const count of [1, 4, 5, 9]) {
        for (const within of [false, true]) {
          const [from, to] = ends.split(' ');
          const keys = [`s${++id}`, within ? `s${id}` : `d${id}`];
          const source = ['a', '2', 'c'.repeat(300), 'd', '5'];
          const setup = [`RPUSH s${id} ${source.join(' ')}`, `EXPIRE s${id} 9000`, `RPUSH d${id} x y`];
          const moved = from === 'LEFT' ? source.splice(0, count) : source.splice(-count);
          if (order === 'OBO' && from === to) moved.reverse();
          const target = within ? source : ['x', 'y'];
          target.splice(to === 'LEFT' ? 0 : target.length, 0, ...moved);
          yield {
            setup,
            line: `LMOVEM ${keys.join(' ')} ${ends} COUNT ${count} ${order}`,
            keys,
            moved,
            source,
            target,
          };
        }
      }
    }
  }
}

test('LMOVEM', async () => {
  for (const { setup, line, keys, moved, source, target } of listMoves()) {
    const replies = await run(...setup, line, ...keys.map((key) => `LRANGE ${key} 0 -1`));
    expect(replies.slice(setup.length), line).toEqual([moved, source, target]);
  }
  await run('RPUSH l a b', 'SET text 1');
  await answers(
    ['LMOVEM none text LEFT LEFT', null],
    ['LMOVEM l d LEFT LEFT EXACTLY 3 OBO', null],
    ['LMOVEM l text LEFT LEFT', error(/^WRONGTYPE/)],
    ['LMOVEM l d LEFT LEFT COUNT 0 OBO', error(/^ERR count/)],
    ['LMOVEM l d LEFT LEFT COUNT 2', SYNTAX],
    ['LMOVEM l d LEFT LEFT COUNT 2 ANY', SYNTAX],
    ['LMOVEM l d RIGHT LEFT', ['b']],
    ['BLMOVEM l d LEFT LEFT 0.01 EXACTLY 2 OBO', null],
  );
});

test.each([
  'RPUSH l 3',
  'LINSERT l AFTER 2 3',
  'LMOVE feed l RIGHT RIGHT',
  'LMOVEM feed l RIGHT RIGHT',
  'SORT feed STORE l',
  'COPY feed l REPLACE',
])('BLMOVEM EXACTLY waits until the list is long enough: %s', async (line) => {
  const waiter = await server.connect();
  onTestFinished(() => waiter.close());
  const moved = waiter.send(...'BLMOVEM l d LEFT RIGHT 0 EXACTLY 3 BULK'.split(' '));
  await expect.poll(() => infoField(client, 'blocked_clients')).toBe('1');
  await run('RPUSH feed 1 2 3', 'RPUSH l 1 2');
  expect(await client.send('LLEN', 'l')).toBe(2);
  await run(line);
  expect(await moved).toEqual(['1', '2', '3']);
});

test.skipIf(valkey === undefined)('Valkey 9.1 follows as a replica', async () => {
  const peer = await startValkey(valkey!, OPTIONS);
  onTestFinished(() => peer.stop());
  const replica = await peer.connect();
  await replica.send('REPLICAOF', '127.0.0.1', server.port);
  await linked(replica);
  for (const { setup, line } of listMoves()) await run(...setup, line);
  await run(
    `RPUSH long ${Array.from({ length: 2500 }, (_, i) => i).join(' ')}`,
    'BLMOVEM long new RIGHT LEFT 0 EXACTLY 2400 BULK',
    ...['INCREX n NX EX 9000', 'INCREX n XX', 'MOVE n 1 REPLACE', 'SADD n a', 'MOVE n 1 REPLACE'],
    ...['MULTI', 'SET a 1', 'SET b 1', 'EXEC NX a', 'MULTI', 'SET a 2', 'EXEC NX a'],
  );
  await same(client, replica);
  expect(await infoField(replica, 'unexpected_error_replies')).toBe('0');
});
