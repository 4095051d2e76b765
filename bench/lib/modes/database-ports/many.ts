/** What a thousand ports cost a server whose clients do not use them. */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, significant } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';

const PORTS = 1000;
/** Below the ports that the system hands out. */
const FIRST_PORT = 9000;
const WHOLE = ['--databases', `${PORTS}`, '--first-whole-database', '0'];
const SIDES = [
  { title: 'None', args: [] },
  { title: `${PORTS}`, args: ['--database-ports', `0-${PORTS - 1}`, `${FIRST_PORT}`] },
];

async function measure(kvasir: ServerProgram, args: readonly string[], settings: ModeSettings) {
  const { cores, own, seconds, warmup } = settings;
  const server = await BenchServer.start(kvasir, cores[0], [...WHOLE, ...args]);
  const megabytes = (await server.settledResidentBytes()) / 2 ** 20;
  const mainThreadUs = () => server.usage([`${server.pid}`]).cpuUs;
  const before = mainThreadUs();
  await sleep(seconds * 1000);
  const idleUs = (mainThreadUs() - before) / seconds;
  const work = { send: ['PING'], keyspace: 1, valueSize: 1 };
  const { throughput } = await own.run(server, { work, clients: 1, pipeline: 1, seconds, warmup, seed: 1 });
  // The next server needs the same ports.
  rmSync(await server.stop(), { recursive: true });
  return { megabytes, idleUs, requestUs: 1e6 / throughput! };
}

export async function manyPortsParagraphs(kvasir: ServerProgram, settings: ModeSettings): Promise<string[]> {
  const samples = await sampleRounds(SIDES, settings.rounds, ({ args }) => measure(kvasir, args, settings));
  const rows = SIDES.map(({ title }, i) => {
    const of = (field: 'megabytes' | 'idleUs' | 'requestUs') =>
      significant(median(samples[i]!.map((sample) => sample[field])));
    return {
      Ports: title,
      'Resident MB': of('megabytes'),
      'Idle CPU µs a second': of('idleUs'),
      'µs a PING': of('requestUs'),
    };
  });
  return [
    `## A server with ${PORTS} whole databases`,
    markdownTable(rows),
    "One client sends the PINGs to the server's own port, so each takes an iteration of the event loop. The CPU time is that of " +
      "the main thread. Resident memory leaves out the kernel's sockets.",
  ];
}
