/** The cost of reaching the primary through one URL: a port of a group that leads to it, and Valkey behind HAProxy. */
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findOnPath } from '../../../../scripts/peers.js';
import type { Work } from '../../load/dataset.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, significant } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { until } from '../../servers/nodes.js';
import { RespClient } from '../../servers/resp.js';
import { type BenchServer, freePort } from '../../servers/server.js';
import { caughtUp, type Servers, startFilled } from './replicated.js';

const LOADS = [
  { title: 'GET', send: 'get', clients: 50, pipeline: 1 },
  { title: 'SET', send: 'set', clients: 50, pipeline: 1 },
  { title: 'GET, one client', send: 'get', clients: 1, pipeline: 1 },
  { title: 'GET, depth 32', send: 'get', clients: 50, pipeline: 32 },
] as const;

export interface PortKind {
  readonly name: string;
  /** Those that give a node this port. */
  arguments(port: number): string[];
}

const FAILOVER_PORT: PortKind = {
  name: '`failover-port`',
  arguments: (port) => ['--failover-port', `${port}`],
};

/** The CPU time that a process has used so far, in µs. */
type CpuClock = () => number;

interface Route {
  readonly title: string;
  readonly servers: Servers;
  /** The connections take these in turn. */
  readonly ports: readonly number[];
  /** The process that passes all requests on, if there is one. */
  readonly relay?: CpuClock;
  /** A process that is not one of the servers. */
  readonly proxy?: CpuClock;
}

const clockOf =
  (server: BenchServer): CpuClock =>
  () =>
    server.usage().cpuUs;

async function startHaproxy(target: BenchServer, core: number) {
  const program = findOnPath('haproxy', ['/usr/sbin']);
  if (program === undefined) throw new Error("haproxy is not on PATH. Debian's package has that name.");
  const [folder, port] = [mkdtempSync(join(tmpdir(), 'kvasir-bench-')), await freePort()];
  const lines = [
    ...['global', 'nbthread 1', 'maxconn 1000', 'listen primary', 'mode tcp', `bind 127.0.0.1:${port}`],
    ...['timeout connect 2s', 'timeout client 1h', 'timeout server 1h', `server a 127.0.0.1:${target.port}`],
  ];
  writeFileSync(join(folder, 'haproxy.cfg'), `${lines.join('\n')}\n`);
  const child = spawn('taskset', ['-c', `${core}`, program, '-db', '-f', join(folder, 'haproxy.cfg')], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const stop = (): void => {
    process.off('exit', stop);
    child.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true });
  };
  process.on('exit', stop);
  await until('HAProxy', async () => {
    const client = await RespClient.open(port).catch(() => null);
    client?.close();
    return client !== null;
  });
  const clock: CpuClock = () =>
    Number(readFileSync(`/proc/${child.pid}/schedstat`, 'utf8').split(' ')[0]) / 1000;
  return { port, clock, stop };
}

async function measure(route: Route, load: (typeof LOADS)[number], settings: ModeSettings, round: number) {
  const { own, keys, valueSize, seconds, warmup } = settings;
  const work: Work = { send: load.send, keyspace: keys, valueSize };
  const run = (duration: number) =>
    own.run(route.servers[0], {
      ...load,
      work,
      ports: route.ports,
      seconds: duration,
      warmup: 0,
      seed: round + 1,
    });
  // A run of its own, so that the clocks see only the measured requests.
  if (warmup > 0) await run(warmup);
  const clocks = [...route.servers.map(clockOf), route.proxy ?? (() => 0)];
  const read = () => [clocks.reduce((sum, clock) => sum + clock(), 0), route.relay?.() ?? 0] as const;
  const before = read();
  const { throughput, p99Us } = await run(seconds);
  const after = read();
  await caughtUp(route.servers);
  const requests = throughput! * seconds;
  return {
    rate: throughput!,
    p99Us: p99Us!,
    cpuUs: (after[0] - before[0]) / requests,
    relayUs: (after[1] - before[1]) / requests,
  };
}

export async function oneUrlParagraphs(settings: ModeSettings, kind = FAILOVER_PORT): Promise<string[]> {
  const { programs, cores, rounds, keys, valueSize } = settings;
  const routedPorts = [await freePort(), await freePort(), await freePort()];
  const routes: Route[] = [];
  const stops: (() => void)[] = [];
  for (const program of programs) {
    const servers = await startFilled(program, settings, cores[0], routedPorts.map(kind.arguments));
    const ownPort = { servers, ports: [servers[0].port] };
    stops.push(...servers.map((server) => () => server.kill()));
    if (program.id === 'kvasir') {
      routes.push(
        { ...ownPort, title: "Kvasir, the primary's own port" },
        { servers, title: `${kind.name} of the primary`, ports: routedPorts.slice(0, 1) },
        {
          servers,
          title: `${kind.name} of a replica`,
          ports: routedPorts.slice(1, 2),
          relay: clockOf(servers[1]!),
        },
        { servers, title: `${kind.name} of all three`, ports: routedPorts },
      );
    } else {
      const { port, clock, stop } = await startHaproxy(servers[0], cores[0]);
      stops.push(stop);
      routes.push(
        { ...ownPort, title: "Valkey, the primary's own port" },
        { servers, title: 'Valkey behind HAProxy', ports: [port], relay: clock, proxy: clock },
      );
    }
  }
  const rows: Record<string, string>[] = [];
  for (const load of LOADS) {
    process.stderr.write(`one URL: ${load.title}\n`);
    const used = routes.filter(({ ports }) => ports.length <= load.clients);
    const samples = await sampleRounds(used, rounds, (route, round) => measure(route, load, settings, round));
    for (const [i, route] of used.entries()) {
      const of = (field: 'rate' | 'p99Us' | 'cpuUs' | 'relayUs', index = i) =>
        median(samples[index]!.map((sample) => sample[field]));
      const ownPort = used.findIndex(({ servers }) => servers === route.servers);
      rows.push({
        Load: i === 0 ? load.title : '',
        Route: route.title,
        'k/s': significant(of('rate') / 1000),
        'of own port': (of('rate') / of('rate', ownPort)).toFixed(2),
        'p99 ms': significant(of('p99Us') / 1000),
        'CPU µs': significant(of('cpuUs')),
        // Under writes, a replica's time includes applying them.
        "relay's µs": route.relay === undefined || load.send === 'set' ? '' : significant(of('relayUs')),
      });
    }
  }
  for (const stop of stops) stop();
  return [
    '## One URL for the primary, without persistence',
    markdownTable(rows),
    'The three servers of a side and HAProxy share one core, and kvasir-load has the other. A relay on a host of its own would cost ' +
      'less of the rate. The CPU time is that of all these processes for one request, and the last column is the share of the ' +
      `replica or HAProxy. HAProxy has one thread, in TCP mode. 50 clients unless stated; ${keys} keys with values of ${valueSize} B.`,
  ];
}
