/** Runs in a project that has installed a release. The server saves a key, and an embedded server loads it. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const TIMEOUT_MS = 120_000;
const SOCKET = 'kvasir.sock';

const cli = (...command: string[]): string =>
  execFileSync('node_modules/.bin/kvasir', ['cli', '-s', SOCKET, ...command], {
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
  });

const server = spawn('node_modules/.bin/kvasir-server', ['--port', '0', '--unixsocket', SOCKET], {
  stdio: ['ignore', 'pipe', 'inherit'],
  timeout: TIMEOUT_MS,
});
const exit = once(server, 'exit');
try {
  for await (const line of createInterface(server.stdout)) {
    console.log(line);
    if (line.includes('Ready to accept connections')) break;
  }
  assert.equal(/kvasir_version:(\S+)/.exec(cli('INFO', 'server'))?.[1], process.argv[2]);
  assert.equal(cli('SET', 'greeting', 'hello'), 'OK\n');
} finally {
  server.kill('SIGTERM');
}
assert.deepEqual(await exit, [0, null]);

const embedded = createRequire(import.meta.url)('kvasir').createServer({ dir: process.cwd() });
await embedded.listen();
assert.equal(await embedded.call('GET', 'greeting'), 'hello');
await embedded.close();
