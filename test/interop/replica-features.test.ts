/**
 * Valkey and Redis acknowledge a write that they have refused. These replicas are the real servers, without
 * modules, so their own statistics tell whether they did.
 */
import { describe, expect, onTestFinished, test } from 'vitest';
import { CommandTable, replicaNeedsOf } from '../../src/commands/registry.js';
import { startKvasir } from '../support/kvasir.js';
import { freePort } from '../support/kvasir-process.js';
import { forwarded, run, type ServerKind, startServer } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField, linked } from '../support/replication.js';
import type { RespArgument } from '../support/resp-client.js';
import { findValkeyServer } from '../support/valkey.js';

type Write = (string | RespArgument[])[];
const LIBRARY = "#!js name=lib\nserver.registerFunction('f', () => 1);";
const PATH_HASH = 'PHSET p a FIELDS 1 f v';
const VECTOR = 'VADD v VALUES 2 1 0 a';

async function replicaOf(port: number, kind: ServerKind) {
  const replica = await startServer(kind, '--replicaof', `127.0.0.1 ${port}`);
  await linked(replica.client);
  return replica;
}

describe.skipIf(findRedisServer() === undefined || findValkeyServer() === undefined)('a replica', () => {
  test.each(['Valkey', 'Redis'] as const)(
    'that runs %s counts exactly while it refuses nothing',
    async (kind) => {
      const [primary, replica, other] = await Promise.all([
        startServer('Kvasir'),
        startServer(kind),
        startServer('Kvasir'),
      ]);
      const restore = async (write: string, key: string): Promise<Write> => {
        const [, payload] = await run(other.client, write, `DUMP ${key}`);
        return [['RESTORE', key, 0, payload as string]];
      };
      const [, libraries] = await run(other.client, ['FUNCTION', 'LOAD', LIBRARY], 'FUNCTION DUMP');
      const writes: Write[] = [
        [PATH_HASH],
        ['MULTI', PATH_HASH, 'SET k lost', 'DEL p', 'EXEC'],
        [['EVAL', "return server.call('JSON.SET', 'j', '$', '1')", 0]],
        ['BF.ADD f a'],
        ['CF.RESERVE c 8'],
        ['TS.ADD series 1 1'],
        await restore('TOPK.RESERVE t 1', 't'),
        ['FT.CREATE i SCHEMA f TAG'],
        [VECTOR],
        ...(kind === 'Valkey'
          ? [['XADD s IDMP p i * f v'], ['XADD s 1 f v', 'XCFGSET s IDMP-MAXSIZE 1']]
          : []),
        [VECTOR, 'COPY v w'],
        [['FUNCTION', 'LOAD', LIBRARY]],
        ...['server', 'redis', 'local server = redis server'].map((table) => [
          [
            'FUNCTION',
            'LOAD',
            `#!lua name=lib\n${table}.register_function('f', function() return 'server' end)`,
          ],
        ]),
        [['FUNCTION', 'RESTORE', libraries as string]],
        ['HSET h f v', 'HEXPIRE h 1000 FIELDS 1 f', 'HSETEX h EX 1000 FIELDS 1 g v', 'HINCRBYFLOAT h n 1'],
        ['HSET h f v', `HPEXPIREAT h ${2 ** 50} FIELDS 1 f`],
        [`HSETEX h PXAT ${2 ** 50} FIELDS 1 f v`],
        ['SET s a', 'SET s b IFEQ a', 'DELIFEQ s b'],
        await restore('RPUSH l a', 'l'),
        await restore('HSETEX h EX 1000 FIELDS 1 f v', 'h'),
        await restore('JSON.SET j $ 1', 'j'),
        await restore(PATH_HASH, 'p'),
        await restore(VECTOR, 'v'),
      ];
      for (const write of writes) {
        await run(primary.client, 'FLUSHALL', 'FUNCTION FLUSH');
        await run(
          replica.client,
          'REPLICAOF NO ONE',
          'DEBUG CHANGE-REPL-ID',
          `REPLICAOF 127.0.0.1 ${primary.port}`,
        );
        await linked(replica.client);
        await run(replica.client, 'CONFIG RESETSTAT');
        expect((await run(primary.client, 'SET synced 1', 'WAIT 1 0'))[1]).toBe(1);
        await run(primary.client, ...write);
        await forwarded(primary.client, replica.client, 'marker');
        const refused = (await infoField(replica.client, 'total_error_replies', 'stats')) !== '0';
        const counted = await primary.client.send('WAIT', 1, refused ? 100 : 0);
        expect.soft(counted, String(write).slice(0, 50)).toBe(refused ? 0 : 1);
      }
    },
  );

  test('is sent no command that is newer than 7.0, unless that has a feature', async () => {
    const table = new CommandTable();
    const newer = table.all
      .filter(({ spec }) => spec.flags?.includes('write') && Number.parseFloat(spec.since ?? '0') > 7)
      .filter((command) => replicaNeedsOf(command).length === 0)
      .map(({ fullName }) => fullName);
    const writes = [
      'HGETDEL h FIELDS 1 a',
      'DELEX a',
      'DELIFEQ b 1',
      'INCREX n EX 1000',
      'LMOVEM l m LEFT LEFT COUNT 2 OBO',
      'BLMOVEM m l LEFT LEFT 0 COUNT 2 OBO',
      'XACKDEL x g IDS 1 1-1',
      'XDELEX x IDS 1 1-2',
    ];
    expect(writes.map((line) => line.split(' ')[0]!.toLowerCase()).sort()).toEqual(newer.sort());

    const { client, port } = await startServer('Kvasir');
    const replica = await replicaOf(port, 'Valkey');
    await run(client, 'HSET h a 1 b 2', 'MSET a 1 b 1', 'RPUSH l a b c', 'XADD x 1-1 f v', 'XADD x 1-2 f v');
    await run(client, 'XGROUP CREATE x g 0', 'XREADGROUP GROUP g c STREAMS x >', ...writes, 'WAIT 1 0');
    const [statistics] = await run(replica.client, 'INFO commandstats');
    expect(newer.filter((name) => String(statistics).includes(`cmdstat_${name}:`))).toEqual([]);
    expect(await replica.client.send('DEBUG', 'DIGEST')).toBe(await client.send('DEBUG', 'DIGEST'));
  });

  test('that lacks a write does not block CLUSTER SETSLOT', async () => {
    const start = async (kind: ServerKind) => {
      const bus = await freePort();
      return { bus, ...(await startServer(kind, '--cluster-enabled', 'yes', '--cluster-port', `${bus}`)) };
    };
    const [primary, valkey] = [await start('Kvasir'), await start('Valkey')];
    const [, id] = await run(primary.client, 'CLUSTER ADDSLOTSRANGE 0 16383', 'CLUSTER MYID');
    await run(valkey.client, `CLUSTER MEET 127.0.0.1 ${primary.port} ${primary.bus}`);
    await expect.poll(() => valkey.client.send('CLUSTER', 'REPLICATE', id as string)).toBe('OK');
    await linked(valkey.client);
    await expect.poll(() => primary.client.send('SET', 'k', 'v')).toBe('OK');
    expect(await run(primary.client, 'WAIT 1 0', 'JSON.SET j $ 1', 'WAIT 1 100')).toEqual([1, 'OK', 0]);
    expect(await primary.client.send('CLUSTER', 'SETSLOT', 1, 'STABLE', 'TIMEOUT', 10_000)).toBe('OK');
  });

  test('that lacks a write does not count after a partial sync or a promotion, and is not promoted', async () => {
    const primary = await startServer('Kvasir');
    const [valkey, next] = await Promise.all([
      replicaOf(primary.port, 'Valkey'),
      replicaOf(primary.port, 'Kvasir'),
    ]);
    await run(primary.client, VECTOR, 'DEL v', 'CLIENT KILL TYPE replica');
    await forwarded(primary.client, valkey.client, 'marker');
    await forwarded(primary.client, next.client, 'marker');
    expect(await run(primary.client, 'WAIT 1 0', 'WAIT 2 100')).toEqual([1, 1]);
    expect(await primary.client.send('FAILOVER', 'TO', '127.0.0.1', valkey.port)).toHaveProperty(
      'message',
      expect.stringContaining('would lose writes'),
    );
    await primary.server.logged(/needs 'vector-sets'/);

    await run(next.client, 'REPLICAOF NO ONE');
    await run(valkey.client, `REPLICAOF 127.0.0.1 ${next.port}`);
    await forwarded(next.client, valkey.client, 'marker');
    expect(await infoField(next.client, 'sync_partial_ok', 'stats')).toBe('1');
    expect(await next.client.send('WAIT', 1, 100)).toBe(0);
    expect(await run(next.client, 'CONFIG SET replica-features vector-sets', 'WAIT 1 0')).toEqual(['OK', 1]);
  });

  test.each(['JSON.SET j $ 1', 'BF.ADD f a', VECTOR])(
    'that has refused %s does not count after a restart of the primary',
    async (write) => {
      const primary = await startKvasir(['--repl-diskless-sync-delay', '0', '--save', '3600 1']);
      onTestFinished(() => primary.kill());
      const valkey = await replicaOf(primary.port, 'Valkey');
      const before = await primary.connect();
      await run(before, write);
      await forwarded(before, valkey.client, 'marker');
      await primary.restart();
      const client = await primary.connect();
      await forwarded(client, valkey.client, 'marker');
      expect(await infoField(client, 'sync_partial_ok', 'stats')).toBe('1');
      expect(await client.send('WAIT', 1, 300)).toBe(0);
      expect(await client.send('FAILOVER')).toHaveProperty(
        'message',
        expect.stringContaining('would lose writes'),
      );
    },
  );

  test.each([
    ['before', ['BF.ADD f a', 'DEL f']],
    ['before', ['JSON.SET k $ {"a":"text"}', 'JSON.CLEAR k $.a', 'JSON.MERGE k $.a null']],
    ['after', ['JSON.SET k $ [1,2]', 'JSON.DEL k $[?(abs(@)==2)]']],
  ])('of the other dialect does not count for a write %s a promotion: %s', async (when, writes) => {
    const options = ['--module-dialect', 'redis', '--replica-features', 'json', 'bloom'];
    const primary = await startServer('Kvasir', ...options);
    const next = await startServer('Kvasir', '--replicaof', `127.0.0.1 ${primary.port}`, ...options);
    await linked(next.client);
    const valkey = await replicaOf(primary.port, 'Valkey');
    if (when === 'before') await run(primary.client, ...writes);
    await forwarded(primary.client, valkey.client, 'marker');
    await run(primary.client, 'CONFIG SET repl-ping-replica-period 3600');
    await forwarded(primary.client, next.client, 'marker');
    await run(next.client, 'REPLICAOF NO ONE', ...(when === 'after' ? writes : []));
    await run(valkey.client, `REPLICAOF 127.0.0.1 ${next.port}`);
    await forwarded(next.client, valkey.client, 'marker');
    expect(await infoField(next.client, 'sync_partial_ok', 'stats')).toBe('1');
    expect(await next.client.send('WAIT', 1, 300)).toBe(0);
  });
});
