/** All programs write at once through a sequence of faults. Each must recover, and lose no acknowledged write. */
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { expectProgress, groupFaults } from '../group-clients/faults.js';
import { type Address, fieldsOf, infoOf, startNodes } from '../group-clients/hosts.js';
import { startPrinter } from '../group-clients/programs.js';
import { type Member, startCluster } from '../support/cluster.js';
import { settled } from '../support/group.js';
import { freePort } from '../support/kvasir.js';
import { RespClient } from '../support/resp-client.js';
import { jobReaches } from '../support/slot-migration.js';
import { KEY_COUNT, LANGUAGES, type Mode, TTL_SECONDS } from './program.js';

function startPrograms(mode: Mode, nodes: readonly Address[], hasSentinelPort = false) {
  return LANGUAGES.flatMap(({ directory, programs }) =>
    programs.flatMap((program) => {
      const database = program.databases[mode];
      if (database === undefined) return [];
      const env = { MODE: mode, DATABASE: `${database}`, PREFIX: program.name };
      if (mode === 'group' && Boolean(program.needsSentinelPort) !== hasSentinelPort) return [];
      return [{ ...program, database, acknowledged: startPrinter(program.command(directory), nodes, env) }];
    }),
  );
}

type RunningProgram = ReturnType<typeof startPrograms>[number];

const keyOf = (name: string, number: string) => `${name}:${Number(number) % KEY_COUNT}`;

/** Waits for new writes to every key, so that a client that has lost one shard does not pass. */
function expectAllKeysWritten(programs: readonly RunningProgram[], message: string): Promise<void> {
  const writers = programs.flatMap(({ name, acknowledged }) =>
    Array.from(
      { length: KEY_COUNT },
      (_, i) =>
        [`${name}:${i}`, () => acknowledged().filter((number) => Number(number) % KEY_COUNT === i)] as const,
    ),
  );
  // The first may have been acknowledged before the fault.
  return expectProgress(writers, 2, message);
}

async function expectNoLoss(programs: readonly RunningProgram[], primaries: readonly Address[]) {
  for (const { name, database, hasFieldTtls, acknowledged } of programs) {
    const missing = new Set(acknowledged());
    for (const { host, port } of primaries) {
      const client = await RespClient.connect({ host, port });
      onTestFinished(() => client.close());
      expect(await client.send('SELECT', database)).toBe('OK');
      for (const key of (await client.send('KEYS', `${name}:*`)) as string[]) {
        const values = fieldsOf(await client.send('HGETALL', key));
        const fields = Object.keys(values);
        const ttls = (await client.send('HTTL', key, 'FIELDS', fields.length, ...fields)) as number[];
        for (const [i, field] of fields.entries()) {
          const hasTtl = ttls[i]! > TTL_SECONDS / 2 && ttls[i]! <= TTL_SECONDS + 1;
          if (key === keyOf(name, field) && values[field] === field && hasTtl === hasFieldTtls)
            missing.delete(field);
        }
      }
    }
    expect.soft([...missing], `writes of ${name} that are lost, or have a wrong value or TTL`).toEqual([]);
  }
}

// With a Sentinel port, the data port refuses some Sentinel clients, so each kind of program gets its own group.
const groupKinds = new Set(
  LANGUAGES.flatMap(({ programs }) => programs.map(({ needsSentinelPort }) => Boolean(needsSentinelPort))),
);

test.each([...groupKinds])('in a group, with Sentinel port: %s', async (hasSentinelPort) => {
  const port = hasSentinelPort ? await freePort() : 0;
  const nodes = await startNodes('--failover-sentinel-port', port, '--busy-poll-us', 0);
  await settled(nodes);
  const sentinels = hasSentinelPort ? nodes.map(({ host }) => ({ host, port })) : nodes;
  const programs = startPrograms('group', sentinels, hasSentinelPort);
  const progress = (message: string) => expectAllKeysWritten(programs, message);

  await progress('at the start');
  for (const [fault, cause] of Object.entries(groupFaults(nodes, progress))) {
    const [primary, ...others] = await settled(nodes);
    await cause(primary!, others);
    await settled(nodes);
    await progress(`after ${fault}`);
  }
  await expectNoLoss(programs, (await settled(nodes)).slice(0, 1));
});

test('in a durable cluster: an atomic slot migration, a switchover and a crash', async () => {
  const options =
    '--durable-replication yes --cluster-databases 2 --cluster-node-timeout 5000 --busy-poll-us 0';
  const members = await startCluster(2, 1, options.split(' '));
  for (const { server } of members) {
    onTestFailed(() => console.log(`--- ${server.port}\n${server.log}`));
    onTestFinished(() => server.kill());
  }
  const [source, target, sourceReplica, targetReplica] = members as [Member, Member, Member, Member];
  const addressOf = ({ server }: Member) => ({ host: '127.0.0.1', port: server.port });
  const expectInfo = (member: Member, fields: object) =>
    expect.poll(() => infoOf(addressOf(member))).toMatchObject(fields);
  for (const member of members) await expectInfo(member, { durable_replication: 'in-force' });
  // A replica is listed once it is in sync.
  await expect
    .poll(async () =>
      ((await source.client.send('CLUSTER', 'SLOTS')) as unknown[][]).map((range) => range.slice(2).length),
    )
    .toEqual([2, 2]);
  const programs = startPrograms('cluster', members.map(addressOf));
  await expectAllKeysWritten(programs, 'at the start');

  const lastMovedSlot = 4095;
  for (const { name } of programs) {
    const slots = await Promise.all(
      Array.from({ length: KEY_COUNT }, (_, i) => source.client.send('CLUSTER', 'KEYSLOT', `${name}:${i}`)),
    );
    expect(Math.min(...(slots as number[])), `a key of ${name} moves`).toBeLessThanOrEqual(lastMovedSlot);
  }
  expect(
    await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 0, lastMovedSlot, 'NODE', target.id),
  ).toBe('OK');
  await jobReaches(source, /^success/);
  await expectAllKeysWritten(programs, 'after the migration');

  expect(await sourceReplica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
  await expectInfo(sourceReplica, { role: 'master' });
  await expectAllKeysWritten(programs, 'after the switchover');

  await target.server.kill();
  await expectInfo(targetReplica, { role: 'master' });
  await expectAllKeysWritten(programs, 'after the crash');
  await expectNoLoss(programs, [sourceReplica, targetReplica].map(addressOf));
});
