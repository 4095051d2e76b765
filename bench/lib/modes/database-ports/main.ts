/** What the port of a database costs: on its owner, through a relay, for a new connection, by the thousand, and in a move. */
import { named } from '../../filter.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, provenance, publish, significant, versions } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { RespClient } from '../../servers/resp.js';
import { freePort, type ServerProgram } from '../../servers/server.js';
import { oneUrlParagraphs, type PortKind } from '../group/one-url.js';
import { startFilled } from '../group/replicated.js';
import { manyPortsParagraphs } from './many.js';
import { moveParagraphs } from './move.js';

/** Database 0 is whole, so that the load needs no SELECT on any port. */
const DATABASE_PORT: PortKind = {
  name: "The database's port",
  arguments: (port) => ['--first-whole-database', '0', '--database-ports', '0', `${port}`],
};
const CONNECTIONS = 500;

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

async function connectionParagraphs(kvasir: ServerProgram, settings: ModeSettings): Promise<string[]> {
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
  const table = markdownTable(
    routes.map(({ title }, i) => ({
      Route: title,
      µs: significant(median(samples[i]!) * 1000),
      'of own port': (median(samples[i]!) / median(samples[0]!)).toFixed(2),
    })),
  );
  return [
    '## A new connection and its first reply',
    table,
    `Each round opens ${CONNECTIONS} connections in turn, from Node. A relay first asks the owner whether it serves the database.`,
  ];
}

const PARTS: readonly {
  name: string;
  measure(kvasir: ServerProgram, settings: ModeSettings): Promise<string[]>;
}[] = [
  { name: 'relay', measure: (_, settings) => oneUrlParagraphs(settings, DATABASE_PORT) },
  { name: 'connections', measure: connectionParagraphs },
  { name: 'many', measure: manyPortsParagraphs },
  { name: 'move', measure: moveParagraphs },
];

export async function databasePortsBench(settings: ModeSettings): Promise<void> {
  const { programs, rounds, seconds, folder, only } = settings;
  const kvasir = programs.find(({ id }) => id === 'kvasir');
  if (kvasir === undefined) throw new Error('--database-ports needs Kvasir');
  const options = `--database-ports${only.length > 0 ? ` --only ${only}` : ''} --rounds ${rounds} --seconds ${seconds}`;
  const paragraphs = [
    '# The ports of databases',
    `${provenance(options)}; ${versions(programs)}. ` +
      'For the relay, Kvasir runs as a group of three, whose primary owns the database. A cluster has the same relay. ' +
      'Figures are medians of alternating rounds, unless stated.',
  ];
  for (const { name, measure } of named(PARTS, only)) {
    process.stderr.write(`${name}\n`);
    paragraphs.push(...(await measure(kvasir, settings)));
  }
  publish(folder, 'database-ports.md', paragraphs);
}
