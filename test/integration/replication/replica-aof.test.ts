/** A replica's AOF replays with the same result, even if its primary leaves times and defaults open, as Redis does. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createServer as listenTcp, type Socket } from 'node:net';
import { join } from 'node:path';
import { createServer, type EmbeddedServer, type ServerOptions } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { ReplyReader } from '../../../src/base/reply-reader.js';
import { encodeRequest } from '../../../src/base/request.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const EMPTY_RDB = `REDIS0009\xfa\x09redis-ver\x056.2.6\xff${'\0'.repeat(8)}`;
const encode = (lines: string[]) => Buffer.concat(lines.map((line) => encodeRequest(line.split(' '))));

async function start(options: ServerOptions) {
  const server = createServer({
    dir: temporaryDirectory(),
    appendonly: true,
    loglevel: 'nothing',
    'enable-debug-command': 'yes',
    ...options,
  });
  onTestFinished(() => server.close({ save: false }));
  await server.listen();
  return server;
}

/** Returns the primary's end of the link, once the replica's AOF has its base. */
async function followRedis(replica: EmbeddedServer): Promise<Socket> {
  const listener = listenTcp().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const accepted = once(listener, 'connection');
  await replica.call('REPLICAOF', '127.0.0.1', (listener.address() as AddressInfo).port);
  const [link] = (await accepted) as [Socket];
  listener.close();
  let isSynced = false;
  const requests = new ReplyReader((words) => {
    isSynced = `${words}`.startsWith('PSYNC');
    link.write(
      isSynced ? `+FULLRESYNC ${'a'.repeat(40)} 0\r\n$${EMPTY_RDB.length}\r\n${EMPTY_RDB}` : '+OK\r\n',
      'latin1',
    );
  });
  link.on('error', () => {}).on('data', (bytes: Buffer) => isSynced || requests.push(bytes));
  await expect
    .poll(() => replica.call('INFO'))
    .toMatch(/aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0.*master_link_status:up/s);
  return link;
}

test.each([
  ['TS.INCRBY k 1', 'ts.decrby k 5 TIMESTAMP *'],
  ['TS.CREATE k', 'TS.MADD k * 1', 'TS.ADD other * 1'],
  ['BF.ADD k a', 'BF.INSERT b NONSCALING ITEMS a', 'CF.ADD c a', 'TOPK.RESERVE t 1', 'TOPK.ADD t a b c'],
  ['SET k v EX 9000'],
  ['PSETEX k 9000000 v'],
  ['RPUSH k v', 'EXPIRE k 9000'],
  ["EVAL redis.call('setex','k',9000,'v') 0"],
  [
    'MULTI',
    'INCR n',
    'JSON.SET j $ 1e2',
    'TS.INCRBY k 1',
    'SELECT 1',
    'INCR n',
    'EXEC',
    'INCR n',
    'SELECT 0',
  ],
])('%s', async (...commands) => {
  const replica = await start({
    'ts-compaction-policy': 'max:1s:1d',
    'bf.bloom-capacity': 7,
    'cf-initial-size': 64,
  });
  (await followRedis(replica)).write(encode(['SELECT 0', ...commands, 'SET done 1']));
  await expect.poll(() => replica.call('EXISTS', 'k', 'done')).toBe(2);
  await replica.call('REPLICAOF', 'NO', 'ONE');
  const state = async () => [await replica.call('DEBUG', 'DIGEST'), await replica.call('PEXPIRETIME', 'k')];
  const before = await state();
  await replica.clock.advance(60_000);
  await replica.call(
    'CONFIG',
    'SET',
    'ts-compaction-policy',
    '',
    'ts-retention-policy',
    5,
    'bf.bloom-capacity',
    900,
    'cf-initial-size',
    900,
  );
  await replica.call('DEBUG', 'LOADAOF');
  expect(await state()).toEqual(before);
});

test("an increment counts although the primary's clock is ahead", async () => {
  const replica = await start({});
  const ahead = Date.now() + 3_600_000;
  (await followRedis(replica)).write(encode(['SELECT 0', `TS.ADD k ${ahead} 1`, 'TS.INCRBY k 1']));
  await expect.poll(() => replica.call('TS.GET', 'k')).toEqual([ahead, '2']);
});

test('increments without a time in an older AOF do not displace later samples', async () => {
  const dir = temporaryDirectory();
  writeFileSync(
    join(dir, 'appendonly.aof'),
    encode(['TS.ADD k 5 1', 'TS.INCRBY k 1', 'TS.INCRBY k 1 TIMESTAMP 9']),
  );
  expect(`${await (await start({ dir })).call('TS.RANGE', 'k', '-', '+')}`).toBe('5,2,9,3');
});
