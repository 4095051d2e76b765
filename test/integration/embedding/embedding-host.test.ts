/** The effects of an embedded server on its host process. Each test runs a small application. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { WAIT_MS } from '../../support/timeouts.js';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kvasir-host-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
});

/** CommonJS source for the body of an async function. */
const program = (body: string) => `
  const { createServer, createCluster, createGroup } = require('kvasir');
  const { once } = require('node:events');
  const { Worker, parentPort } = require('node:worker_threads');
  const dir = ${JSON.stringify(dir)};
  (async () => { ${body} })();`;

/** Returns the output of a program that has to exit by itself, cleanly. */
function run(body: string, wrapper: string[] = []) {
  const [command, ...args] = [...wrapper, process.execPath, '-e', program(body)];
  const { status, signal, stdout, stderr } = spawnSync(command!, args, {
    encoding: 'utf8',
    timeout: WAIT_MS,
    killSignal: 'SIGKILL',
    env: { ...process.env, TMPDIR: dir, FORCE_COLOR: undefined },
  });
  expect({ status, signal, stderr }).toEqual({ status: 0, signal: null, stderr: '' });
  return stdout.trim();
}

const newWorker = (body: string) => `new Worker(${JSON.stringify(program(body))}, { eval: true })`;

test('waiting for clients counts as idle time of the event loop', () => {
  const utilization = run(`
    const server = createServer();
    await server.listen();
    await server.call('PING');
    const from = performance.eventLoopUtilization();
    await server.call('BLPOP', 'none', 1);
    console.log(performance.eventLoopUtilization(from).utilization);
    await server.close();`);
  expect(Number.parseFloat(utilization)).toBeLessThan(0.5);
});

test.each([false, true])('after unref() only pending calls keep the process alive (worker: %s)', (worker) => {
  const output = run(`
    const server = createServer({ worker: ${worker} }).unref();
    await server.listen();
    console.log(await server.call('BLPOP', 'none', 0.05));`);
  expect(output).toBe('null');
});

// Under --watch, Node sets this variable, and a worker then posts the files that it imports.
test('a worker starts under node --watch', () => {
  const body = `const server = createServer({ worker: true }).unref();
    await server.listen();
    console.log(await server.call('PING'));`;
  expect(run(body, ['env', 'WATCH_REPORT_DEPENDENCIES=1'])).toBe('PONG');
});

test('callSync() near the end of the stack throws or answers, and the server goes on', () => {
  const output = run(`
    const server = createServer({ loglevel: 'nothing' }).unref();
    await server.listen();
    const script = 'local function f(n) return n == 0 and redis.call("INCR", "n") or 0 + f(n - 1) end return f(100)';
    let answers = 0;
    (function descend() {
      try { descend(); } catch {}
      if (answers < 100 && server.callSync('INFO') && server.callSync('EVAL', script, 0)) answers++;
    })();
    console.log(answers, await server.call('EVAL', 'return 1', 0));`);
  expect(output).toBe('100 1');
});

const STALLED_REPLICA = `
  const replica = createServer({ replicaof: ['127.0.0.1', server.address.port] });
  await replica.listen();
  await server.call('WAIT', 1, 0);
  await replica.call('CLIENT', 'PAUSE', 60000, 'WRITE');`;

test.each([
  ['server.close()', false],
  ['server.close()', true],
  ["process.on('exit', () => server.close())", false],
  ["process.on('exit', () => server.close())", true],
])('%s saves although process.exit() follows (stalled replica: %s)', (close, stalled) => {
  run(`
    const server = createServer({ dir, 'repl-diskless-sync-delay': 0 });
    await server.listen();
    ${stalled ? STALLED_REPLICA : ''}
    await server.call('SET', 'k', 'last write');
    ${close};
    process.exit();`);
  expect(readFileSync(join(dir, 'dump.rdb'), 'latin1')).toContain('last write');
});

test('a path whose folder is not in dir starts at the working directory', () => {
  const files = run(`
    const fs = require('node:fs');
    process.chdir(dir);
    fs.mkdirSync('data');
    const server = createServer({ dir: 'data', logfile: 'data/log', unixsocket: 'data/socket' });
    await server.listen();
    console.log(fs.readdirSync('data').sort().join());
    await server.close();`);
  expect(files).toBe('dump.rdb,log,socket');
});

test('process.exit() ends a group that runs in a worker', () => {
  expect(run(`await createGroup({ worker: true }); console.log('up'); process.exit(0);`)).toBe('up');
});

test('an unreferenced cluster lets the process exit', () => {
  expect(run(`console.log(await (await createCluster({ shards: 2 })).unref().call('SET', 'k', 1));`)).toBe(
    'OK',
  );
});

test.each([
  ['INFO'],
  ['EVAL', 'return {redis.call("INCR", "n")}', '0'],
  ['EVAL', 'while true do redis.call("PING") end', '0'],
])('terminate() and process.exit() end a worker that is busy with %s %s', (...command) => {
  const busy = newWorker(`
    const server = createServer({ 'busy-reply-threshold': 1, loglevel: 'nothing' });
    const { port } = await server.listen();
    await server.call('PING');
    const again = () => server.call(...${JSON.stringify(command)}).then(again);
    for (let i = 0; i < 100; i++) again();
    parentPort.postMessage(port);`);
  const output = run(`
    for (const last of [false, false, true]) {
      const worker = ${busy};
      const [port] = await once(worker, 'message');
      const socket = require('node:net').connect(port, '127.0.0.1').on('error', () => {});
      socket.write('PING\\r\\n');
      await once(socket, 'data');
      if (last) process.exit(0);
      console.log(await worker.terminate());
    }`);
  expect(output).toBe('1\n1');
});

test('a worker that has used an append-only file closes no descriptor of the application', () => {
  const worker = newWorker(`
    const server = createServer({ dir, appendonly: true });
    for (let i = 0; i < 2; i++) await server.listen(), await server.close();
    parentPort.on('message', () => {}).postMessage('closed');`);
  const output = run(`
    const fs = require('node:fs');
    const worker = ${worker};
    await once(worker, 'message');
    const descriptors = Array.from({ length: 30 }, () => fs.openSync(dir));
    await worker.terminate();
    console.log(descriptors.every((fd) => fs.fstatSync(fd).isDirectory()));`);
  expect(output).toBe('true');
});

test('a failed AOF write ends the server with an error event, and the application goes on', () => {
  const output = run(
    `const server = createServer({ dir, appendonly: true, appendfsync: 'always', loglevel: 'nothing' });
    await server.listen();
    const failed = once(server, 'error');
    const reply = await server.call('SET', 'k', Buffer.alloc(1e6)).catch((error) => error.code);
    console.log(reply, (await failed)[0].code, server.address);`,
    ['sh', '-c', 'ulimit -f 100 && exec "$@"', 'sh'],
  );
  expect(output).toBe('ECONNRESET ERR_KVASIR_FATAL undefined');
});

test('another operating system is told that Linux is needed', () => {
  const output = run(`
    Object.defineProperty(process, 'platform', { value: 'darwin' });
    try { createServer(); } catch (error) { console.log(error.message); }`);
  expect(output).toMatch(/^The Kvasir server needs Linux[^.]*\.$/);
});

test.each([
  ['esm', 'app.mjs'],
  ['cjs', 'app.cjs'],
] as const)('an application bundled as %s is told to mark the package as external', (format, name) => {
  const stdin = {
    contents: "import { createServer } from 'kvasir'; createServer();",
    resolveDir: process.cwd(),
  };
  buildSync({ stdin, format, bundle: true, platform: 'node', outfile: join(dir, name), logLevel: 'error' });
  expect(spawnSync(process.execPath, [name], { cwd: dir, encoding: 'utf8' }).stderr).toContain(
    'Mark "kvasir" as external',
  );
});
