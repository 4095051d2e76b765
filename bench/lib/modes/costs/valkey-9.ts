/** The commands and options that Valkey 9 introduced. */
import { startCluster } from '../../servers/nodes.js';
import { RespClient } from '../../servers/resp.js';
import { BenchServer } from '../../servers/server.js';
import { type Command, repeating, type Workload } from './workload.js';

const DEPTH = 256;
const KEYS = 10_000;
const CLIENTS = 1000;
const GRID = 100;
const TRIANGLE = ['3', '0.405', '0.405', '0.605', '0.405', '0.505', '0.505'];

/** Alternates between the two commands, with a new key for each pair. */
const pairs =
  (commands: (key: string) => [Command, Command]) =>
  (serial: number): Command =>
    commands(`key:${Math.floor(serial / 2) % KEYS}`)[serial % 2]!;

export const valkey9Workloads: readonly Workload[] = [
  {
    name: 'cluster-database',
    rows: [{ title: `SET or GET in database 1 of a cluster, depth ${DEPTH}` }],
    async start(program, core) {
      const [node] = await startCluster(
        program,
        [{ core, slots: [0, 16_383] }],
        ['--cluster-databases', '16'],
      );
      const command = pairs((key) => [
        ['SET', key, 'value'],
        ['GET', key],
      ]);
      return repeating([node!.server], DEPTH, (serial) => (serial === 0 ? ['SELECT', '1'] : command(serial)));
    },
  },
  {
    name: 'delifeq',
    rows: [{ title: `SET NX PX or DELIFEQ of a lock, depth ${DEPTH}` }],
    async start(program, core) {
      const command = pairs((key) => [
        ['SET', key, 'owner', 'NX', 'PX', '30000'],
        ['DELIFEQ', key, 'owner'],
      ]);
      return repeating([await BenchServer.start(program, core, [])], DEPTH, command);
    },
  },
  {
    name: 'polygon',
    rows: [{ title: 'GEOSEARCH BYPOLYGON, about 100 of 10,000 points' }],
    async start(program, core) {
      const server = await BenchServer.start(program, core, []);
      const point = (i: number) => [(i % GRID) / GRID, Math.floor(i / GRID) / GRID, i].map(String);
      await server.client.pipeline(
        Array.from({ length: GRID * GRID }, (_, i) => ['GEOADD', 'places', ...point(i)]),
      );
      return repeating([server], DEPTH, () => ['GEOSEARCH', 'places', 'BYPOLYGON', ...TRIANGLE]);
    },
  },
  {
    name: 'client-filter',
    rows: [{ title: 'CLIENT LIST NAME, 10 of 1,000 clients' }],
    async start(program, core) {
      const server = await BenchServer.start(program, core, []);
      for (let i = 0; i < CLIENTS; i++)
        await (await RespClient.open(server.port)).command('CLIENT', 'SETNAME', `service-${i % 100}`);
      return repeating([server], DEPTH, () => ['CLIENT', 'LIST', 'NAME', 'service-7']);
    },
  },
];
