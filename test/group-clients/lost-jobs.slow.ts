/** Shows on Valkey the losses that clients.slow.ts grants. In each, the worker drops a job that it has taken with BRPOP. */

import { expect, test } from 'vitest';
import { NAME } from '../support/group.js';
import { drop } from './firewall.js';
import { ask, atRest, startValkeyHosts } from './hosts.js';
import { startQueues } from './programs.js';

const LISTS = { sidekiq: 'queue:default', celery: 'celery' };

test("Sidekiq and Celery lose the job whose reply a crash cuts off, with Valkey's Sentinel too", async () => {
  const hosts = await startValkeyHosts();
  const primary = await atRest(hosts);
  const others = hosts.filter((host) => host !== primary);
  const queues = startQueues(hosts.map(({ sentinel }) => sentinel));
  const run = async (number: string) => {
    for (const { add, done } of queues) {
      await expect.poll(() => add(number)).toBeUndefined();
      await expect.poll(done).toContain(number);
    }
  };
  await run('1');

  // Short replies pass, and so does replication. A reply with a job does not.
  const { host, port } = primary.server;
  drop(`ip saddr ${host} tcp sport ${port} ip daddr 127.0.0.1 ip length > 150`);
  for (const { add } of queues) await add('2');
  await expect.poll(() => ask(primary.server, 'EXISTS', ...Object.values(LISTS))).toBe(0);
  await ask(primary.server, 'SET', 'taken', 1);
  for (const { server } of others) await expect.poll(() => ask(server, 'EXISTS', 'taken')).toBe(1);
  await primary.kill();

  const next = await atRest(others);
  await run('3');
  for (const { done } of queues) expect(done()).not.toContain('2');
  // Nor does the job wait for a retry.
  await expect.poll(() => ask(next.server, 'EXISTS', ...Object.values(LISTS), 'retry', 'unacked')).toBe(0);
});

// Celery records a job as unacknowledged with a second command, and drops the job if that fails.
test("Celery loses a job in a coordinated switchover, with Valkey's Sentinel too", async () => {
  const hosts = await startValkeyHosts();
  const primary = await atRest(hosts);
  const { add, done } = startQueues(hosts.map(({ sentinel }) => sentinel)).find(
    ({ name }) => name === 'celery',
  )!;
  await add('1');
  await expect.poll(done).toContain('1');

  // That command is the worker's only long one. It is kept on its way until the switchover.
  const { host, port } = primary.server;
  const [, producer] = / addr=\S+:(\d+) .* cmd=lpush /.exec(
    `${await ask(primary.server, 'CLIENT', 'LIST')}`,
  )!;
  const release = drop(`ip daddr ${host} tcp dport ${port} tcp sport != ${producer} ip length > 800`);
  await add('2');
  await expect.poll(() => ask(primary.server, 'EXISTS', LISTS.celery)).toBe(0);
  expect(await ask(hosts[2]!.sentinel, 'SENTINEL', 'FAILOVER', NAME, 'COORDINATED')).toBe('OK');
  await expect.poll(async () => (await atRest(hosts)).server.host).not.toBe(host);
  release();

  await expect.poll(() => add('3')).toBeUndefined();
  await expect.poll(done).toContain('3');
  expect(done()).not.toContain('2');
  const next = await atRest(hosts);
  await expect.poll(() => ask(next.server, 'EXISTS', LISTS.celery, 'unacked')).toBe(0);
});
