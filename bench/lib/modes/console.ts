/**
 * Measures the throughput cost of an open console plus one metrics scrape per second. The console's requests
 * are replayed, because a browser would need a third core.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { strings } from '../load/dataset.js';
import type { ModeSettings } from '../options.js';
import { provenance, publishTable } from '../report/format.js';
import { median } from '../report/stats.js';
import { until } from '../servers/nodes.js';
import { BenchServer, freePort } from '../servers/server.js';

/**
 * A run lasts as long as the console's longest polling interval, so that it has each request in its usual
 * proportion.
 */
const RUN_SECONDS = 20;

interface Poll {
  path: string;
  everySeconds: number;
  init?: RequestInit;
}

function api(name: string, input: object, everySeconds: number): Poll {
  const init = {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(input),
  };
  return { path: `/api/${name}`, everySeconds, init };
}

const OVERVIEW = [{ path: '/metrics', everySeconds: 1 }, api('stats', { node: '', latency: true }, 1)];
const CLUSTER = [...OVERVIEW, api('cluster', { migrations: true }, 2), api('slot-load', {}, 20)];

async function replay(port: number, { path, everySeconds, init }: Poll): Promise<void> {
  const requests = Array.from({ length: RUN_SECONDS / everySeconds }, async (_, i) => {
    await sleep(500 + i * everySeconds * 1000);
    const response = await fetch(`http://127.0.0.1:${port}${path}`, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${text}`);
  });
  await Promise.all(requests);
}

async function measure(settings: ModeSettings, clustered: boolean): Promise<string[]> {
  const { programs, own: load, savedKeys: keys, valueSize, rounds, serverCore } = settings;
  const title = clustered ? 'cluster screen, all slots on one node' : 'overview';
  const port = await freePort();
  const clusterArgs = clustered ? ['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`] : [];
  const server = await BenchServer.start(programs[0]!, serverCore, [
    '--http-port',
    `${port}`,
    ...clusterArgs,
  ]);
  try {
    if (clustered) await server.client.command('CLUSTER', 'ADDSLOTSRANGE', '0', '16383');
    await until('the server is ready', async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).ok);
    await load.fill(server, strings(keys, valueSize).steps);
    const throughput = async (watched: boolean): Promise<number> => {
      const work = { send: 'get', keyspace: keys, valueSize };
      const polls = clustered ? CLUSTER : OVERVIEW;
      const [sample] = await Promise.all([
        load.run(server, { work, clients: 50, pipeline: 32, seconds: RUN_SECONDS, warmup: 0.25, seed: 1 }),
        ...(watched ? polls.map((poll) => replay(port, poll)) : []),
      ]);
      return sample.throughput!;
    };
    await throughput(true);
    const alone: number[] = [];
    const watched: number[] = [];
    for (let round = 0; round < rounds; round++) {
      process.stderr.write(`${title}: round ${round + 1}\n`);
      for (const samples of round % 2 === 0 ? [alone, watched] : [watched, alone])
        samples.push(await throughput(samples === watched));
    }
    const costs = alone.map((rate, i) => 100 * (1 - watched[i]! / rate));
    return [
      title,
      ...[alone, watched].map((samples) => Math.round(median(samples)).toLocaleString('en')),
      `${median(costs).toFixed(1)}%`,
      `${Math.min(...costs).toFixed(1)} to ${Math.max(...costs).toFixed(1)}%`,
    ];
  } finally {
    server.kill();
  }
}

export async function consoleBench(settings: ModeSettings): Promise<void> {
  const { savedKeys: keys, valueSize, rounds, folder } = settings;
  const rows = [await measure(settings, false), await measure(settings, true)];
  const head = [
    '# An open console and one scrape a second',
    '',
    `${provenance('--console')}; GET at depth 32 from 50 clients, ${keys.toLocaleString('en')} keys of ${valueSize} B; ` +
      `medians of ${rounds} pairs of ${RUN_SECONDS} s runs on one server with \`http-port\` set. The console's requests are replayed without a browser.`,
    '',
    '| screen | alone, requests/s | watched, requests/s | cost | range |',
    '|---|---:|---:|---:|---:|',
  ];
  publishTable(folder, 'console.md', head, rows);
}
