/** `npm run bench:journal`: writes what the default settings and the journal cost, and how long a recovery takes. */
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { median } from '../../../src/cli/benchmark/statistics.js';
import { encode, infoField } from '../servers/resp.js';
import { BenchServer, describeProgram, killAllServers } from '../servers/server.js';
import { benchmarkSection, pageHead } from './benchmark-page.js';

const PAGE = 'bench/results/journal.md';
const LOADS = {
  '64 B': '--commands set',
  '4 KB': '--commands set --value-size 4096 --keys 20000',
};
/** A larger journal would start a save. */
const JOURNAL_BYTES = 240e6;
const KEYS = 20_000;
const RESTARTS = 3;

const kvasir = describeProgram('kvasir', 'bin/kvasir-server');
const start = (journal: 'yes' | 'no', data?: string): Promise<BenchServer> =>
  BenchServer.start(
    kvasir,
    `0-${availableParallelism() - 1}`,
    ['--save', '3600 1', '--journal', journal],
    data,
  );

async function recoveryRow(valueSize: number): Promise<string> {
  let server = await start('yes');
  const value = 'x'.repeat(valueSize);
  let [writes, bytes] = [0, 0];
  while (bytes < JOURNAL_BYTES) {
    const requests = Array.from({ length: 2000 }, () => encode(['SET', `key:${writes++ % KEYS}`, value]));
    await server.client.exchange(requests.join(''), requests.length);
    bytes = Number(infoField(await server.client.command('INFO', 'persistence'), 'journal_size'));
  }
  const seconds: number[] = [];
  for (let restart = 0; restart < RESTARTS; restart++) {
    server = await start('yes', await server.stop());
    if (!server.log.includes(`has added ${writes} writes`))
      throw new Error(`Writes are missing:\n${server.log}`);
    seconds.push(server.firstReplyMs / 1000);
  }
  server.kill();
  const time = median(seconds);
  const cells = [
    `${valueSize} B`,
    writes,
    (bytes / 1e6).toFixed(0),
    time.toFixed(2),
    ((time * 1e9) / bytes).toFixed(1),
  ];
  return `| ${cells.join(' | ')} |\n`;
}

process.on('exit', killAllServers);
let page = pageHead('The journal', 'bench:journal');
for (const [size, options] of Object.entries(LOADS))
  page += benchmarkSection(`Default settings, values of ${size}`, `--persistence defaults ${options}`);
page += benchmarkSection(
  'Default settings, one client',
  '--persistence defaults --commands set --clients 1 --pipeline 1',
);
for (const [size, options] of Object.entries(LOADS)) {
  const servers = [await start('yes'), await start('no')];
  const addresses = servers.map(({ port }) => `127.0.0.1:${port}`);
  page += benchmarkSection(`\`journal yes\` over \`journal no\`, values of ${size}`, options, addresses);
  killAllServers();
}
page += `
## Recovery

SETs on ${KEYS} keys fill the journal, and the server is killed. The time is from the new process's start to its first reply, with the
files in the page cache; medians of ${RESTARTS} restarts.

| Value | Writes | Journal, MB | Seconds | Seconds per GB |
|---|--:|--:|--:|--:|
${await recoveryRow(64)}${await recoveryRow(4096)}`;
writeFileSync(PAGE, page);
console.log(page);
