/** Compares Kvasir with Redis on the events that name a hash's fields, from the first write to the last message. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, versions } from '../report/format.js';
import { compareSides } from '../report/sides.js';
import { encode } from '../servers/resp.js';
import { BenchServer, type ServerProgram } from '../servers/server.js';

const BATCH = 1000;
const END = 'end-of-trial';
const EXPIRY_DELAY_MS = 1500;

interface Workload {
  readonly name: string;
  readonly flags: string;
  /** Returns the work that is timed. */
  prepare(server: BenchServer, count: number): Promise<() => Promise<void>>;
}

const range = (count: number, first = 0): number[] => Array.from({ length: count }, (_, i) => first + i);

function writes(flags: string, fields: number): Workload {
  const pairs = range(fields).flatMap((i) => [`field${i}`, 'value']);
  const batch = Buffer.from(
    range(BATCH)
      .map((i) => encode(['HSET', `hash:${i}`, ...pairs]))
      .join(''),
  );
  return {
    name: `HSET of ${fields}, \`${flags}\``,
    flags,
    prepare:
      async ({ client }, count) =>
      async () => {
        for (let sent = 0; sent < count; sent += BATCH) await client.exchange(batch, BATCH);
      },
  };
}

const expiry: Workload = {
  name: 'Fields that expire at once, `hT`',
  flags: 'hT',
  async prepare({ client }, count) {
    const deadline = Date.now() + EXPIRY_DELAY_MS;
    for (let first = 0; first < count; first += BATCH) {
      const pairs = range(BATCH, first).flatMap((i) => [`field${i}`, 'value']);
      await client.command('HSETEX', 'hash', 'PXAT', `${deadline}`, 'FIELDS', `${BATCH}`, ...pairs);
    }
    if (Date.now() > deadline) throw new Error('the fields expired while they were written: lower --keys');
    await sleep(deadline - Date.now());
    return async () => {
      while ((await client.command('DBSIZE')) !== '0') await sleep(5);
    };
  },
};

const WORKLOADS = [writes('hT', 1), writes('hT', 10), writes('hSTIV', 1), writes('hSTIV', 10), expiry];

/** A subscriber that only drains its socket, so that it is not the limit. Resolves with a wait for the last message. */
async function subscribe(port: number): Promise<() => Promise<void>> {
  const socket = connect(port, '127.0.0.1');
  socket.write(encode(['PSUBSCRIBE', '*']));
  await once(socket, 'data');
  const ended = new Promise<void>((resolve, reject) => {
    let tail = '';
    socket.on('error', reject).on('close', () => reject(new Error('the subscriber was disconnected')));
    socket.on('data', (chunk: Buffer) => {
      tail = (tail + chunk.subarray(-32).toString('latin1')).slice(-32);
      if (tail.includes(END)) resolve();
    });
  });
  return () => ended.finally(() => socket.destroy());
}

async function measure(program: ServerProgram, core: number, workload: Workload, count: number) {
  const server = await BenchServer.start(program, core, ['--notify-keyspace-events', workload.flags]);
  try {
    const lastMessage = await subscribe(server.port);
    const work = await workload.prepare(server, count);
    const [startMs, { cpuUs }] = [performance.now(), server.usage()];
    await work();
    await server.client.command('PUBLISH', 'end', END);
    await lastMessage();
    return {
      'Time, ms': performance.now() - startMs,
      'Server CPU, ms': (server.usage().cpuUs - cpuUs) / 1000,
      'Peak memory, MB': server.residentBytes('VmHWM') / 2 ** 20,
    };
  } finally {
    server.kill();
  }
}

export async function fieldEventsBench(settings: ModeSettings, redis: ServerProgram): Promise<void> {
  const { programs, cores, rounds, folder, keys } = settings;
  const count = BATCH * Math.ceil(keys / 10 / BATCH);
  const sides = [programs[0]!, redis];
  const rows = [];
  for (const workload of WORKLOADS) {
    const cells = await compareSides(sides, rounds, (program) => measure(program, cores[0], workload, count));
    rows.push({ Workload: workload.name, ...cells });
  }
  publish(folder, 'field-events.md', [
    "# Events that name a hash's fields",
    `${provenance('--field-events')}; ${versions(sides)}. ${count} commands in pipelines of ${BATCH}, or as many fields of one hash, with one subscriber to all channels. Kvasir / Redis; medians of ${rounds} alternating rounds.`,
    markdownTable(rows),
  ]);
}
