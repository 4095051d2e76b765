/** A durable cluster of up to 2,000 embedded servers: it forms, idles, loses a zone under writes, and moves slots. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { named } from '../../filter.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, provenance, publish, significant, versions } from '../../report/format.js';
import { until } from '../../servers/nodes.js';
import { infoField } from '../../servers/resp.js';
import type { Figures } from './figures.js';
import { cpuMs, Fleet, type FleetShard, type Member, NODE_TIMEOUT_MS, victimCount } from './fleet.js';
import { findKeys, type ShardKey, Writers } from './writers.js';

const SMALLER_SIZES = [100, 500];
const SHARDS_JOINING_AT_ONCE = 25;
const MOST_MIGRATIONS = 100;
const SETTLE_SECONDS = 5;
const IDLE_SECONDS = 15;
const WAIT_SECONDS = 600;
const POLL_MS = 100;

const cluster = ({ client }: Member, ...args: (string | number)[]): Promise<string> =>
  client.command('CLUSTER', ...args.map(String));
const clusterInfo = async (member: Member, field: string) => infoField(await cluster(member, 'INFO'), field);
const replication = async ({ client }: Member, field: string) =>
  infoField(await client.command('INFO', 'replication'), field);
const wait = (what: string, holds: () => Promise<boolean> | boolean) =>
  until(what, async () => holds(), WAIT_SECONDS, POLL_MS);
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

async function inTurns<T>(
  items: readonly T[],
  atOnce: number,
  run: (item: T) => Promise<void>,
): Promise<void> {
  const left = [...items];
  const work = async () => {
    for (let item = left.shift(); item !== undefined; item = left.shift()) await run(item);
  };
  await Promise.all(Array.from({ length: atOnce }, work));
}

async function meet(member: Member, other: Member, nodes: number): Promise<void> {
  await cluster(member, 'MEET', '127.0.0.1', other.port, other.bus);
  await wait('a node joins', async () => Number(await clusterInfo(member, 'cluster_known_nodes')) > nodes);
}

/** Each shard forms by itself and then joins as a whole, so that the other nodes learn of it in one entry. */
async function form({ shards, members }: Fleet): Promise<void> {
  await inTurns(shards, SHARDS_JOINING_AT_ONCE, async ({ primary, replica, firstSlot, lastSlot }) => {
    await cluster(primary, 'ADDSLOTSRANGE', firstSlot, lastSlot);
    await meet(replica, primary, 1);
    await cluster(replica, 'REPLICATE', primary.id);
    await wait('a replica is in sync', async () => (await replication(replica, 'durable_in_sync')) === '1');
  });
  await inTurns(shards.slice(1), SHARDS_JOINING_AT_ONCE, ({ primary }) =>
    meet(primary, shards[0]!.primary, 2),
  );
  for (const member of members)
    await wait('every node serves', async () => (await clusterInfo(member, 'cluster_state')) === 'ok');
  for (const { replica } of shards)
    await wait(
      'every replica is in sync',
      async () => (await replication(replica, 'durable_in_sync')) === '1',
    );
}

async function traffic(member: Member): Promise<number> {
  const info = await cluster(member, 'INFO');
  return sum(['sent', 'received'].map((way) => Number(infoField(info, `cluster_stats_bytes_${way}`))));
}

async function idle(fleet: Fleet): Promise<Figures> {
  const [leader, ordinary] = [fleet.shards[0]!.primary, fleet.shards.at(-1)!.primary];
  const others = fleet.pids.filter((pid) => pid !== leader.pid);
  const read = async () => [
    cpuMs(leader.pid),
    sum(others.map(cpuMs)),
    await traffic(leader),
    await traffic(ordinary),
  ];
  await sleep(SETTLE_SECONDS * 1000);
  const before = await read();
  await sleep(IDLE_SECONDS * 1000);
  const [leaderCpu, otherCpu, leaderBytes, otherBytes] = (await read()).map(
    (value, i) => (value - before[i]!) / IDLE_SECONDS,
  );
  const nodes = fleet.members.length - 1;
  const residentKb = (pid: number) =>
    Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]);
  return {
    'Idle: CPU of the leader, ms a second': leaderCpu!,
    'Idle: bus traffic of the leader, KB a second': leaderBytes! / 1024,
    'Idle: CPU of another node, ms a second': otherCpu! / nodes,
    'Idle: bus traffic of another node, KB a second': otherBytes! / 1024,
    'Resident MB per node': sum(others.map(residentKb)) / 1024 / nodes,
  };
}

async function loseZone(fleet: Fleet, writers: Writers): Promise<Figures> {
  const { members, shards } = fleet;
  const leaderId = await replication(shards[0]!.replica, 'durable_leader');
  if (members.find(({ id }) => id === leaderId)?.zone !== 'a')
    throw new Error('the leadership has left the zone that is to be killed, so the host is overloaded');
  const killedAt = performance.now();
  const seconds = () => (performance.now() - killedAt) / 1000;
  fleet.kill('a');
  for (const { replica } of shards.slice(0, victimCount(shards.length)))
    await wait('a replica is promoted', async () => (await replication(replica, 'role')) === 'master');
  const promoted = seconds();
  await wait('every shard takes a write', () => writers.haveWrittenSince(killedAt));
  return {
    'After the kill: all replicas promoted, s': promoted,
    'After the kill: the client has written to every shard, s': seconds(),
  };
}

async function seesPrimary(viewer: Member, { id }: Member): Promise<boolean> {
  return new RegExp(`^${id} \\S+ master `, 'm').test(await cluster(viewer, 'NODES'));
}

/** Moves the slot with the written list from some shards to as many others. */
async function migrate(shards: readonly FleetShard[], keys: readonly ShardKey[]): Promise<void> {
  const primaryOf = ({ primary, replica }: FleetShard) => (primary.zone === 'a' ? replica : primary);
  const sources = shards.slice(0, migrationCount(shards.length));
  await Promise.all(
    sources.map(async (shard, i) => {
      const [source, target] = [primaryOf(shard), primaryOf(shards.at(-1 - i)!)];
      const { slot } = keys[i]!;
      // In a large cluster, the target hears of the source's promotion with its next heartbeat.
      await wait(
        'source and target know each other',
        async () => (await seesPrimary(target, source)) && seesPrimary(source, target),
      );
      await cluster(source, 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', target.id);
      await wait('a migration ends', async () => {
        const job = await cluster(source, 'GETSLOTMIGRATIONS');
        if (/^(failed|cancelled)$/m.test(job))
          throw new Error(`a migration has failed: ${job.replaceAll('\n', ' ')}`);
        return /^success$/m.test(job);
      });
    }),
  );
}

const migrationCount = (shards: number): number => Math.min(MOST_MIGRATIONS, shards >> 1);

async function measure(root: string, nodes: number): Promise<Figures> {
  const fleet = new Fleet(root);
  let writers: Writers | undefined;
  const step = async <T>(name: string, run: () => Promise<T>): Promise<[result: T, seconds: number]> => {
    const began = performance.now();
    const result = await run();
    const seconds = (performance.now() - began) / 1000;
    const cpu = sum(fleet.pids.map(cpuMs)) / 1000;
    process.stderr.write(
      `${nodes} nodes: ${name} took ${seconds.toFixed(1)} s; the live servers have had ${cpu.toFixed(1)} s of CPU\n`,
    );
    return [result, seconds];
  };
  try {
    await step('starting', () => fleet.start(nodes / 2));
    const leader = fleet.shards[0]!.primary;
    const cpuAtStart = cpuMs(leader.pid);
    const [, formed] = await step('forming', () => form(fleet));
    const forming = {
      'Time to form, s': formed,
      'Forming: CPU of the leader, s': (cpuMs(leader.pid) - cpuAtStart) / 1000,
      'Forming: bus traffic of the leader, MB': (await traffic(leader)) / 2 ** 20,
    };
    const [idling] = await step('idling', () => idle(fleet));
    const keys = await findKeys(fleet.shards);
    const load = new Writers(fleet.shards, keys);
    writers = load;
    load.start();
    await step('writing', () => wait('every shard takes a write', () => load.haveWrittenSince(0)));
    const [recovery] = await step('recovering', () => loseZone(fleet, load));
    const [, migrated] = await step('migrating', () => migrate(fleet.shards, keys));
    const lost = await load.countLost();
    return {
      ...forming,
      ...idling,
      'Primaries killed': victimCount(nodes / 2),
      ...recovery,
      'Slot migrations at once': migrationCount(nodes / 2),
      'Time until all have ended, s': migrated,
      'Acknowledged writes': load.acknowledged,
      'Of those, lost': lost,
    };
  } finally {
    writers?.close();
    fleet.kill();
  }
}

export async function durableScaleBench({
  nodes,
  only,
  programs,
  folder,
  root,
}: ModeSettings): Promise<void> {
  const all = [...SMALLER_SIZES.filter((size) => size < nodes), nodes].map((size) => ({
    name: `${size}`,
    size,
  }));
  const sizes = named(all, only).map(({ size }) => size);
  const columns: Figures[] = [];
  for (const size of sizes) columns.push(await measure(root, size));
  const format = (value: number) => (Number.isInteger(value) ? `${value}` : significant(value));
  const rows = Object.keys(columns[0]!).map((title) => ({
    Measure: title,
    ...Object.fromEntries(sizes.map((size, i) => [`${size} nodes`, format(columns[i]![title]!)])),
  }));
  publish(folder, 'scale.md', [
    `# Durable clusters of up to ${nodes} servers`,
    `${provenance(`--scale --nodes ${nodes}`)}; ${versions(programs.slice(0, 1))}. One run of each size.`,
    'Each primary has one replica. The servers are embedded, up to 100 to a process, and keep no files. They talk over TCP on the loopback ' +
      `interface, and share the cores with each other and with the client. The node timeout is ${NODE_TIMEOUT_MS / 1000} s.`,
    markdownTable(rows),
    'Forming lasts from the first command to lone servers until every node serves and every replica is in sync. One ioredis cluster client then ' +
      "appends to a list in every shard. SIGKILL ends the processes of one zone in three, which has the controller's leader and just under half " +
      'of the primaries. Their ports then refuse connections, so the failovers do not wait for the node timeout.',
  ]);
  if (columns.some((figures) => figures['Of those, lost'] !== 0))
    throw new Error('acknowledged writes were lost');
}
