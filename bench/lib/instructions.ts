/**
 * `npm run bench:instructions -- [SERVER...]`: the instructions per pipelined request of one or more builds,
 * counted by callgrind. Unlike a rate, the count does not depend on other load on the machine. It covers all
 * threads, without the kernel and without Node's own binary, whose timers would make it depend on the
 * duration. A SERVER may have parameters after its path, in the same argument: 'bin/kvasir-server
 * --hotkeys-top-k 16'.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { infoField, RespClient } from './servers/resp.js';
import { BenchServer, describeProgram, freePort, killAllServers } from './servers/server.js';

const DEPTH = 32;
const REQUESTS = 3000 * DEPTH;
const KEYS = 10_000;
const VALUE = 'v'.repeat(64);
const WAIT_MS = 600_000;
const CALLGRIND = [
  '--tool=callgrind',
  '--instr-atstart=no',
  '--compress-strings=no',
  '--smc-check=all-non-file',
];

async function waitFor<T>(what: string, attempt: () => Promise<T | null | false>): Promise<T> {
  for (const deadline = Date.now() + WAIT_MS; Date.now() < deadline; await sleep(100)) {
    const result = await attempt();
    if (result) return result;
  }
  throw new Error(`timed out waiting for ${what}`);
}

async function send(client: RespClient, command: 'GET' | 'SET', requests: number): Promise<void> {
  for (let sent = 0; sent < requests; sent += DEPTH) {
    const keys = Array.from({ length: DEPTH }, (_, i) => `key:${`${(sent + i) % KEYS}`.padStart(12, '0')}`);
    await client.pipeline(keys.map((key) => (command === 'GET' ? [command, key] : [command, key, VALUE])));
  }
}

/** Sums the costs in a callgrind profile. The line after `calls=` repeats the callee's cost. */
function countInstructions(profile: string): number {
  const node = `ob=${realpathSync(process.execPath)}`;
  let total = 0;
  let counted = false;
  let previous = '';
  for (const line of profile.split('\n')) {
    if (line.startsWith('ob=')) counted = line !== node && line !== 'ob=???';
    else if (counted && /^[-+*\d]/.test(line) && !previous.startsWith('calls='))
      total += Number(line.split(' ')[1]);
    previous = line;
  }
  return total;
}

async function measure(server: string, parameters: readonly string[]): Promise<Record<string, number>> {
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
  const port = await freePort();
  const options = `--port ${port} --bind 127.0.0.1 --busy-poll-us 0 --activedefrag no --repl-diskless-sync-delay 0 --auto-aof-rewrite-percentage 0`;
  const child = spawn(
    'valgrind',
    [
      ...CALLGRIND,
      `--callgrind-out-file=${join(folder, 'profile')}`,
      process.execPath,
      server,
      '--dir',
      folder,
      '--save',
      '',
      ...options.split(' '),
      ...parameters,
    ],
    { stdio: 'ignore' },
  );
  const control = (command: string) =>
    promisify(execFile)('vgdb', [`--pid=${child.pid}`, ...command.split(' ')]);
  const counts: Record<string, number> = {};
  try {
    await once(child, 'spawn');
    const client = await waitFor('the server', () => RespClient.open(port).catch(() => null));
    const hasField = (name: string, value: string) =>
      waitFor(name, async () => infoField(await client.command('INFO'), name)?.includes(value) === true);
    const count = async (setup: string): Promise<void> => {
      for (const command of ['GET', 'SET'] as const) {
        await control('instrumentation on');
        await send(client, command, 100 * DEPTH);
        await control('zero');
        await send(client, command, REQUESTS);
        await control('dump');
        await control('instrumentation off');
        const profile = readFileSync(join(folder, `profile.${Object.keys(counts).length + 1}`), 'latin1');
        counts[`${command}${setup}`] = Math.round(countInstructions(profile) / REQUESTS);
      }
    };
    await hasField('loading', '0');
    await send(client, 'SET', KEYS);
    await count('');
    await client.command('CONFIG', 'SET', 'appendonly', 'yes');
    await hasField('aof_rewrite_in_progress', '0');
    await count(', AOF');
    await BenchServer.start(describeProgram('replica', server), 0, ['--replicaof', '127.0.0.1', `${port}`]);
    await hasField('slave0', 'state=online');
    await count(', AOF and replica');
    await client.command('CONFIG', 'SET', 'appendonly', 'no');
    await count(', replica');
    client.close();
    return counts;
  } finally {
    child.kill('SIGKILL');
    killAllServers();
    rmSync(folder, { recursive: true, force: true });
  }
}

const results: Record<string, Record<string, number>> = {};
for (const server of process.argv.length > 2 ? process.argv.slice(2) : ['bin/kvasir-server']) {
  const [path, ...parameters] = server.split(/ +(?=--)/);
  for (const [row, count] of Object.entries(await measure(resolve(path!), parameters))) {
    results[row] = { ...results[row], [server]: count };
  }
}
console.table(results);
