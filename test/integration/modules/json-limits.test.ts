/** JSON and Bloom commands keep to the limits on memory and work, and to a user's permissions. */
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { run, startServer } from '../../support/moving.js';
import { infoField } from '../../support/replication.js';
import { type RespArgument, type RespClient, RespError } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';

const MB = 1 << 20;
const list = (count: number, item: string) => `[${Array(count).fill(item)}]`;
/** Takes about 28 times its text with 129 elements, and less than its text with 128. */
const nested = (elements: number) => `${'{"":'.repeat(100)}${list(elements, '0')}${'}'.repeat(100)}`;
const usedMemory = async (client: RespClient) => Number(await infoField(client, 'used_memory', 'memory'));
const peakRss = (pid: number) =>
  Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) * 1024;

async function outcome(client: RespClient, ...args: RespArgument[]): Promise<string> {
  const reply = await client.send(...args);
  return reply instanceof RespError ? reply.message : 'no error';
}

describe.each(['valkey', 'redis'])('in the dialect %s', (dialect) => {
  const start = (...options: string[]) => startServer('Kvasir', '--module-dialect', dialect, ...options);

  test.each([
    ['json.max-document-size 100kb', /^LIMIT Document size/],
    ['maxmemory 8mb', /^OOM/],
  ])('a value is not built beyond %s', async (setting, error) => {
    const { client, server } = await start();
    await run(client, 'JSON.SET k $ {"a":[]}', `CONFIG SET ${setting}`);
    const value = list(4000, nested(129));
    const before = peakRss(server.pid);
    for (const command of [
      'SET k $',
      'SET k $.b',
      'MSET k $',
      'MERGE k $',
      'ARRAPPEND k $.a',
      'ARRINDEX k $.a',
    ])
      expect(await outcome(client, ...`JSON.${command}`.split(' '), value), command).toMatch(error);
    expect(await client.send('JSON.GET', 'k')).toBe('{"a":[]}');
    // The sanitizer keeps freed memory. The whole value takes more than 60 MB.
    if (!SANITIZED) expect(peakRss(server.pid) - before).toBeLessThan(40 * MB);
  });

  test.each(['noeviction', 'allkeys-lru'])('many matches cannot pass maxmemory with %s', async (policy) => {
    const { client } = await start('--maxmemory-policy', policy);
    const document = `{"rows":${list(2000, '{"s":"","a":[]}')},"deep":${list(600, nested(128))}}`;
    await run(client, ['JSON.SET', 'k', '$', document]);
    await run(client, ['CONFIG', 'SET', 'maxmemory', (await usedMemory(client)) + 6 * MB]);
    const text = `"${'x'.repeat(20_000)}"`;
    for (const args of [
      ['JSON.SET', 'k', '$.rows[*].s', text],
      ['JSON.MERGE', 'k', '$.rows[*]', `{"t":${text}}`],
      ['JSON.STRAPPEND', 'k', '$.rows[*].s', text],
      ['JSON.ARRAPPEND', 'k', '$.rows[*].a', text],
      ['JSON.ARRINSERT', 'k', '$.rows[*].a', 0, text],
      [
        'JSON.MSET',
        ...Array.from({ length: 20 }, (_, i) => ['k', `$.rows[${i * 100}:${i * 100 + 100}].s`, text]).flat(),
      ],
      // One more element makes every container around it big.
      ['JSON.ARRAPPEND', 'k', `$.deep[*]${'[""]'.repeat(100)}`, 0],
      ['JSON.MERGE', 'k', '$.deep[*]', nested(129)],
    ]) {
      expect(await outcome(client, ...args), `${args[0]} ${args[2]}`).toMatch(/^OOM/);
      expect((await client.send('JSON.GET', 'k')) === document).toBe(true);
    }
    await run(client, 'JSON.SET k $.rows[*].s "fits"', 'JSON.ARRAPPEND k $.rows[*].a 1');
  });

  test('RESTORE and a Bloom filter cannot pass maxmemory', async () => {
    const { client } = await start();
    const [, payload] = await run(
      client,
      ['JSON.SET', 'k', '$', list(1500, nested(129))],
      'DUMP k',
      'FLUSHALL SYNC',
    );
    const maxmemory = (await usedMemory(client)) + 4 * MB;
    await run(client, ['CONFIG', 'SET', 'maxmemory', maxmemory]);
    expect(await outcome(client, 'RESTORE', 'k', 0, payload as string)).toMatch(/^OOM/);
    expect(await outcome(client, 'BF.RESERVE', 'f', 0.01, 50_000_000)).toMatch(/^OOM/);
    await run(client, 'BF.RESERVE f 1e-9 1000 EXPANSION 10000');
    const added = (await client.send(
      'BF.MADD',
      'f',
      ...Array.from({ length: 1010 }, (_, i) => i),
    )) as unknown[];
    expect(added.at(-1)).toHaveProperty('message', expect.stringMatching(/^OOM/));
    expect(await usedMemory(client)).toBeLessThan(maxmemory + 3 * MB);
  });

  test('a script that has written can store a document over maxmemory', async () => {
    const { client } = await start();
    const document = JSON.stringify(Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`u${i}`, i])));
    await run(client, 'JSON.SET k $ 1', ['SET', 'large', 'x'.repeat(8 * MB)]);
    await run(client, ['CONFIG', 'SET', 'maxmemory', (await usedMemory(client)) - 4 * MB]);
    const replace = "server.call('DEL', 'k') return server.call('JSON.SET', 'k', '$', ARGV[1])";
    expect(await client.send('EVAL', replace, 0, document)).toBe('OK');
    expect(await client.send('JSON.GET', 'k')).toBe(document);
  });

  test('a transaction near maxmemory can replace an ordinary document', async () => {
    const { client } = await start();
    const document = JSON.stringify(
      Object.fromEntries(Array.from({ length: 100_000 }, (_, i) => [`u${i}`, i % 10])),
    );
    await run(client, 'JSON.SET k $ 1');
    await run(client, ['CONFIG', 'SET', 'maxmemory', (await usedMemory(client)) + 3 * MB]);
    expect(await outcome(client, 'JSON.SET', 'k', '$', document)).toMatch(/^OOM/);
    const replies = await run(client, 'MULTI', 'DEL k', ['JSON.SET', 'k', '$', document], 'EXEC');
    expect(replies.at(-1)).toEqual([1, 'OK']);
  });

  test('a request that may run over maxmemory has the usual margin', async () => {
    const { client } = await start();
    const document = JSON.stringify(Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`u${i}`, i])));
    await run(client, ['JSON.SET', 'k', '$', `[${document}]`], ['SET', 'large', 'x'.repeat(8 * MB)]);
    await run(client, ['CONFIG', 'SET', 'maxmemory', (await usedMemory(client)) - 4 * MB]);
    expect(await client.send('JSON.ARRINDEX', 'k', '$', document)).toEqual([0]);
    const script = '#!lua flags=allow-oom\nreturn server.call(unpack(ARGV))';
    expect(await client.send('EVAL', script, 0, 'JSON.SET', 'j', '$', document)).toBe('OK');
    expect(await client.send('EVAL', script, 0, 'BF.RESERVE', 'f', 0.01, 10_000)).toBe('OK');
    expect(await outcome(client, 'EVAL', script, 0, 'BF.RESERVE', 'g', 0.01, 50_000_000)).toMatch(/^OOM/);
    const replace = "server.call('DEL', 'f') return server.call('BF.RESERVE', 'f', 0.01, 10000)";
    expect(await client.send('EVAL', replace, 0)).toBe('OK');
  });

  test('the keys of JSON.MGET share one limit on work', async () => {
    const { client } = await start();
    await run(client, ['JSON.SET', 'large', '$', list(5000, '{"a":1}')], 'JSON.SET small $ {"a":1}');
    for (const [key, path] of [
      ['small', `$${list(10_000, '"b"')}`],
      ['large', '$[?(@.a==2)]'],
    ]) {
      const replies = (await client.send('JSON.MGET', ...Array(1000).fill(key), path!)) as unknown[];
      expect(replies[0]).toBe('[]');
      expect(replies.at(-1)).toHaveProperty('message', expect.stringMatching(/^LIMIT .* work/));
    }
    expect(await client.send('JSON.MGET', ...Array(1000).fill('large'), '[-1].a')).toEqual(
      Array(1000).fill('1'),
    );
  });

  test('a user who may only write cannot test values', async () => {
    const { client, server } = await start();
    const document = '{"cards":[{"pin":4711,"s":"","a":[1]}]}';
    await run(client, `JSON.SET k $ ${document}`, 'ACL SETUSER writer on nopass +@all %W~k');
    const writer = await server.connect();
    await run(writer, 'AUTH writer any');
    const card = '$.cards[?(@.pin>5000)]';
    const commands = [
      ...['SET', 'MSET', 'MERGE'].map((name) => `${name} k ${card}.s 1`),
      ...['DEL', 'FORGET', 'CLEAR', 'TOGGLE', 'ARRPOP', 'GET', 'TYPE', 'MGET'].map(
        (name) => `${name} k ${card}`,
      ),
      ...['NUMINCRBY', 'NUMMULTBY', 'NUMPOWBY', 'ARRAPPEND', 'ARRINDEX'].map(
        (name) => `${name} k ${card}.a 1`,
      ),
      ...['ARRINSERT', 'ARRTRIM'].map((name) => `${name} k ${card}.a 0 0`),
      ...['MEMORY', 'FIELDS', 'DEPTH'].map((name) => `DEBUG ${name} k ${card}`),
      `STRAPPEND k ${card}.s "x"`,
    ];
    for (const command of commands) {
      const args = `JSON.${command}`.split(' ');
      expect(await outcome(writer, ...args), command).toMatch(/^NOPERM/);
      expect(await outcome(writer, 'EVAL', 'return server.call(unpack(ARGV))', 0, ...args), command).toMatch(
        /ACL|NOPERM/,
      );
    }
    expect(await client.send('JSON.GET', 'k')).toBe(document);
    await run(writer, 'JSON.SET k $.cards[*].s 1');
    await run(client, 'ACL SETUSER writer %R~k');
    expect(await writer.send('JSON.DEL', 'k', '$.cards[?(@.pin>4000)]')).toBe(1);
  });
});

test('in import mode, only a user who may change the limits is exempt from them', async () => {
  const limits = ['--bf.bloom-memory-usage-limit', '1mb', '--json.max-document-size', '5'];
  const { client } = await startServer('Kvasir', '--import-mode', 'yes', ...limits);
  await run(
    client,
    'ACL SETUSER app on nopass ~* +@all -@admin',
    'ACL SETUSER importer on nopass ~* +@all -@admin +config|set',
    'CLIENT IMPORT-SOURCE ON',
  );
  const outcomes = async (user: string) => {
    await run(client, `AUTH ${user} any`);
    return [
      await outcome(client, 'JSON.SET', 'k', '$', '"too long"'),
      await outcome(client, 'EVAL', `return server.call('JSON.SET', 'k', '$', '"too long"')`, 0),
      await outcome(client, 'BF.RESERVE', 'f', 0.01, 2_000_000),
    ];
  };
  expect(await outcomes('app')).toEqual(Array(3).fill(expect.stringContaining('limit')));
  expect(await outcomes('importer')).toEqual(Array(3).fill('no error'));
});

test.each([
  [
    'a large member after small ones',
    JSON.stringify({ ...Array(200).fill(1), last: Array(400).fill('x'.repeat(5000)) }),
  ],
  ['a large element before small ones', `["${'x'.repeat(MB)}",${Array(50_000).fill(1)}]`],
  ['deep containers', list(100, nested(129))],
])('MEMORY USAGE is within a fifth for %s', async (_, text) => {
  const { client } = await startServer('Kvasir');
  const [, usage] = await run(client, ['JSON.SET', 'k', '$', text], 'MEMORY USAGE k');
  const before = await usedMemory(client);
  await run(client, 'FLUSHALL SYNC');
  expect(Math.abs(Number(usage) / (before - (await usedMemory(client))) - 1)).toBeLessThan(0.2);
});
