/** A server that runs out of memory names the cause in its log file. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type KvasirSettings, startKvasir } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { SANITIZED } from '../../support/sanitized.js';
import { WAIT_MS } from '../../support/timeouts.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const MB = 2 ** 20;
const GB = 2 ** 30;
const NO_CORE = ['prlimit', '--core=0'];
/** Keeps 320 MB of JavaScript values. */
const FILL_HEAP = 'globalThis.kept = Array.from({ length: 4000 }, () => Array(10_000).fill(1));';

function statusBytes(pid: number, field: string): number {
  const status = readFileSync(`/proc/${pid}/status`, 'latin1');
  return Number(new RegExp(`^${field}:\\s*(\\d+)`, 'm').exec(status)![1]) * 1024;
}

async function startWithLogFile(options: string[] = [], settings: KvasirSettings = {}) {
  const directory = temporaryDirectory();
  const logfile = join(directory, 'server.log');
  writeFileSync(logfile, '');
  const server = await KvasirProcess.launch(
    directory,
    ['--logfile', logfile, '--enable-debug-command', 'yes', ...options],
    { wrapper: NO_CORE, ...settings },
  );
  onTestFinished(() => server.kill());
  const log = () => readFileSync(logfile, 'latin1');
  await expect.poll(log).toContain('Ready to accept');
  const client = await server.connect();
  client.socket.on('error', () => {});
  return {
    server,
    client,
    /** Lets the process map only `bytes` more writable memory. */
    leave(bytes: number): void {
      execFileSync('prlimit', [`--pid=${server.pid}`, `--data=${statusBytes(server.pid, 'VmData') + bytes}`]);
    },
    async logAfterAbort(): Promise<string> {
      await server.exited;
      expect(server.signal).toBe('SIGABRT');
      return log();
    },
  };
}

describe('standalone', () => {
  test.each(['yes', 'no'])('a failed allocation, with crash-log-enabled %s', async (enabled) => {
    const { client, logAfterAbort } = await startWithLogFile(['--crash-log-enabled', enabled]);
    client.write('DEBUG OOM\r\n');
    const log = await logAfterAbort();
    expect(log).toMatch(/Out Of Memory allocating \d+ bytes/);
    expect(log.includes('BUG REPORT')).toBe(enabled === 'yes');
  });

  test.skipIf(SANITIZED).each([
    ['slabs', 'DEBUG POPULATE 1000000 key 900'],
    ['the large arena', 'DEBUG POPULATE 10000 key 100000'],
    ['malloc', 'DEBUG POPULATE 10 key 100000000'],
  ])('no memory for %s', async (_kind, command) => {
    const { client, leave, logAfterAbort } = await startWithLogFile();
    leave(30 * MB);
    client.write(`${command}\r\n`);
    expect(await logAfterAbort()).toMatch(/Out Of Memory/);
  });

  test.skipIf(SANITIZED)('no memory for operator new', async () => {
    const { client, leave, logAfterAbort } = await startWithLogFile();
    const push = ['RPUSH', 'list', ...Array<string>(20_000).fill('1')];
    for (let i = 0; i < 100; i++) await client.send(...push);
    leave(10 * MB);
    client.write('SORT list LIMIT 0 1\r\n');
    expect(await logAfterAbort()).toContain('Out Of Memory in operator new');
  });

  test.skipIf(SANITIZED)("no memory for operator new in Node's C++ runtime", async () => {
    const directory = temporaryDirectory();
    const addon = join(directory, 'greedy.node');
    const input = 'extern "C" void* napi_register_module_v1() { return operator new(1UL << 62); }';
    execFileSync('c++', ['-shared', '-fPIC', '-xc++', '-', '-o', addon], { input });
    const preload = join(directory, 'load.cjs');
    writeFileSync(preload, `process.on('SIGWINCH', () => require('./greedy.node'));`);
    const { server, logAfterAbort } = await startWithLogFile([], { nodeFlags: ['--require', preload] });
    process.kill(server.pid, 'SIGWINCH');
    expect(await logAfterAbort()).toContain('Out Of Memory in operator new');
  });

  test.skipIf(SANITIZED)('no memory for the stack of a thread', async () => {
    // A thread's stack is as large as the limit for the main stack, so a high limit makes thread creation
    // fail.
    const wrapper = [...NO_CORE, `--stack=${256 * MB}`];
    const { client, leave, logAfterAbort } = await startWithLogFile([], { wrapper });
    leave(100 * MB);
    client.write('BGSAVE\r\n');
    expect(await logAfterAbort()).toContain('Cannot start a thread: out of memory');
  });

  test.skipIf(SANITIZED)('no memory for the JavaScript heap', async () => {
    const preload = join(temporaryDirectory(), 'fill.cjs');
    writeFileSync(preload, `process.on('SIGWINCH', () => { ${FILL_HEAP} });`);
    const { server, leave, logAfterAbort } = await startWithLogFile([], {
      nodeFlags: ['--require', preload],
    });
    leave(30 * MB);
    process.kill(server.pid, 'SIGWINCH');
    expect(await logAfterAbort()).toContain('Out Of Memory');
  });
});

/** Runs an application that has to abort, and returns its standard error. */
function runUntilAbort(body: string): string {
  const node = [process.execPath, '--max-old-space-size=40', '--input-type=module'];
  const program = `import { createServer } from 'kvasir'; ${body}`;
  const options = { timeout: WAIT_MS, encoding: 'utf8' } as const;
  const { signal, stderr } = spawnSync('prlimit', ['--core=0', ...node, '-e', program], options);
  expect(signal, stderr).toBe('SIGABRT');
  return stderr;
}

test("an embedded server logs that the application's heap is full, and Node still reports it", () => {
  const logfile = join(temporaryDirectory(), 'server.log');
  const stderr = runUntilAbort(`await createServer(${JSON.stringify({ logfile })}).listen(); ${FILL_HEAP}`);
  expect(readFileSync(logfile, 'latin1')).toContain('Out Of Memory in the JavaScript engine');
  expect(stderr).toContain('JavaScript heap out of memory');
});

test.each([false, true])('every open embedded server logs the cause (worker: %s)', (worker) => {
  const directory = temporaryDirectory();
  runUntilAbort(`
    const [failing, open, closed] = ['failing', 'open', 'closed'].map((name) =>
      createServer({ worker: ${worker}, logfile: ${JSON.stringify(directory)} + '/' + name, 'enable-debug-command': 'yes' }));
    for (const server of [failing, open, closed]) await server.listen();
    await closed.close();
    await failing.call('DEBUG', 'OOM');`);
  const logged = (name: string) => readFileSync(join(directory, name), 'latin1').includes('Out Of Memory');
  expect(['failing', 'open', 'closed'].filter(logged)).toEqual(['failing', 'open']);
});

describe.skipIf(SANITIZED)('under an address-space limit', () => {
  test.each([16, 65.5, 81.5, 129.5, 200, 1025.5])(
    'of %d GB, at least half is left for data',
    async (gigabytes) => {
      const limit = gigabytes * GB;
      const server = await startKvasir([], { wrapper: ['prlimit', `--as=${limit}`] });
      onTestFinished(() => server.kill());
      const client = await server.connect();
      for (const size of [100, 100_000, 40 * MB])
        expect(await client.send('SETRANGE', `key${size}`, size - 1, 'x')).toBe(size);
      expect(statusBytes(server.pid, 'VmSize')).toBeLessThan(limit / 2);
    },
  );
});
