/** A durable cluster of up to 2,000 embedded servers: it forms, idles, loses a zone under writes, and moves slots. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { named } from '../../filter.js';
import type { ModeSettings } from '../../options.js';
import {
  MAY_BE_OLDER,
  markdownTable,
  provenance,
  publish,
  significant,
  versions,
} from '../../report/format.js';
import { until } from '../../servers/nodes.js';
import { infoField } from '../../servers/resp.js';
import type { Figures } from './figures.js';
import {
  cpuMs,
  Fleet,
  type FleetShard,
  HZ,
  type Member,
  MOST_SERVERS_PER_PROCESS,
  MOST_WITH_DEFAULT_TIMEOUTS,
  nodeTimeoutMs,
  SEPARATE_PER_ZONE,
} from './fleet.js';
import { storm } from './storm.js';
import { findKeys, type ShardKey, Writers } from './writers.js';
import { victimCount } from './zones.js';

const SMALLER_SIZES = [100, 500];
/** The shards join in about so many waves, of at least so many shards. */
const WAVES = 10;
const MIN_JOINING = 25;
/** A node gives up a MEET after this long. */
const MEET_MS = 15_000;
const POLLED_AT_ONCE = 100;
/** These have the servers with a process of their own. They join first, and so provide the voters. */
const VOTING_SHARDS = 2 * SEPARATE_PER_ZONE;
const MOST_MIGRATIONS = 100;
const ENDED = ['success', 'failed', 'cancelled'];
const SETTLE_SECONDS = 5;
const IDLE_SECONDS = 15;
const WAIT_SECONDS = 900;
const POLL_MS = 250;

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

const waitForAll = <T>(what: string, items: readonly T[], holds: (item: T) => Promise<boolean>) =>
  inTurns(items, POLLED_AT_ONCE, (item) => wait(what, () => holds(item)));

async function meet(member: Member, other: Member, nodes: number): Promise<void> {
  let metAt = Number.NEGATIVE_INFINITY;
  await wait('a node joins', async () => {
    if (performance.now() - metAt > MEET_MS) {
      metAt = performance.now();
      await cluster(member, 'MEET', '127.0.0.1', other.port, other.bus);
    }
    return Number(await clusterInfo(member, 'cluster_known_nodes')) > nodes;
  });
}

/** Each shard forms by itself and then joins as a whole, so that the other nodes learn of it in one entry. Returns the number of failovers. */
async function form({ shards, members }: Fleet): Promise<number> {
  const isInSync = async ({ replica }: FleetShard) => (await replication(replica, 'durable_in_sync')) === '1';
  const atOnce = Math.max(MIN_JOINING, Math.ceil(shards.length / WAVES));
  await inTurns(shards, atOnce, async (shard) => {
    const { primary, replica, firstSlot, lastSlot } = shard;
    await cluster(primary, 'ADDSLOTSRANGE', firstSlot, lastSlot);
    await meet(replica, primary, 1);
    await cluster(replica, 'REPLICATE', primary.id);
    await wait('a replica is in sync', () => isInSync(shard));
  });
  const join = ({ primary }: FleetShard) => meet(primary, shards[0]!.primary, 2);
  await inTurns(shards.slice(1, VOTING_SHARDS), 1, join);
  await inTurns(shards.slice(VOTING_SHARDS), atOnce, join);
  await waitForAll(
    'every node serves',
    members,
    async (member) => (await clusterInfo(member, 'cluster_state')) === 'ok',
  );
  let failovers = 0;
  await waitForAll('every replica is in sync', shards, async (shard) => {
    if (await isInSync(shard)) return true;
    const hasFailedOver = (await replication(shard.primary, 'durable_in_sync')) === '1';
    failovers += Number(hasFailedOver);
    return hasFailedOver;
  });
  return failovers;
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
  await waitForAll(
    'a replica is promoted',
    shards.slice(0, victimCount(shards.length)),
    async ({ replica }) => (await replication(replica, 'role')) === 'master',
  );
  const promoted = seconds();
  await wait('every shard takes a write', () => writers.haveWrittenSince(killedAt));
  return {
    'After the kill: all replicas promoted, s': promoted,
    'After the kill: the client has written to every shard, s': seconds(),
  };
}

async function primaryOf({ primary, replica }: FleetShard): Promise<Member> {
  return primary.zone !== 'a' && (await replication(primary, 'role')) === 'master' ? primary : replica;
}

const succeeds = (command: Promise<unknown>): Promise<boolean> =>
  command.then(
    () => true,
    () => false,
  );

/** Moves the slot with the written list from some shards to as many others. Returns the number of failed migrations. */
async function migrate(shards: readonly FleetShard[], keys: readonly ShardKey[]): Promise<number> {
  const count = migrationCount(shards.length);
  let started = 0;
  const move = async ({ key, slot }: ShardKey, i: number): Promise<void> => {
    let source: Member | null = null;
    await wait('a slot moves', async () => {
      if (source !== null) {
        const states = (await cluster(source, 'GETSLOTMIGRATIONS')).matchAll(/^state\n(.*)$/gm);
        if ([...states].some(([, state]) => !ENDED.includes(state!))) return false;
      }
      const [from, to] = await Promise.all([primaryOf(shards[i]!), primaryOf(shards.at(-1 - i)!)]);
      if (await succeeds(to.client.command('EXISTS', key))) return true;
      const isStarted = await succeeds(
        cluster(from, 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', to.id),
      );
      source = isStarted ? from : null;
      started += Number(isStarted);
      return false;
    });
  };
  await Promise.all(keys.slice(0, count).map(move));
  return started - count;
}

const migrationCount = (shards: number): number => Math.min(MOST_MIGRATIONS, shards >> 1);

async function measure(fleet: Fleet, nodes: number): Promise<Figures> {
  let writers: Writers | undefined;
  const step = async <T>(name: string, run: () => Promise<T>): Promise<[result: T, seconds: number]> => {
    const began = performance.now();
    const result = await run();
    const seconds = (performance.now() - began) / 1000;
    const cpu = sum(fleet.pids.map(cpuMs)) / 1000;
    process.stderr.write(
      `${nodes} nodes: ${name} took ${seconds.toFixed(1)} s; the live servers have had ${cpu.toFixed(1)} s of CPU\n`,
    );
    // A run is long, so a late failure should not take the earlier figures with it.
    if (result !== undefined) process.stderr.write(`${JSON.stringify(result)}\n`);
    return [result, seconds];
  };
  try {
    await step('starting', () => fleet.start(nodes / 2));
    const leader = fleet.shards[0]!.primary;
    const cpuAtStart = cpuMs(leader.pid);
    const [failovers, formed] = await step('forming', () => form(fleet));
    const forming = {
      'Time to form, s': formed,
      'Forming: failovers of running primaries': failovers,
      'Forming: CPU of the leader, s': (cpuMs(leader.pid) - cpuAtStart) / 1000,
      'Forming: bus traffic of the leader, MB': (await traffic(leader)) / 2 ** 20,
    };
    const [idling] = await step('idling', () => idle(fleet));
    const [storms] = await step('storming', () => storm(fleet));
    const keys = await findKeys(fleet.shards);
    const load = new Writers(fleet.shards, keys);
    writers = load;
    load.start();
    await step('writing', () => wait('every shard takes a write', () => load.haveWrittenSince(0)));
    const [recovery] = await step('recovering', () => loseZone(fleet, load));
    const [repeated, migrated] = await step('migrating', () => migrate(fleet.shards, keys));
    const lost = await load.countLost();
    return {
      'Node timeout, s': nodeTimeoutMs(nodes) / 1000,
      ...forming,
      ...idling,
      ...storms,
      'Primaries killed': victimCount(nodes / 2),
      ...recovery,
      'Slot migrations at once': migrationCount(nodes / 2),
      'Time until all slots have moved, s': migrated,
      'Migrations that failed and were repeated': repeated,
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
  cores,
}: ModeSettings): Promise<void> {
  const all = [...SMALLER_SIZES.filter((size) => size < nodes), nodes].map((size) => ({
    name: `${size}`,
    size,
  }));
  const sizes = named(all, only).map(({ size }) => size);
  const columns: Figures[] = [];
  for (const size of sizes) columns.push(await measure(new Fleet(root, cores), size));
  const format = (value: number) => (Number.isInteger(value) ? `${value}` : significant(value));
  const rows = Object.keys(columns[0]!).map((title) => ({
    Measure: title,
    ...Object.fromEntries(sizes.map((size, i) => [`${size} nodes`, format(columns[i]![title]!)])),
  }));
  publish(folder, 'scale.md', [
    `# Durable clusters of up to ${nodes} servers`,
    MAY_BE_OLDER,
    `${provenance(`--scale --nodes ${nodes}`)}; ${versions(programs.slice(0, 1))}. One run of each size.`,
    `Each primary has one replica. The servers are embedded, keep no files and have \`hz ${HZ}\`. The first ${SEPARATE_PER_ZONE} of each zone, which provide the voters, have a process ` +
      `each. The others run at a lower priority, up to ${MOST_SERVERS_PER_PROCESS} to a process. All talk over TCP on the loopback ` +
      `interface, and share the cores with each other and with the client. ` +
      `A cluster of more than ${MOST_WITH_DEFAULT_TIMEOUTS} nodes has longer timeouts: every node applies every change, so the shared cores keep a process waiting for longer than the default.`,
    markdownTable(rows),
    'Forming lasts from the first command to lone servers until every node serves and every replica is in sync. One ioredis cluster client then ' +
      "appends to a list in every shard. SIGKILL ends the processes of one zone in three, which has the controller's leader and just under half " +
      'of the primaries. Their ports then refuse connections, so the failovers do not wait for the node timeout.',
  ]);
  if (columns.some((figures) => figures['Of those, lost'] !== 0))
    throw new Error('acknowledged writes were lost');
}
