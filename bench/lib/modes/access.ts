/**
 * Compares Kvasir with Valkey on TLS, new connections, ACL rules and functions, with the same settings.
 * Kvasir's function is in JavaScript, Valkey's in Lua.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { named } from '../filter.js';
import { strings } from '../load/dataset.js';
import { sampleRounds } from '../load/rounds.js';
import { type ValkeyBenchmark, wholeSeconds } from '../load/valkey-benchmark.js';
import type { ModeSettings } from '../options.js';
import { comparisonTable, LEGEND } from '../report/comparison.js';
import { provenance, publish, versions } from '../report/format.js';
import type { Sample, ScenarioResult } from '../report/results.js';
import { compareRates } from '../report/stats.js';
import { until } from '../servers/nodes.js';
import { infoField } from '../servers/resp.js';
import { BenchServer, freePort, type ServerProgram } from '../servers/server.js';
import { clientGroupEnvironment, tlsArguments, writeCertificate } from '../servers/tls.js';

const CLIENTS = 50;
const SET = ['SET', 'key:__rand_int__', '__data__'];
const GET = ['GET', 'key:__rand_int__'];

const LUA = `#!lua name=bench
server.register_function('three', function(keys, args)
  server.call('SET', keys[1], args[1])
  server.call('EXPIRE', keys[1], 1000)
  return server.call('GET', keys[1])
end)`;
const JAVASCRIPT = `#!js name=bench
server.registerFunction('three', ([key], [value]) => {
  server.call('SET', key, value);
  server.call('EXPIRE', key, 1000);
  return server.call('GET', key);
});`;
const USERS = Array.from({ length: 20 }, (_, i) =>
  `ACL SETUSER user:${i} on >secret ~key:* %R~more:* &news:* +@all -@dangerous`.split(' '),
);

interface Side {
  readonly server: BenchServer;
  readonly tlsPort: number;
}

interface Workload {
  readonly name: string;
  readonly title: string;
  readonly depth: number;
  readonly words: readonly string[];
  readonly tls?: boolean;
  /** The only key exchange that the client offers. Without it, the client has the defaults of its OpenSSL. */
  readonly tlsGroup?: string;
  /** Each request has a connection of its own. */
  readonly reconnects?: boolean;
  /** Options of valkey-benchmark. */
  readonly login?: readonly string[];
}

/**
 * The workloads share a server. The workload that calls a function comes last, because it gives the keys an
 * expiry time.
 */
const WORKLOADS: readonly Workload[] = [
  ...[1, 32].flatMap((depth) =>
    [GET, SET].map((words) => ({
      name: `tls-${words[0]!.toLowerCase()}-${depth}`,
      title: `${words[0]} over TLS, depth ${depth}`,
      depth,
      words,
      tls: true,
    })),
  ),
  { name: 'connect', title: 'GET on a new connection', depth: 1, words: GET, reconnects: true },
  {
    name: 'tls-connect',
    title: "GET on a new TLS connection, the client's default key shares",
    depth: 1,
    words: GET,
    tls: true,
    reconnects: true,
  },
  {
    name: 'tls-connect-x25519',
    title: 'GET on a new TLS connection, X25519',
    depth: 1,
    words: GET,
    tls: true,
    tlsGroup: 'X25519',
    reconnects: true,
  },
  {
    name: 'acl',
    title: 'GET by one of 20 users with ACL rules, depth 32',
    depth: 32,
    words: GET,
    login: ['--user', 'user:7', '-a', 'secret'],
  },
  {
    name: 'function',
    title: 'FCALL of three calls, JavaScript against Lua, depth 32',
    depth: 32,
    words: ['FCALL', 'three', '1', 'key:__rand_int__', '__data__'],
  },
];

/** Resolves when the clients of a load are connected, or when the load has ended. */
async function connected(server: BenchServer, load: Promise<unknown>): Promise<void> {
  let ended = false;
  const end = () => {
    ended = true;
  };
  load.then(end, end);
  const all = async () => {
    const clients = infoField(await server.client.command('INFO', 'clients'), 'connected_clients');
    // connected_clients includes our own control connection.
    return Number(clients) > CLIENTS;
  };
  await until('the clients are connected', async () => ended || (await all()), 60, 2);
}

/** pem: a file with a key and its certificate, or null for no TLS. */
async function start(program: ServerProgram, settings: ModeSettings, pem: string | null): Promise<Side> {
  const tlsPort = await freePort();
  const args = pem === null ? [] : tlsArguments(tlsPort, pem);
  const server = await BenchServer.start(program, settings.serverCore, args);
  await server.client.pipeline([...USERS, ['FUNCTION', 'LOAD', program.id === 'kvasir' ? JAVASCRIPT : LUA]]);
  await settings.own.fill(server, strings(settings.keys, settings.valueSize).steps);
  server.pause();
  return { server, tlsPort };
}

/** Counts CPU time from when all clients are connected: fifty TLS handshakes can cost as much as a second of requests. */
async function withoutHandshakes(server: BenchServer, load: Promise<Sample>): Promise<Sample> {
  const calls = async (): Promise<number> => {
    const info = await server.client.command('INFO', 'stats');
    return Number(infoField(info, 'total_commands_processed'));
  };
  await connected(server, load);
  const before = { calls: await calls(), at: performance.now(), ...server.usage() };
  const sample = await load;
  const { cpuUs, waitedUs } = server.usage();
  const elapsedUs = (performance.now() - before.at) * 1000;
  return {
    ...sample,
    cpuUs: (cpuUs - before.cpuUs) / ((await calls()) - before.calls),
    busy: (cpuUs - before.cpuUs) / elapsedUs,
    waited: (waitedUs - before.waitedUs) / elapsedUs,
  };
}

/** Counts only the main thread's CPU time, which is the time that other clients would wait for. */
async function mainThreadOnly(server: BenchServer, load: () => Promise<Sample>): Promise<Sample> {
  const read = async () => {
    const info = await server.client.command('INFO', 'stats');
    const connections = Number(infoField(info, 'total_connections_received'));
    return { connections, at: performance.now(), ...server.usage([`${server.pid}`]) };
  };
  const before = await read();
  const sample = await load();
  const after = await read();
  const cpuUs = after.cpuUs - before.cpuUs;
  return {
    ...sample,
    cpuUs: cpuUs / (after.connections - before.connections),
    busy: cpuUs / ((after.at - before.at) * 1000),
  };
}

export async function accessBench(settings: ModeSettings, benchmark: ValkeyBenchmark): Promise<void> {
  const { programs, only, rounds, keys, valueSize, folder } = settings;
  const workloads = named(WORKLOADS, only);
  const seconds = wholeSeconds(settings.seconds);
  const certificates = mkdtempSync(join(tmpdir(), 'kvasir-bench-tls-'));
  const pem = join(certificates, 'server.pem');
  const results: ScenarioResult[] = [];
  try {
    writeCertificate(pem);
    // A second build of Valkey may lack TLS, so it is left out of the TLS rows.
    const hasTls = ({ id }: ServerProgram): boolean => id !== 'valkey2' && workloads.some(({ tls }) => tls);
    const sides: Side[] = [];
    for (const program of programs) sides.push(await start(program, settings, hasTls(program) ? pem : null));
    for (const { title, depth, words, tls, tlsGroup, reconnects, login = [] } of workloads) {
      process.stderr.write(`${title}\n`);
      const environment = tlsGroup ? clientGroupEnvironment(certificates, tlsGroup) : {};
      const capable = sides.filter(({ server }) => !tls || hasTls(server.program));
      const samples = await sampleRounds(capable, rounds, ({ server, tlsPort }) => {
        server.resume();
        const load = () =>
          benchmark.invoke(
            [server],
            [
              ...(tls ? ['-p', tlsPort, '--tls', '--cacert', pem, '--warmup', 1] : ['-p', server.port]),
              ...['-c', CLIENTS, '-r', keys, '-d', valueSize, '-P', depth, '--duration', seconds],
              ...['-k', reconnects ? 0 : 1],
              ...[...login, '--', ...words],
            ],
            environment,
          );
        const sample = !tls
          ? load()
          : reconnects
            ? mainThreadOnly(server, load)
            : withoutHandshakes(server, load());
        return sample.finally(() => server.pause());
      });
      results.push(compareRates(title, programs, samples));
    }
  } finally {
    rmSync(certificates, { recursive: true, force: true });
  }
  publish(folder, 'access.md', [
    '# TLS, users and functions',
    `${provenance(`--access --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. ${CLIENTS} clients of valkey-benchmark, ` +
      `${keys} keys with values of ${valueSize} B; alternating rounds. Only the rows of new connections count handshakes. ` +
      `For new TLS connections, CPU time is that of the main thread. Kvasir uses Node's OpenSSL ${process.versions.openssl}.`,
    comparisonTable(results),
    LEGEND,
  ]);
}
