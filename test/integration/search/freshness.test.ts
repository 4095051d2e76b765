/** A query sees every earlier write, and nothing that has expired or that its user may not read. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { infoField } from '../../support/replication.js';
import { failsWith, found, indexInfo, must, searchServer, words } from '../../support/search.js';

const CREATE = 'FT.CREATE i PREFIX 1 d: SCHEMA g TAG n NUMERIC t TEXT';

describe.each([
  ['whole', []],
  ['in slices', ['--command-slice-threshold', '1']],
])('with long commands %s', (_name, options) => {
  const s = searchServer(options);

  test.each([
    ['HSET d:1 g blue', '@g:{red}', []],
    ['HSETNX d:1 t new', 'new', ['d:1']],
    ['HINCRBY d:1 n 4', '@n:[5 5]', ['d:1']],
    ['HINCRBYFLOAT d:1 n 0.5', '@n:[1.5 1.5]', ['d:1']],
    ['HDEL d:1 g', '-@g:{red}', ['d:1']],
    ['HGETDEL d:1 FIELDS 2 g n', '*', []],
    ['HPEXPIREAT d:1 1 FIELDS 1 g', '@g:{red}', []],
    ['HSET d:1 n invalid', '*', []],
    ['UNLINK d:1', '*', []],
    ['SET d:1 string', '*', []],
    ['PEXPIREAT d:1 1', '*', []],
    ['RENAME d:1 d:2', '@g:{red}', ['d:2']],
    ['RENAME d:1 outside', '*', []],
    ['RENAME big d:1', '@g:{big}', ['d:1']],
    ['COPY big d:2', '@g:{big}', ['d:2']],
    ['COPY big d:1 REPLACE', '@g:{red}', []],
    ['MOVE d:1 1', '*', []],
    ['SUNIONSTORE d:1 nothing', '*', []],
  ])('after %s', async (write, query, keys) => {
    const padding = Array.from({ length: 1200 }, (_, i) => i);
    const search = ['FT.SEARCH', 'i', query, 'NOCONTENT'];
    const prepare = ['FLUSHALL', CREATE, 'HSET d:1 g red n 1', ['HSET', 'big', 'g', 'big', ...padding]];
    const expected = [keys.length, ...keys];
    expect((await must(s.client, ...prepare, write, search)).at(-1)).toEqual(expected);
    expect((await must(s.client, ...prepare, 'MULTI', write, search, 'EXEC')).at(-1)).toEqual([
      expect.anything(),
      expected,
    ]);
    const script = 'redis.call(unpack(ARGV, 2)) return redis.call("FT.SEARCH", "i", ARGV[1], "NOCONTENT")';
    expect((await must(s.client, ...prepare, ['EVAL', script, 0, query, ...words(write)])).at(-1)).toEqual(
      expected,
    );
  });

  test('after changes inside a JSON document', async () => {
    await must(
      s.client,
      'FT.CREATE i ON JSON SCHEMA $.a AS a TAG $.n AS n NUMERIC',
      'JSON.SET j $ {"a":["x"],"n":1}',
    );
    await must(s.client, 'JSON.ARRAPPEND j $.a "y"', 'JSON.NUMINCRBY j $.n 2');
    expect(await found(s.client, '@a:{y} @n==3')).toEqual(['j']);
    await must(s.client, 'JSON.DEL j $.a[0]', 'JSON.MERGE j $ {"n":null}');
    expect(await found(s.client, '@a:{x} | @n==3')).toEqual([]);
  });

  test('keys and fields that have expired are gone before they are deleted', async () => {
    onTestFinished(async () => void (await must(s.client, 'DEBUG SET-ACTIVE-EXPIRE 1')));
    await must(
      s.client,
      'DEBUG SET-ACTIVE-EXPIRE 0',
      CREATE,
      ...[1, 2, 3, 4].map((i) => `HSET d:${i} g red n 1`),
    );
    await must(
      s.client,
      'MULTI',
      'PEXPIRE d:1 1',
      'HPEXPIRE d:2 1 FIELDS 1 g',
      'HPEXPIRE d:3 1 FIELDS 2 g n',
      'PEXPIRE d:4 1',
      'PERSIST d:4',
      'EXEC',
    );
    await expect.poll(() => found(s.client, '@g:{red}')).toEqual(['d:4']);
    expect(await s.client.send('FT.SEARCH', 'i', '*')).toEqual([
      2,
      'd:2',
      ['n', '1'],
      'd:4',
      ['g', 'red', 'n', '1'],
    ]);
    expect(await s.client.send('DBSIZE')).toBe(4);
  });
});

describe('an index', () => {
  const s = searchServer();

  test('belongs to the contents of its database', async () => {
    await must(s.client, CREATE, 'HSET d:0 g red', 'SELECT 1', 'HSET d:1 g red');
    expect(await s.client.send('FT._LIST')).toEqual([]);
    await must(s.client, CREATE, 'SWAPDB 0 1', 'HSET d:2 g red');
    expect(await found(s.client, '*')).toEqual(['d:0', 'd:2']);
    expect(await must(s.client, 'FLUSHDB', 'FT._LIST', 'SELECT 0')).toEqual(['OK', [], 'OK']);
    expect(await found(s.client, '*')).toEqual(['d:1']);
  });

  test('gets new fields and aliases', async () => {
    await must(s.client, CREATE, 'HSET d:1 x a', 'HSET d:2 g a', 'FT.ALTER i SCHEMA ADD x TAG INDEXMISSING');
    expect([await found(s.client, '@x:{a}'), await found(s.client, 'ismissing(@x)')]).toEqual([
      ['d:1'],
      ['d:2'],
    ]);
    await must(
      s.client,
      'FT.CREATE j SCHEMA y TAG',
      'FT.ALIASADD a j',
      'FT.ALIASUPDATE a i',
      'FT.DROPINDEX j',
    );
    expect((await indexInfo(s.client, 'a')).index_name).toBe('i');
    expect(await s.client.send('FT.ALIASADD', 'a', 'i')).toMatchObject(failsWith('Alias already exists'));
    await must(s.client, 'FT.ALIASDEL a');
    expect(await s.client.send('FT.INFO', 'a')).toMatchObject(failsWith('no such index'));
  });

  test('is refused to a user who may not read all its keys', async () => {
    await must(s.client, CREATE, 'HSET d:1 g red');
    const client = await s.server.connect();
    onTestFinished(() => client.close());
    const as = async (rules: string) => {
      await must(s.client, `ACL SETUSER u reset on nopass +@all ${rules}`);
      await must(client, 'AUTH u x');
    };
    const commands = [
      'FT.SEARCH i *',
      'FT.AGGREGATE i *',
      'FT.TAGVALS i g',
      'FT.INFO i',
      'FT.DROPINDEX i',
      'FT.CREATE j SCHEMA g TAG',
    ];
    for (const rules of ['~x:*', '~d:1*', '~d:', '%W~d:*', '~d:[*', '~d[:-]*', '~x:* (~d:* +get)']) {
      await as(rules);
      for (const command of commands)
        expect(await client.send(...words(command))).toMatchObject(failsWith('NOPERM'));
      expect(await client.send('EVAL', 'return redis.call("FT.SEARCH", "i", "*")', 0)).toMatchObject(
        failsWith('NOPERM'),
      );
    }
    for (const rules of ['~d*', '~?:*', '%R~d:*']) {
      await as(rules);
      expect(await found(client, '*')).toEqual(['d:1']);
    }
    expect(await client.send('FT.DROPINDEX', 'i', 'DD')).toMatchObject(failsWith('NOPERM'));
  });

  test('follows eviction and defragmentation, and gives its memory back', async () => {
    const write = (from: number) =>
      Array.from({ length: 2000 }, (_, i) => `HSET d:${from + i} g tag${from + i},all n ${i} t running${i}`);
    const used = async () => Number(await infoField(s.client, 'used_memory', 'memory'));
    await must(s.client, CREATE, ...write(0));
    onTestFinished(
      async () => void (await must(s.client, 'CONFIG SET maxmemory 0 maxmemory-policy noeviction')),
    );
    await must(
      s.client,
      `CONFIG SET maxmemory ${await used()} maxmemory-policy allkeys-random`,
      ...write(2000),
      'CONFIG SET maxmemory 0',
    );
    const keys = ((await s.client.send('KEYS', '*')) as string[]).sort();
    expect(keys.length).toBeLessThan(4000);
    await must(s.client, 'CONFIG SET debug-force-defrag yes activedefrag yes');
    await expect
      .poll(async () => Number(await infoField(s.client, 'total_active_defrag_time', 'stats')))
      .toBeGreaterThan(0);
    await must(s.client, 'CONFIG SET debug-force-defrag no activedefrag no');
    expect(await found(s.client, '@g:{all} @n>=0 running*')).toEqual(keys);
    await must(s.client, ['DEL', ...keys]);
    expect(await indexInfo(s.client)).toMatchObject({
      num_docs: 0,
      num_terms: 0,
      num_records: 0,
      inverted_sz_mb: '0',
    });
  });
});
