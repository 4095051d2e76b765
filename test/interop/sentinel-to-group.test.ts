/** Valkey with a Sentinel becomes a group by the steps in docs/reference/group-operations.md, while a client in Sentinel mode writes. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { type GroupNode, groupNodes, groupOptions, NAME, primaryAmong, settled } from '../support/group.js';
import { freePort } from '../support/kvasir.js';
import { RespClient } from '../support/resp-client.js';
import { detectingClient } from '../support/sentinel-client.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

const following = ({ port }: GroupNode) => ['--replicaof', '127.0.0.1', `${port}`];

/** Adds numbers to a set. stop() returns those that were acknowledged. */
function startWriter(key: string, ports: readonly number[]) {
  const { client, close } = detectingClient(ports);
  const acknowledged: string[] = [];
  let isRunning = true;
  const ended = (async () => {
    for (let i = 0; isRunning; i++)
      await client.sadd(key, i).then(
        () => acknowledged.push(`${i}`),
        // A closed client rejects at once, which would starve the timers.
        () => sleep(10),
      );
  })();
  onTestFinished(() => {
    isRunning = false;
  });
  return {
    progress: () => expect.poll(() => acknowledged.length).toBeGreaterThan(acknowledged.length + 10),
    async stop() {
      isRunning = false;
      await ended;
      close();
      return acknowledged;
    },
  };
}

test.skipIf(binary === undefined)('Valkey with a Sentinel becomes a group with one switchover', async () => {
  const nodes = await groupNodes(3);
  const [old, ...replicas] = nodes as [GroupNode, GroupNode, GroupNode];
  const valkey = await startValkey(binary!, ['--port', `${old.port}`, '--repl-diskless-sync-delay', '0']);
  onTestFinished(() => valkey.stop());
  await Promise.all(replicas.map((node) => node.start(groupOptions(nodes, ...following(old)))));
  for (const node of replicas)
    await expect.poll(async () => (await node.info()).master_link_status).toBe('up');

  const [directory, port] = [temporaryDirectory(), await freePort()];
  const file = join(directory, 'sentinel.conf');
  writeFileSync(
    file,
    `port ${port}\nbind 127.0.0.1\ndir ${directory}\nsentinel monitor ${NAME} 127.0.0.1 ${old.port} 1\n`,
  );
  const sentinel = new ToolProcess([binary!, file, '--sentinel']);
  await sentinel.printed('+slave');
  const before = startWriter('before', [port]);
  await before.progress();
  const operator = await RespClient.connect({ port });
  await expect.poll(() => operator.send('SENTINEL', 'FAILOVER', NAME, 'COORDINATED')).toBe('OK');
  await sentinel.printed('+switch-master');
  const primary = await primaryAmong(replicas);
  await before.progress();

  await valkey.stop();
  await old.start(groupOptions(nodes, ...following(primary)));
  expect((await settled(nodes))[0]).toBe(primary);
  await before.progress();

  const written = await before.stop();
  const after = startWriter(
    'after',
    nodes.map((node) => node.port),
  );
  await sentinel.kill('SIGKILL');
  await after.progress();

  await primary.kill();
  const next = await primaryAmong(nodes.filter((node) => node !== primary));
  await after.progress();
  for (const [key, numbers] of [
    ['before', written],
    ['after', await after.stop()],
  ] as const) {
    const stored = new Set((await next.send('SMEMBERS', key)) as string[]);
    expect(numbers.filter((number) => !stored.has(number))).toEqual([]);
  }
});
