/** The memory that a request needs while it runs counts against the ceiling of the process, not against maxmemory. */
import { expect, onTestFinished, test } from 'vitest';
import { cgroupOf } from '../../support/cgroup.js';
import { CAN_COMPRESS } from '../../support/compression.js';
import { startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';

const MB = 2 ** 20;
const OOM = { message: expect.stringMatching(/^OOM /) };
const FILL = ['EVAL', "for i = 1, 200000 do server.call('RPUSH', 'list', ARGV[1]) end", 0, 'x'.repeat(200)];

async function start(options: string[], env = {}) {
  const server = await startKvasir(options, { env });
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test('a long read does not count against maxmemory while it runs', async () => {
  const { server, client } = await start(['--command-slice-threshold', '40']);
  await client.send(...FILL);
  const reader = await server.connect();
  let [isRunning, exempt] = [true, 0];
  const read = reader.send('LRANGE', 'list', 0, -1).finally(() => {
    isRunning = false;
  });
  while (isRunning) exempt = Math.max(exempt, Number(await infoField(client, 'mem_not_counted_for_evict')));
  expect(await read).toHaveLength(200_000);
  expect(exempt).toBeGreaterThan(5 * MB);
});

test('a long read fails at the ceiling, and its connection goes on', async () => {
  // Without maxmemory, so small a container would refuse the list.
  const { client } = await start(['--maxmemory', '1gb'], cgroupOf(64 * MB));
  for (let i = 0; i < 200; i++) await client.send('RPUSH', 'list', ...Array(1000).fill('x'.repeat(200)));
  await client.send('CONFIG', 'SET', 'maxmemory', 0);
  expect(
    await client.pipeline([
      ['LRANGE', 'list', 0, -1],
      ['LLEN', 'list'],
    ]),
  ).toMatchObject([OOM, 200_000]);
});

test.each(['100mb', '0'])(
  'the unlogged writes of a script count, although its data does not grow (maxmemory %s)',
  async (maxmemory) => {
    const { client } = await start(['--appendonly', 'yes', '--maxmemory', maxmemory], cgroupOf(200 * MB));
    const script = "for i = 1, 20000 do server.call('SET', 'key', ARGV[1]) end";
    expect(await client.send('EVAL', script, 0, 'x'.repeat(10_000))).toMatchObject(OOM);
  },
);

test('those of a transaction only replace its queue, so it runs whole', async () => {
  const { client } = await start(['--appendonly', 'yes', '--maxmemory', '80mb'], cgroupOf(100 * MB));
  const writes = Array.from({ length: 2500 }, () => ['SET', 'key', 'x'.repeat(10_000)]);
  expect((await client.pipeline([['MULTI'], ...writes, ['EXEC']])).at(-1)).toEqual(writes.map(() => 'OK'));
});

test.skipIf(!CAN_COMPRESS)('SORT fails if the plain copies of its weights do not fit', async () => {
  const { client } = await start(['--value-compression', 'yes'], cgroupOf(128 * MB));
  const fill = "for i = 1, 3000 do server.call('SET', 'w' .. i, ARGV[1]) server.call('RPUSH', 'ids', i) end";
  await client.send('EVAL', fill, 0, 'x'.repeat(60_000));
  expect(await client.send('SORT', 'ids', 'BY', 'w*', 'ALPHA', 'LIMIT', 0, 1)).toMatchObject(OOM);
  await client.send('SETRANGE', 'large', 60 * MB, 'x');
  expect(await client.send('SORT', 'ids', 'LIMIT', 0, 1, 'GET', 'w*')).toHaveLength(1);
});

test('long reads whose clients have given up do not hold their replies all at once', async () => {
  const { server, client } = await start([
    '--enable-debug-command',
    'yes',
    '--command-slice-threshold',
    '40',
  ]);
  for (let i = 0; i < 40; i++) await client.send('RPUSH', 'list', ...Array(1000).fill('x'.repeat(200)));
  const readers = await Promise.all(Array.from({ length: 12 }, () => server.connect()));
  for (const reader of readers) reader.write('LRANGE list 0 -1\r\n');
  await expect
    .poll(async () => Number(await infoField(client, 'blocked_clients')), { interval: 1 })
    .toBeGreaterThan(5);
  // They have all waited too long when this ends.
  const slept = client.send('DEBUG', 'SLEEP', 0.2);
  for (const reader of readers) reader.socket.destroy();
  await slept;
  await expect.poll(() => infoField(client, 'connected_clients')).toBe('1');
  expect(Number(await infoField(client, 'used_memory_peak'))).toBeLessThan(50 * MB);
});
