/**
 * Runs another project's test suite against Valkey and against Kvasir, and reports the cases that pass on only one of them.
 *
 *   cd SUITE && node …/test/interop/client-suites/run.mjs [--timeout SECONDS] [--verbose] -- COMMAND [ARG ...]
 *
 * COMMAND runs in the current directory, once per server. If Kvasir lacks commands, it runs a third time against a Valkey
 * without them, to tell cases that need such a command from defects. COMMAND finds the server at 127.0.0.1:6379 in a private
 * network namespace, and must write a report (mocha or vitest JSON, or JUnit XML) to the file named by $REPORT:
 *
 *   run.mjs -- sh -c 'npx mocha --reporter json --reporter-option output=$REPORT "test/functional/*.js"'
 *   run.mjs -- sh -c 'python -m pytest --junitxml=$REPORT tests'
 *
 * Needs Linux, root (for the namespace), `unshare`, `ip`, a Valkey that scripts/peers.ts finds, and the output
 * of `npm run build`. Exit code: 0 if nothing fails on Kvasir only, 1 if something does, 2 if that could not be determined.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { requireValkeyServer } from '../../../scripts/peers.ts';
import { compare, readReport } from './report.mjs';

const PORT = 6379;
const START_MS = 30_000;
const self = fileURLToPath(import.meta.url);
const kvasir = join(dirname(self), '../../../bin/kvasir-server');

/** Starts a server and resolves once it listens. */
async function startServer([program, ...args], directory) {
  const log = join(directory, 'server.log');
  const child = spawn(
    program,
    [
      ...args,
      '--port',
      PORT,
      '--bind',
      '127.0.0.1',
      '--save',
      '',
      '--dir',
      directory,
      '--enable-debug-command',
      'yes',
    ],
    { stdio: ['ignore', openSync(log, 'a'), openSync(log, 'a')] },
  );
  const deadline = Date.now() + START_MS;
  while (!readFileSync(log, 'latin1').includes('Ready to accept connections')) {
    if (child.exitCode !== null || Date.now() > deadline) {
      child.kill('SIGKILL');
      throw new Error(`${program} does not start:\n${readFileSync(log, 'latin1')}`);
    }
    await new Promise((wake) => setTimeout(wake, 20));
  }
  return child;
}

/** Names of the commands (not subcommands) that the server has. */
async function commandNames() {
  const socket = createConnection(PORT, '127.0.0.1');
  socket.write('COMMAND LIST\r\nQUIT\r\n');
  const chunks = [];
  for await (const chunk of socket) chunks.push(chunk);
  const names = Buffer.concat(chunks)
    .toString('latin1')
    .split('\r\n')
    .filter((line) => /^[a-z]/.test(line));
  return names.filter((name) => !name.includes('|'));
}

/**
 * Runs inside the namespace: starts the server, then runs the suite. With no suite, it lists the server's
 * commands.
 */
async function inside([serverLine, directory, timeoutMs, ...command]) {
  const server = await startServer(JSON.parse(serverLine), directory);
  try {
    if (command.length === 0) {
      writeFileSync(join(directory, 'commands'), (await commandNames()).join('\n'));
      return;
    }
    const output = openSync(join(directory, 'suite.log'), 'a');
    const suite = spawn(command[0], command.slice(1), {
      stdio: ['ignore', output, output],
      env: { ...process.env, REPORT: join(directory, 'report') },
    });
    const timer = setTimeout(() => suite.kill('SIGKILL'), Number(timeoutMs));
    await once(suite, 'exit');
    clearTimeout(timer);
  } finally {
    server.kill('SIGKILL');
  }
}

/** Runs `command` and a server in new network and PID namespaces, which are removed when the run ends. */
async function runWithServer(server, directory, timeoutMs, command) {
  const script = 'ip link set lo up && exec "$@"';
  const args = [process.execPath, self, '--inside', JSON.stringify(server), directory, timeoutMs, ...command];
  const child = spawn(
    'unshare',
    ['--net', '--pid', '--fork', '--kill-child', 'sh', '-c', script, 'sh', ...args.map(String)],
    {
      stdio: ['ignore', 'inherit', 'inherit'],
    },
  );
  const [code] = await once(child, 'exit');
  if (code !== 0) throw new Error(`the run beside ${server[0]} failed`);
}

async function main() {
  const { values, positionals: command } = parseArgs({
    options: { timeout: { type: 'string', default: '900' }, verbose: { type: 'boolean', default: false } },
    allowPositionals: true,
  });
  if (command.length === 0) throw new Error('no command; see the beginning of run.mjs');
  const work = mkdtempSync(join(tmpdir(), 'client-suites-'));
  const folder = (name) => mkdtempSync(join(work, `${name}-`));
  const commandsOf = async (server) => {
    const directory = folder('commands');
    await runWithServer(server, directory, 0, []);
    return readFileSync(join(directory, 'commands'), 'latin1').split('\n');
  };
  const valkey = requireValkeyServer();
  const ours = new Set(await commandsOf([process.execPath, kvasir]));
  const missing = (await commandsOf([valkey])).filter((name) => !ours.has(name));
  const without = join(work, 'without.conf');
  writeFileSync(without, missing.map((name) => `rename-command ${name} ""\n`).join(''));

  const reports = {};
  const servers = [
    ['valkey', [valkey]],
    ['kvasir', [process.execPath, kvasir]],
  ];
  if (missing.length > 0) servers.push(['without', [valkey, without]]);
  for (const [name, server] of servers) {
    const directory = folder(name);
    console.log(`${name}: ${directory}`);
    await runWithServer(server, directory, Number(values.timeout) * 1000, command);
    const report = join(directory, 'report');
    if (!existsSync(report)) throw new Error(`the suite has written no report; see ${directory}/suite.log`);
    reports[name] = readReport(readFileSync(report, 'utf8'));
  }
  reports.without ??= reports.valkey;
  const result = compare(reports);
  if (missing.length > 0) console.log(`commands that Kvasir lacks: ${missing.join(' ')}`);
  for (const [what, cases] of Object.entries(result)) {
    console.log(`${what}: ${cases.length}`);
    if (what === 'fails on Kvasir only' || (values.verbose && what !== 'passes on both')) {
      for (const { name, message } of cases) console.log(`  ${name}\n    ${message}`);
    }
  }
  if (result['fails on Kvasir only'].length > 0) process.exitCode = 1;
  else rmSync(work, { recursive: true });
}

try {
  if (process.argv[2] === '--inside') await inside(process.argv.slice(3));
  else await main();
} catch (error) {
  console.error(error.message);
  process.exitCode = 2;
}
