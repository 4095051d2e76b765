/** Measures `rest-port` beside a node:http server that reads each request and sends a fixed response. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import type { ModeSettings } from '../options.js';
import { provenance, publishTable, versions } from '../report/format.js';
import { median } from '../report/stats.js';
import { BenchServer, freePort } from '../servers/server.js';

const TOKEN = 'benchmark';
/** V8 needs about this many to optimize either server. */
const WARMUP_REQUESTS = 20_000;
const PLAIN_SERVER = `const [port, body] = process.argv.slice(1);
  require('node:http').createServer((request, response) => request.resume().on('end', () => {
    response.writeHead(200, { 'Content-Type': 'application/json', 'Content-Length': body.length }).end(body);
  })).listen(port, '127.0.0.1', () => console.log())`;

interface Row {
  readonly name: string;
  readonly clients: number;
  readonly path: string;
  readonly body: unknown;
  readonly reply: unknown;
}

interface Sample {
  readonly rate: number;
  readonly cpuUs: number;
}

function rowsFor(value: string): Row[] {
  const get = { path: '/', body: ['get', 'key'], reply: { result: btoa(value) } };
  return [
    { name: 'GET', clients: 50, ...get },
    { name: 'SET', clients: 50, path: '/', body: ['set', 'key', value], reply: { result: 'OK' } },
    {
      name: 'pipeline of 10 GET',
      clients: 50,
      path: '/pipeline',
      body: Array(10).fill(get.body),
      reply: Array(10).fill(get.reply),
    },
    { name: 'GET', clients: 1, ...get },
  ];
}

/** Sends one request after the other until `deadline`, checks each response, and returns their number. */
function runClient(port: number, row: Row, deadline: number): Promise<number> {
  const [body, reply] = [JSON.stringify(row.body), JSON.stringify(row.reply)];
  const request = Buffer.from(
    `POST ${row.path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer ${TOKEN}\r\nUpstash-Encoding: base64\r\n` +
      `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  );
  return new Promise((resolve, reject) => {
    const buffer = Buffer.alloc(65_536);
    let response = '';
    let count = 0;
    const callback = (length: number): boolean => {
      response += buffer.toString('latin1', 0, length);
      if (!response.endsWith(reply)) return true;
      response = '';
      count++;
      if (performance.now() < deadline) socket.write(request);
      else socket.end(() => resolve(count));
      return true;
    };
    const socket = connect({ port, host: '127.0.0.1', noDelay: true, onread: { buffer, callback } });
    socket.on('error', reject).on('close', () => reject(new Error(`unexpected response: ${response}`)));
    socket.setTimeout(5000, () => socket.destroy()).write(request);
  });
}

function cpuUsOf(pid: number): number {
  const nsOf = (thread: string) =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nsOf(thread) / 1000, 0);
}

async function sample(
  { pid, port }: { pid: number; port: number },
  row: Row,
  seconds: number,
): Promise<Sample> {
  const [began, cpuBefore] = [performance.now(), cpuUsOf(pid)];
  const counts = await Promise.all(
    Array.from({ length: row.clients }, () => runClient(port, row, began + seconds * 1000)),
  );
  const total = counts.reduce((sum, count) => sum + count);
  return { rate: (1000 * total) / (performance.now() - began), cpuUs: (cpuUsOf(pid) - cpuBefore) / total };
}

async function measure(
  { serverCore, rounds, seconds }: ModeSettings,
  kvasir: { pid: number; port: number },
  row: Row,
): Promise<string[]> {
  const port = await freePort();
  const plain = spawn('taskset', [
    '-c',
    `${serverCore}`,
    process.execPath,
    '-e',
    PLAIN_SERVER,
    `${port}`,
    JSON.stringify(row.reply),
  ]);
  try {
    await once(plain.stdout, 'readable');
    const servers = [kvasir, { pid: plain.pid!, port }].map((server) => ({
      ...server,
      samples: [] as Sample[],
    }));
    for (const server of servers)
      for (let sent = 0; sent < WARMUP_REQUESTS;) sent += (await sample(server, row, 1)).rate;
    for (let round = 0; round < rounds; round++)
      for (const server of round % 2 === 0 ? servers : servers.toReversed())
        server.samples.push(await sample(server, row, seconds));
    const medians = (field: keyof Sample) =>
      servers.map(({ samples }) => median(samples.map((one) => one[field])));
    const rates = medians('rate');
    return [
      row.name,
      `${row.clients}`,
      ...rates.map((rate) => Math.round(rate).toLocaleString('en')),
      (rates[0]! / rates[1]!).toFixed(2),
      ...medians('cpuUs').map((us) => us.toFixed(1)),
    ];
  } finally {
    plain.kill();
  }
}

export async function restBench(settings: ModeSettings): Promise<void> {
  const { programs, serverCore, valueSize, rounds, seconds, folder } = settings;
  const port = await freePort();
  const server = await BenchServer.start(programs[0]!, serverCore, [
    '--rest-port',
    `${port}`,
    '--requirepass',
    TOKEN,
  ]);
  const rows: string[][] = [];
  try {
    const value = 'x'.repeat(valueSize);
    await server.client.command('SET', 'key', value);
    for (const row of rowsFor(value)) rows.push(await measure(settings, { pid: server.pid, port }, row));
  } finally {
    server.kill();
  }
  const head = [
    '# Commands over HTTP',
    '',
    `${provenance('--rest')}; ${versions(settings.programs.slice(0, 1))}; one key of ${valueSize} B, with a password; medians of ${rounds} runs of ${seconds} s. ` +
      'The `node:http` server reads each request and sends the same response, without parsing the body. Each server has one core.',
    '',
    '| request | connections | Kvasir, requests/s | `node:http`, requests/s | ratio | Kvasir, CPU µs | `node:http`, CPU µs |',
    '|---|---:|---:|---:|---:|---:|---:|',
  ];
  publishTable(folder, 'rest.md', head, rows);
}
