/** The memory that a request needs while it runs counts against the ceiling of the process, not against maxmemory. */
import { expect, onTestFinished, test } from 'vitest';
import { cgroupOf } from '../../support/cgroup.js';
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
  const { client } = await start([], cgroupOf(64 * MB));
  for (let i = 0; i < 200; i++) await client.send('RPUSH', 'list', ...Array(1000).fill('x'.repeat(200)));
  expect(
    await client.pipeline([
      ['LRANGE', 'list', 0, -1],
      ['LLEN', 'list'],
    ]),
  ).toMatchObject([OOM, 200_000]);
});

test('the unlogged writes of a script count, although its data does not grow', async () => {
  const { client } = await start(['--appendonly', 'yes', '--maxmemory', '100mb'], cgroupOf(200 * MB));
  const script = "for i = 1, 20000 do server.call('SET', 'key', ARGV[1]) end";
  expect(await client.send('EVAL', script, 0, 'x'.repeat(10_000))).toMatchObject(OOM);
});
