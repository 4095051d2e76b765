/** How long one heavy command makes another client wait. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { named } from '../filter.js';
import { sampleRounds } from '../load/rounds.js';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, significant, versions } from '../report/format.js';
import { median } from '../report/stats.js';
import { encode, infoField } from '../servers/resp.js';
import { BenchServer } from '../servers/server.js';

const ELEMENTS = 1_000_000;
const END = 'end of the heavy reply';
const POLL_MS = 50;
/** A server is idle if it uses at most this much CPU time in a period. */
const IDLE = { cpuUs: 5000, periodMs: 150 };

const script = (count: number, call: string): string[] => [
  'EVAL',
  `local v = string.rep('v', 16) for i = 1, ${count} do redis.call(${call}) end`,
  '0',
];

interface DataSet {
  readonly fill: string[];
  /** Each command works on a fresh copy `k` of the key `source`. */
  readonly commands: readonly string[];
  readonly duringSave?: true;
}

const DATA_SETS: readonly (DataSet & { name: string })[] = [
  { name: 'keys', fill: ['DEBUG', 'POPULATE', `${3 * ELEMENTS}`], commands: ['KEYS *'] },
  {
    name: 'hash',
    fill: script(ELEMENTS, "'HSET', 'source', 'field:' .. i, v"),
    commands: ['HGETALL k', 'HKEYS k', 'COPY k copy', 'DUMP k'],
  },
  { name: 'set', fill: script(ELEMENTS, "'SADD', 'source', 'member:' .. i"), commands: ['SMEMBERS k'] },
  {
    name: 'zset',
    fill: script(ELEMENTS, "'ZADD', 'source', i, 'member:' .. i"),
    commands: ['ZRANGE k 0 -1', `ZREMRANGEBYRANK k 0 ${0.9 * ELEMENTS - 1}`, 'COPY k copy'],
  },
  { name: 'list', fill: script(ELEMENTS, "'RPUSH', 'source', v"), commands: ['LRANGE k 0 -1'] },
  {
    name: 'stream',
    fill: script(ELEMENTS, "'XADD', 'source', '*', 'field', v"),
    commands: ['XRANGE k - +', 'XTRIM k MAXLEN 1000'],
  },
  {
    name: '400 MB list during BGSAVE',
    fill: script(
      400_000,
      `'RPUSH', 'source', ${Array(10)
        .fill(`'${'x'.repeat(100)}'`)
        .join(', ')}`,
    ),
    commands: ['LTRIM k -1000 -1'],
    duringSave: true,
  },
];

interface Stall {
  readonly longestPingMs: number;
  readonly commandMs: number;
}

async function isBusy({ client }: BenchServer): Promise<boolean> {
  const info = await client.command('INFO');
  return ['rdb_bgsave_in_progress', 'lazyfree_pending_objects'].some((name) => infoField(info, name) !== '0');
}

/** Sends the commands and discards their replies. Pings on another connection until saving and freeing have ended too. */
async function measure(server: BenchServer, commands: readonly string[][]): Promise<Stall> {
  let [tail, commandMs, longestPingMs] = ['', 0, 0];
  // One buffer for all reads: allocating and garbage-collecting a large reply would delay this process's
  // PINGs.
  const buffer = Buffer.alloc(64 * 1024);
  const callback = (size: number): boolean => {
    tail = (tail + buffer.toString('latin1', Math.max(0, size - 64), size)).slice(-64);
    if (tail.endsWith(`${END}\r\n`)) commandMs = performance.now() - began;
    return true;
  };
  const socket = connect({ port: server.port, host: '127.0.0.1', onread: { buffer, callback } });
  await once(socket, 'connect');
  const began = performance.now();
  socket.write([...commands, ['ECHO', END]].map(encode).join(''));
  do {
    for (const until = performance.now() + POLL_MS; commandMs === 0 || performance.now() < until;) {
      const sent = performance.now();
      await server.client.command('PING');
      longestPingMs = Math.max(longestPingMs, performance.now() - sent);
    }
  } while (await isBusy(server));
  socket.destroy();
  return { longestPingMs, commandMs };
}

/**
 * Waits until the set-up's background work, such as lazy freeing and the forming of huge pages, has ended.
 */
async function waitUntilIdle(server: BenchServer): Promise<void> {
  while (await isBusy(server)) await sleep(POLL_MS);
  for (let before = Number.NEGATIVE_INFINITY; server.usage().cpuUs - before > IDLE.cpuUs;) {
    before = server.usage().cpuUs;
    await sleep(IDLE.periodMs);
  }
}

async function runRound(server: BenchServer, set: DataSet, command: string): Promise<Stall> {
  const { client } = server;
  server.resume();
  await client.pipeline([
    ['UNLINK', 'k', 'copy'],
    ['COPY', 'source', 'k'],
  ]);
  await waitUntilIdle(server);
  const stall = await measure(server, [...(set.duringSave ? [['BGSAVE']] : []), command.split(' ')]);
  server.pause();
  return stall;
}

export async function stallsBench({
  programs,
  only,
  rounds,
  serverCore,
  folder,
}: ModeSettings): Promise<void> {
  const rows: Record<string, string>[] = [];
  for (const set of named(DATA_SETS, only)) {
    const servers: BenchServer[] = [];
    for (const program of programs) {
      const server = await BenchServer.start(program, serverCore, ['--enable-debug-command', 'yes']);
      await server.client.command(...set.fill);
      server.pause();
      servers.push(server);
    }
    for (const command of set.commands) {
      process.stderr.write(`${command} (${set.name})\n`);
      const samples = await sampleRounds(servers, rounds, (server) => runRound(server, set, command));
      const cell = (field: keyof Stall, summarize: (values: number[]) => number): string =>
        samples.map((stalls) => significant(summarize(stalls.map((stall) => stall[field])))).join(' / ');
      rows.push({
        Command: `\`${command}\`, ${set.name}`,
        'Longest PING, ms': cell('longestPingMs', median),
        'In the worst round, ms': cell('longestPingMs', (values) => Math.max(...values)),
        'The command, ms': cell('commandMs', median),
      });
    }
    for (const server of servers) server.kill();
  }
  publish(folder, 'stalls.md', [
    '# Long commands',
    `${provenance(`--stalls --rounds ${rounds}`)}; ${versions(programs)}, in that order in each cell. ` +
      'Collections have 1 M elements, and KEYS lists 3 M keys. One client sends the command and reads its reply, ' +
      'while another sends PING in a loop until saving and freeing have ended too. ' +
      'All threads of the server share one core. Medians of alternating rounds.',
    markdownTable(rows),
  ]);
}
