/** An operator's actions lose no job of the workers that wait in BRPOP on failover-port. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { type GroupNode, primaryAmong, startWith } from '../../support/group.js';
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
