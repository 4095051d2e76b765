/** What the port of a database costs: on its owner, through a relay, for a new connection, and in memory. */
import { parseInfo } from '../../../src/base/info-text.js';
import { sampleRounds } from '../load/rounds.js';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, significant, versions } from '../report/format.js';
import { median } from '../report/stats.js';
import { RespClient } from '../servers/resp.js';
import { BenchServer, freePort, type ServerProgram } from '../servers/server.js';
import { oneUrlParagraphs, type PortKind } from './group/one-url.js';
import { startFilled } from './group/replicated.js';

/** Database 0 is whole, so that the load needs no SELECT on any port. */
const DATABASE_PORT: PortKind = {
  name: "The database's port",
  arguments: (port) => ['--first-whole-database', '0', '--database-ports', '0', `${port}`],
};
const CONNECTIONS = 500;
const MANY_PORTS = 1000;
/** Below the ports that the system hands out. */
const FIRST_OF_MANY_PORTS = 9000;

async function timeConnections(port: number): Promise<number> {
  const times: number[] = [];
  for (let i = 0; i < CONNECTIONS; i++) {
    const began = performance.now();
    const client = await RespClient.open(port);
    await client.command('PING');
    times.push(performance.now() - began);
    client.close();
  }
  return median(times);
}

async function connectionTable(kvasir: ServerProgram, settings: ModeSettings): Promise<string> {
  const ports = [await freePort(), await freePort(), await freePort()] as const;
  const servers = await startFilled(
    kvasir,
    { ...settings, keys: 1 },
    settings.cores[0],
    ports.map(DATABASE_PORT.arguments),
  );
  const routes = [
    { title: "The primary's own port", port: servers[0].port },
    { title: `${DATABASE_PORT.name} of the primary`, port: ports[0] },
    { title: `${DATABASE_PORT.name} of a replica`, port: ports[1] },
  ];
  const samples = await sampleRounds(routes, settings.rounds, ({ port }) => timeConnections(port));
  for (const server of servers) server.kill();
  return markdownTable(
    routes.map(({ title }, i) => ({
      Route: title,
      µs: significant(median(samples[i]!) * 1000),
      'of own port': (median(samples[i]!) / median(samples[0]!)).toFixed(2),
    })),
  );
}

async function memoryTable(kvasir: ServerProgram, { cores, rounds }: ModeSettings): Promise<string> {
  const sides = [
    { title: 'None', args: [] },
    { title: `${MANY_PORTS}`, args: ['--database-ports', `0-${MANY_PORTS - 1}`, `${FIRST_OF_MANY_PORTS}`] },
  ];
  const samples = await sampleRounds(sides, rounds, async ({ args }) => {
    const whole = ['--databases', `${MANY_PORTS}`, '--first-whole-database', '0'];
    const server = await BenchServer.start(kvasir, cores[0], [...whole, ...args]);
    const info = parseInfo(await server.client.command('INFO', 'memory'));
    server.kill();
    return Number(info.used_memory_rss) / 2 ** 20;
  });
  return markdownTable(
    sides.map(({ title }, i) => ({ Ports: title, 'Resident MB': median(samples[i]!).toFixed(1) })),
  );
}

export async function databasePortsBench(settings: ModeSettings): Promise<void> {
  const { programs, rounds, seconds, folder } = settings;
  const kvasir = programs.find(({ id }) => id === 'kvasir');
  if (kvasir === undefined) throw new Error('--database-ports needs Kvasir');
  publish(folder, 'database-ports.md', [
    '# The ports of databases',
    `${provenance(`--database-ports --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. ` +
      'Kvasir runs as a group of three, whose primary owns the database. A cluster has the same relay. ' +
      'All figures are medians of alternating rounds.',
    ...(await oneUrlParagraphs(settings, DATABASE_PORT)),
    '## A new connection and its first reply',
    await connectionTable(kvasir, settings),
    `Each round opens ${CONNECTIONS} connections in turn, from Node. A relay first asks the owner whether it serves the database.`,
    `## The memory of a server with ${MANY_PORTS} databases`,
    await memoryTable(kvasir, settings),
  ]);
}
