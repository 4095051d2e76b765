/** An operator's actions lose no job of the workers that wait in BRPOP. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { type GroupNode, primaryAmong, startGroup, startWith } from '../../support/group.js';
import { JOBS_KEY, PopWorkers } from '../../support/pop-workers.js';

/** Each returns the nodes among which the primary is afterwards. */
const ACTIONS: Record<
  string,
  (primary: GroupNode, replica: GroupNode, other: GroupNode) => Promise<GroupNode[]>
> = {
  "a replica's stop": async (primary, replica) => {
    await replica.kill('SIGTERM');
    return [primary];
  },
  "the primary's stop": async (primary, ...others) => {
    await primary.kill('SIGTERM');
    return others;
  },
  'a switchover': async (primary, replica) => {
    expect(await primary.send('FAILOVER', 'TO', replica.host, replica.port)).toBe('OK');
    return [replica];
  },
  'GROUP LEAVE': async (primary, replica) => {
    expect(await replica.send('GROUP', 'LEAVE')).toBe('OK');
    return [primary];
  },
  'GROUP FORGET': async (primary, replica) => {
    expect(await primary.send('GROUP', 'FORGET', replica.address)).toBe('OK');
    await expect.poll(async () => (await replica.info()).group_port_relayed_clients).toBe('0');
    return [primary];
  },
};

test.each(Object.entries(ACTIONS))('%s loses no job', async (_, act) => {
  const { nodes, ports } = await startWith('--failover-port');
  const workers = new PopWorkers();
  onTestFinished(() => workers.stop());
  const addresses = nodes.map((node) => ({ port: ports.get(node)! }));
  const takeMore = () => {
    const before = workers.taken.size;
    return expect.poll(() => workers.taken.size).toBeGreaterThan(before + 500);
  };
  workers.produce(addresses);
  for (const address of addresses) workers.work(address, 5);
  await takeMore();
  const primary = await primaryAmong(await act(...nodes));
  await takeMore();
  await workers.stop();
  const left = (await primary.send('LRANGE', JOBS_KEY, 0, -1)) as string[];
  expect(workers.check(left)).toEqual({ lost: [], repeated: [] });
});

test('a node that stops right after GROUP LEAVE first delivers the job of a slow worker', async () => {
  const { nodes, ports } = await startWith('--failover-port');
  const [primary, replica] = nodes;
  // More than the sockets hold.
  const job = 'x'.repeat(16 << 20);
  await primary.send('LPUSH', 'q', job);
  const worker = connect(ports.get(replica)!, replica.host);
  onTestFinished(() => void worker.destroy());
  worker.write('BRPOP q 0\r\n');
  await once(worker, 'readable');
  expect(await replica.send('GROUP', 'LEAVE')).toBe('OK');
  const stopped = replica.kill('SIGTERM');
  await expect.poll(() => replica.log).toContain('User requested shutdown');
  expect((await buffer(worker)).length).toBe(`*2\r\n$1\r\nq\r\n$${job.length}\r\n${job}\r\n`.length);
  await stopped;
});

const LARGE_JOB = 'x'.repeat(16 << 20);

/** A worker that has begun to receive a large job, and has stopped reading. `rest` is pipelined behind its pop. */
async function stalledWorker(primary: GroupNode, port: number, rest: string) {
  const worker = connect({ port, host: primary.host, allowHalfOpen: true });
  onTestFinished(() => void worker.destroy());
  await primary.send('LPUSH', 'q', LARGE_JOB);
  worker.write(`BRPOP q 0\r\n${rest}`);
  await once(worker, 'readable');
  return worker;
}

/** The worker's further requests must neither run nor reset the connection. */
async function expectOnlyLargeJob(worker: Socket) {
  let bytes = 0;
  worker.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    // The server closes once this host has the whole job, which is before the worker has read it.
    if (bytes < LARGE_JOB.length / 2) worker.write('PING\r\n');
  });
  await once(worker, 'end');
  expect(bytes).toBe(`*2\r\n$1\r\nq\r\n$${LARGE_JOB.length}\r\n${LARGE_JOB}\r\n`.length);
}

test.each([
  ['a switchover', '1'],
  ["the primary's stop", '1'],
  ['a switchover', '3'],
])('%s with %s I/O threads delivers large jobs on every path', async (action, threads) => {
  const { nodes, ports } = await startWith('--failover-port', () => ['--io-threads', threads]);
  const [primary, replica, other] = nodes;
  const workers: Socket[] = [];
  for (const port of [primary.port, ports.get(primary)!, ports.get(other)!])
    for (const rest of ['', 'BRPOP empty 0\r\n']) workers.push(await stalledWorker(primary, port, rest));
  const done = ACTIONS[action]!(...nodes);
  const successor = await primaryAmong([replica, other]);
  expect(await successor.send('LLEN', 'q')).toBe(0);
  expect(await (await other.connect({ port: ports.get(other)! })).send('LLEN', 'q')).toBe(0);
  await Promise.all(workers.map(expectOnlyLargeJob));
  await done;
});

test('a primary without a successor delivers a large job before it stops', async () => {
  const [primary] = (await startGroup(1)) as [GroupNode];
  const worker = await stalledWorker(primary, primary.port, '');
  const stopped = primary.kill('SIGTERM');
  await expect.poll(() => primary.log).toContain('User requested shutdown');
  await expectOnlyLargeJob(worker);
  await stopped;
});

test('a worker that never reads holds up a stop only for shutdown-timeout', async () => {
  const [primary] = (await startGroup(1, '--shutdown-timeout', '1')) as [GroupNode];
  await stalledWorker(primary, primary.port, '');
  await primary.kill('SIGTERM');
  expect(primary.log).toContain('ready to exit');
});

test('a deposed primary delivers a committed job, and not the uncommitted reply behind it', async () => {
  const [primary, ...others] = (await startGroup(3, '--cluster-node-timeout', '2000')) as [
    GroupNode,
    ...GroupNode[],
  ];
  const worker = await stalledWorker(primary, primary.port, '');
  for (const node of others) node.signal('SIGSTOP');
  worker.write('INCR uncommitted\r\n');
  await expect.poll(async () => (await primary.info()).durable_closed_clients).toBe('1');
  await expectOnlyLargeJob(worker);
});
