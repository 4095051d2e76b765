/**
 * What stands between clients and commands, beside Valkey with the same settings: TLS, rules for users, I/O threads; and functions of
 * which Kvasir's are in JavaScript. Judged by the server's CPU time per request under valkey-benchmark, from the moment when all its
 * clients are connected: fifty handshakes of TLS can cost as much as all requests of a second.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ComparisonSettings, capture, parseBenchmarkOutput } from './load.js';
import { until } from './nodes.js';
import { provenance, publishTable } from './report.js';
import { infoField } from './resp.js';
import { named } from './scenarios.js';
import { BenchServer, freePort, type ServerProgram } from './server.js';
import { median } from './stats.js';

const KEYS = 1_000_000;
const VALUE_BYTES = 64;
const CLIENTS = 50;
/** So often each login has its turn with the same server. */
const LOGIN_TURNS = 10;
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
  readonly program: ServerProgram;
  /** What it is told before. */
  readonly setup: readonly (readonly string[])[];
  /** Who sends the load, in words of valkey-benchmark: one after the other to the same server. */
  readonly logins: readonly (readonly string[])[];
}

interface Comparison {
  readonly name: string;
  readonly title: string;
  readonly limit: number;
  readonly depth: number;
  readonly words: readonly string[];
  readonly tls?: boolean;
  /** Server and load have both cores. */
  readonly ioThreads?: boolean;
  /** The first login of the first is judged by the cheapest of all others. */
  sides(programs: readonly ServerProgram[]): Side[];
}

const plain = (program: ServerProgram): Side => ({ program, setup: [], logins: [[]] });
const alike = (programs: readonly ServerProgram[]) => programs.map(plain);

const COMPARISONS: readonly Comparison[] = [
  {
    ...{
      name: 'function',
      title: 'FCALL of three calls, JavaScript against Lua, depth 32',
      limit: 0.45,
      depth: 32,
    },
    words: ['FCALL', 'three', '1', 'key:__rand_int__', '__data__'],
    sides: (programs) =>
      programs.map((program) => ({
        ...plain(program),
        setup: [['FUNCTION', 'LOAD', program.id === 'kvasir' ? JAVASCRIPT : LUA]],
      })),
  },
  ...[1, 32].flatMap((depth) =>
    [GET, SET].map((words): Comparison => {
      const command = words[0]!;
      const name = `tls-${command.toLowerCase()}-${depth}`;
      const title = `${command} over TLS, depth ${depth}`;
      return { name, title, limit: 1, depth, words, tls: true, sides: alike };
    }),
  ),
  {
    ...{ name: 'acl', title: 'GET by one of 20 users with ACL rules, depth 32' },
    ...{ limit: 1.03, depth: 32, words: GET },
    sides: ([program]) => [
      { program: program!, setup: USERS, logins: [['--user', 'user:7', '-a', 'secret'], []] },
    ],
  },
  ...[
    { name: 'io-threads-get', title: 'GET with io-threads 2', words: GET, depth: 1 },
    { name: 'io-threads-set', title: 'SET with io-threads 2, depth 16', words: SET, depth: 16 },
  ].map((one): Comparison => ({ ...one, limit: 1, ioThreads: true, sides: alike })),
];

/** Resolves when the clients of a load are connected, or it has ended. */
async function connected(server: BenchServer, load: Promise<unknown>): Promise<void> {
  let ended = false;
  const end = () => {
    ended = true;
  };
  load.then(end, end);
  const all = async () => {
    const clients = infoField(await server.client.command('INFO', 'clients'), 'connected_clients');
    // Ours is one of them.
    return Number(clients) > CLIENTS;
  };
  await until('the clients are connected', async () => ended || (await all()), 60, 2);
}

/** CPU time per request, in µs: samples for each login. */
async function measure(
  settings: ComparisonSettings,
  comparison: Comparison,
  { program, setup, logins }: Side,
  certificates: string,
): Promise<number[][]> {
  const [core, loadCore] = comparison.ioThreads
    ? [settings.cores.join(), settings.cores.join()]
    : settings.cores;
  const serverArgs: string[] = comparison.ioThreads ? ['--io-threads', '2'] : [];
  const connection: string[] = [];
  let port: number | null = null;
  if (comparison.tls) {
    port = await freePort();
    const [key, certificate] = ['key.pem', 'certificate.pem'].map((file) => join(certificates, file));
    serverArgs.push('--tls-port', `${port}`, '--tls-key-file', key!, '--tls-cert-file', certificate!);
    serverArgs.push('--tls-ca-cert-file', certificate!, '--tls-auth-clients', 'no');
    connection.push('--tls', '--cacert', certificate!);
  }
  const server = await BenchServer.start(program, core!, serverArgs);
  try {
    for (const command of setup) await server.client.command(...command);
    const run = async (words: readonly string[], depth: number, options: readonly string[]) => {
      const fixed = `-p ${port ?? server.port} -c ${CLIENTS} -r ${KEYS} -d ${VALUE_BYTES}`.split(' ');
      const args = [...fixed, ...connection, '-P', `${depth}`, ...options, '--', ...words];
      return parseBenchmarkOutput(
        await capture('taskset', ['-c', `${loadCore}`, settings.benchmark, ...args]),
      );
    };
    // Random keys: three times as many SETs leave one of twenty unset.
    await run(SET, 100, ['-n', `${3 * KEYS}`]);
    const duration = ['--duration', `${Math.max(1, Math.round(settings.seconds))}`];
    const load = (login: readonly string[]) =>
      run(comparison.words, comparison.depth, [...duration, ...login]);
    await load([]);
    const costs: number[][] = logins.map(() => []);
    // What the machine does in one second would decide between two logins that differ by a few per cent.
    for (let turn = 0; turn < (logins.length > 1 ? LOGIN_TURNS : 1); turn++) {
      const order = [...logins.entries()];
      for (const [at, login] of turn % 2 === 0 ? order : order.reverse()) {
        const running = load(login);
        await connected(server, running);
        const before = server.usage().cpuUs;
        const { requests } = await running;
        costs[at]!.push((server.usage().cpuUs - before) / requests);
      }
    }
    return costs;
  } finally {
    server.kill();
  }
}

export async function accessBench(settings: ComparisonSettings): Promise<void> {
  const { programs, cores, only, rounds, folder } = settings;
  const certificates = mkdtempSync(join(tmpdir(), 'kvasir-bench-tls-'));
  const files = ['-keyout', join(certificates, 'key.pem'), '-out', join(certificates, 'certificate.pem')];
  const about = ['-newkey', 'rsa:2048', '-nodes', '-days', '2', '-subj', '/CN=localhost'];
  const rows: string[][] = [];
  try {
    execFileSync('openssl', ['req', '-x509', ...about, ...files], { stdio: 'ignore' });
    for (const comparison of named(COMPARISONS, only)) {
      const sides = comparison.sides(programs);
      const samples: number[][][] = sides.map(({ logins }) => logins.map(() => []));
      for (let i = 0; i < rounds; i++) {
        process.stderr.write(`${comparison.title}: round ${i + 1}\n`);
        // Who comes first may get memory that the machine has to find.
        const order = [...sides.entries()];
        for (const [at, side] of i % 2 === 0 ? order : order.reverse()) {
          // A build without TLS does not start.
          const costs = measure(settings, comparison, side, certificates);
          const found = await (at > 1 ? costs.catch(() => [[Number.POSITIVE_INFINITY]]) : costs);
          for (const [login, some] of found.entries()) samples[at]![login]!.push(...some);
        }
      }
      const [ours, ...others] = samples.flat().map((list) => median(list));
      const best = Math.min(...others);
      const ratio = ours! / best;
      rows.push([
        comparison.title,
        ...[ours!, best].map((us) => us.toFixed(2)),
        `${ratio.toFixed(2)}`,
        `${comparison.limit} ${ratio <= comparison.limit ? 'met' : 'missed'}`,
      ]);
    }
  } finally {
    rmSync(certificates, { recursive: true, force: true });
  }
  const head = [
    '# TLS, users, I/O threads and functions',
    '',
    `${provenance('--access')}; the server on core ${cores[0]}, valkey-benchmark on core ${cores[1]}, with I/O threads both on both; ${CLIENTS} ` +
      `clients, 1 M keys, ${VALUE_BYTES} B; CPU time of the server per request, medians of ${rounds} rounds. Of several builds of Valkey ` +
      'the fastest counts.',
    '',
    '| scenario | Kvasir, µs | baseline, µs | ratio | target |',
    '|---|---:|---:|---:|---:|',
  ];
  publishTable(folder, 'access.md', head, rows);
}
