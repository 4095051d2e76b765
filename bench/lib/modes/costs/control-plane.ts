/** INFO, the cluster's topology commands, the bus and MIGRATE. */
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../../report/stats.js';
import { startCluster, until } from '../../servers/nodes.js';
import { commandStats, infoField, RespClient } from '../../servers/resp.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';
import { cpuPerOperation, discardingClient, fromColdStart, repeating, type Workload } from './workload.js';

const SLOTS = 16_384;
const DEPTH = 16;
/** The number of blocked clients per server. This process holds a socket for each. */
const BLOCKED_CLIENTS = 5000;
const VALUE = 'x'.repeat(64);

async function evenCluster(
  program: ServerProgram,
  core: number,
  size: number,
  args: readonly string[] = [],
): Promise<BenchServer[]> {
  const first = (i: number) => Math.floor((i * SLOTS) / size);
  const members = Array.from({ length: size }, (_, i) => ({
    core,
    slots: [first(i), first(i + 1) - 1] as const,
  }));
  return (await startCluster(program, members, args)).map(({ server }) => server);
}

const info: Workload[] = [
  {
    name: 'info',
    rows: [{ title: 'INFO' }],
    start: async (program, core) =>
      repeating([await BenchServer.start(program, core, [])], DEPTH, () => ['INFO']),
  },
  {
    // INFO as a monitoring system calls it: too seldom for V8 to optimize it, and with cold CPU caches.
    name: 'info-seldom',
    rows: [{ title: 'INFO, 10 calls a second: time inside the command' }],
    async start(program, core) {
      const server = await BenchServer.start(program, core, []);
      const spent = async () =>
        commandStats(await server.client.command('INFO', 'default', 'commandstats'), 'info').usec;
      return {
        servers: [server],
        async measure(seconds) {
          const totals = [await spent()];
          for (let i = 0; i < 10 * seconds; i++) totals.push(await sleep(100).then(spent));
          return [median(totals.slice(1).map((total, i) => total - totals[i]!))];
        },
      };
    },
  },
  {
    name: 'info-databases',
    rows: [{ title: 'INFO, 16 cluster databases of 20,000 keys' }],
    async start(program, core) {
      const servers = await evenCluster(program, core, 1, ['--cluster-databases', '16']);
      const writes = Array.from({ length: 20_000 }, (_, i) => ['SET', `${i}`, '1']);
      for (let db = 0; db < 16; db++) await servers[0]!.client.pipeline([['SELECT', `${db}`], ...writes]);
      return repeating(servers, DEPTH, () => ['INFO']);
    },
  },
  {
    name: 'info-blocked',
    rows: [{ title: 'INFO, 5,000 blocked clients' }],
    async start(program, core) {
      const server = await BenchServer.start(program, core, ['--maxclients', `${BLOCKED_CLIENTS + 10}`]);
      for (let i = 0; i < BLOCKED_CLIENTS; i++) {
        // The BLPOP's promise rejects when the server is stopped.
        (await RespClient.open(server.port)).command('BLPOP', `queue:${i}`, '0').catch(() => {});
      }
      const blocked = async () =>
        infoField(await server.client.command('INFO', 'clients'), 'blocked_clients');
      await until('blocking', async () => (await blocked()) === `${BLOCKED_CLIENTS}`);
      return repeating([server], DEPTH, () => ['INFO']);
    },
  },
];

const topology = ['SLOTS', 'SHARDS'].flatMap((subcommand): Workload[] => [
  {
    name: subcommand.toLowerCase(),
    rows: [{ title: `CLUSTER ${subcommand}, 3 nodes` }],
    start: async (program, core) =>
      repeating(await evenCluster(program, core, 3), DEPTH, () => ['CLUSTER', subcommand]),
  },
  {
    name: `${subcommand.toLowerCase()}-scattered`,
    rows: [{ title: `CLUSTER ${subcommand}, 8,192 ranges` }],
    async start(program, core) {
      const servers = await evenCluster(program, core, 1);
      const even = Array.from({ length: SLOTS / 2 }, (_, i) => `${2 * i}`);
      await servers[0]!.client.command('CLUSTER', 'DELSLOTS', ...even);
      return repeating(servers, 1, () => ['CLUSTER', subcommand]);
    },
  },
]);

const publish: Workload = {
  name: 'publish',
  rows: ['sender', 'receiver'].map((side) => ({
    title: `PUBLISH to 12 nodes, depth 100: ${side}`,
  })),
  async start(program, core) {
    const servers = await evenCluster(program, core, 12);
    const fixture = repeating(servers, 100, () => ['PUBLISH', 'news', VALUE]);
    const count = async ({ client }: BenchServer, direction: string) =>
      Number(
        infoField(await client.command('CLUSTER', 'INFO'), `cluster_stats_messages_publish_${direction}`) ??
          0,
      );
    const receivers = servers.slice(1);
    let delivered = 0;
    return {
      servers,
      async measure(seconds) {
        // The bus queues messages, so the measurement lasts until all have arrived.
        const [sender, ...others] = await cpuPerOperation(servers, 0, async () => {
          const before = delivered;
          await fixture.measure(seconds);
          delivered = Math.floor((await count(servers[0]!, 'sent')) / receivers.length);
          for (const server of receivers)
            await until('delivery', async () => (await count(server, 'received')) >= delivered);
          return delivered - before;
        });
        return [sender!, median(others)];
      },
    };
  },
};

const idle: Workload = {
  name: 'idle',
  rows: [{ title: 'One second of an idle node, 3 nodes with 20,000 keys each' }],
  async start(program, core) {
    const servers = await evenCluster(program, core, 3);
    const writes = Array.from({ length: 60_000 }, (_, i) => ['SET', `${i}`, '1']);
    for (const server of servers) {
      // Send all writes to every node. Each node stores its own keys and redirects the rest.
      await discardingClient(server)([...writes, ['CONFIG', 'RESETSTAT']]);
    }
    const second = () => sleep(1000, 1);
    return { servers, measure: async (seconds) => [median(await cpuPerOperation(servers, seconds, second))] };
  },
};

const migrate: Workload = {
  name: 'migrate',
  rows: [{ title: 'MIGRATE of one key: source' }],
  async start(program, core) {
    const source = await BenchServer.start(program, core, []);
    const target = await BenchServer.start(program, core, []);
    await source.client.command('SET', 'key', VALUE);
    const command = ['MIGRATE', '127.0.0.1', `${target.port}`, 'key', '0', '5000', 'COPY', 'REPLACE'];
    return repeating([source, target], 1, () => command);
  },
};

export const controlPlaneWorkloads: readonly Workload[] = [
  ...info,
  fromColdStart('info', 'INFO', () => ['INFO']),
  fromColdStart('role', 'ROLE', () => ['ROLE']),
  ...topology,
  publish,
  idle,
  migrate,
];
