/** Limits on output apply while it is written, on each path that writes output. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { encodeCommand, type RespArgument, type RespClient } from '../../support/resp-client.js';

type Command = RespArgument[];

const MB = 2 ** 20;
const PAGE = 'x'.repeat(8000);
/** This many pages are 80 MB. */
const PAGES = 10_000;
const times = <T>(count: number, item: T) => Array<T>(count).fill(item);

async function start(...options: string[]) {
  const server = await startKvasir(['--enable-debug-command', 'yes', ...options]);
  onTestFinished(() => server.kill());
  const [admin, client] = [await server.connect(), await server.connect()];
  await admin.send('SET', 'page', PAGE);
  return { server, admin, client };
}

const write = (client: RespClient, ...commands: Command[]) =>
  client.write(Buffer.concat(commands.map(encodeCommand)));

/** The log line of a closed client shows the output that it had. */
const loggedOutput = (log: string) => Number(/ omem=(\d+)/.exec(log)?.[1]);

describe.each([
  ['client-output-buffer-limit', 'normal 1mb 0 0 pubsub 1mb 0 0 replica 1mb 0 0', /overcoming of output/, 2],
  ['maxmemory-clients', '1mb', /Evicting client/, 10],
])('%s', (parameter, limit, line, megabytes) => {
  async function startLimited(...options: string[]) {
    const started = await start(`--${parameter}`, limit, ...options);
    await started.admin.send('CLIENT', 'NO-EVICT', 'ON');
    const expectCutOff = async () => {
      await started.client.closed();
      await started.server.logged(line);
      expect(loggedOutput(started.server.log)).toBeLessThan(megabytes * MB);
    };
    return { ...started, expectCutOff };
  }

  test.each([
    ['copied', '0'],
    ['referenced', '1'],
  ])('ends a reply of %s values, of which nothing is sent', async (_how, referenceFrom) => {
    const { client, admin, expectCutOff } = await startLimited(
      ...['--min-string-size-avoid-copy-reply', referenceFrom],
    );
    await admin.send('SET', 'large', PAGE.repeat(8));
    write(client, ['MGET', ...times(2000, 'large')], ['SET', 'later', 1]);
    await expectCutOff();
    expect(client.socket.bytesRead).toBe(0);
    expect(await admin.send('EXISTS', 'later')).toBe(0);
  });

  test('lets a transaction run to its end', async () => {
    const { client, admin, expectCutOff } = await startLimited();
    write(client, ['MULTI'], ...times(100, ['MGET', ...times(100, 'page')]), ['SET', 'last', 1], ['EXEC']);
    await expectCutOff();
    expect(await admin.send('GET', 'last')).toBe('1');
  });

  test('ends the reply of a long command that is completed at once', async () => {
    const { server, client, admin, expectCutOff } = await startLimited('--command-slice-threshold', '1');
    await admin.send('EVAL', "for i = 1, 4000 do redis.call('RPUSH', 'list', ARGV[1]) end", 0, PAGE);
    const writer = await server.connect();
    write(client, ['BLPOP', 'gate', 0], ['LRANGE', 'list', 0, -1]);
    await expect.poll(() => infoField(admin, 'blocked_clients')).toBe('1');
    // The script does not declare the list, so it is not postponed.
    write(writer, ['BLPOP', 'gate', 0], ['EVAL', "redis.call('DEL', 'list')", 1, 'other']);
    await expect.poll(() => infoField(admin, 'blocked_clients')).toBe('2');
    await admin.send('RPUSH', 'gate', 1, 2);
    await expectCutOff();
  });

  const PUBLISH = `for i = 1, ${PAGES} do redis.call('PUBLISH', 'news', ARGV[1]) end`;

  test.each([[['SUBSCRIBE', 'news']], [['PSUBSCRIBE', '*']], [['MONITOR']]])(
    "ends the output of %j during another client's script",
    async (command) => {
      const { client, admin, expectCutOff } = await startLimited();
      await client.send(...command);
      await admin.send('EVAL', PUBLISH, 0, PAGE);
      await expectCutOff();
    },
  );

  test("ends the messages of a subscriber's own script", async () => {
    const { client, expectCutOff } = await startLimited();
    await client.send('HELLO', 3);
    write(client, ['SUBSCRIBE', 'news'], ['EVAL', PUBLISH, 0, PAGE]);
    await expectCutOff();
  });
});

test('a reply just below the limit is sent whole', async () => {
  const { client } = await start('--client-output-buffer-limit', 'normal 1mb 0 0');
  for (let i = 0; i < 3; i++)
    expect(await client.send('MGET', ...times(125, 'page'))).toEqual(times(125, PAGE));
});

test('a reply that nobody gets is not generated', async () => {
  const { client } = await start();
  await client.pipeline([
    ['SADD', 'set', 1],
    ['HSET', 'hash', 1, 1],
    ['ZADD', 'zset', 1, 1],
  ]);
  const endless = [
    ['SRANDMEMBER', 'set'],
    ['HRANDFIELD', 'hash'],
    ['ZRANDMEMBER', 'zset'],
  ].map((command) => [...command, -(10 ** 15)]);
  write(client, ['CLIENT', 'REPLY', 'OFF'], ...endless);
  expect(await client.send('CLIENT', 'REPLY', 'ON')).toBe('OK');
});

test("script-memory-limit ends the reply of a script's command", async () => {
  const { client } = await start('--script-memory-limit', '16mb');
  await client.send('SADD', 'set', PAGE);
  const script =
    "return {redis.pcall('SRANDMEMBER', 'set', '-1000000000000').err, redis.call('SCARD', 'set')}";
  expect(await client.send('EVAL', script, 0)).toEqual([
    'ERR not enough memory for the reply in a script',
    1,
  ]);
});

test('SORT stores no list that is larger than maxmemory', async () => {
  const { client } = await start('--maxmemory', '16mb');
  await client.pipeline([
    ['RPUSH', 'list', PAGE],
    ['SET', 'result', 'kept'],
  ]);
  const sort = (count: number) =>
    client.send('SORT', 'list', 'ALPHA', ...times(count, ['GET', '#']).flat(), 'STORE', 'result');
  expect(await sort(PAGES)).toMatchObject({ message: expect.stringMatching(/^OOM /) });
  expect(await client.send('GET', 'result')).toBe('kept');
  expect(await sort(100)).toBe(100);
});

test("the reply of a script's last command is freed when the script ends", async () => {
  const { client } = await start();
  await client.send('RPUSH', 'list', ...times(2000, PAGE));
  const used = async () => Number(await infoField(client, 'used_memory', 'memory'));
  await client.send('EVAL', 'return 1', 0);
  const before = await used();
  expect(await client.send('EVAL', "return #redis.call('LRANGE', 'list', 0, -1)", 0)).toBe(2000);
  await expect.poll(used).toBeLessThan(before + 8 * MB);
});

test('a reply that CLIENT REPLY OFF discards is not charged', async () => {
  const { client } = await start('--client-output-buffer-limit', 'normal 64kb 0 0');
  write(client, ['CLIENT', 'REPLY', 'OFF'], ['COMMAND', 'DOCS'], ['SET', 'later', 1]);
  expect(await client.send('CLIENT', 'REPLY', 'ON')).toBe('OK');
  expect(await client.send('GET', 'later')).toBe('1');
});
