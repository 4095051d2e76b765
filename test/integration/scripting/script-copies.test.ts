/** A script's results and arguments are charged for every copy, so the server stays within its cgroup's limit. */
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { cgroupOf } from '../../support/cgroup.js';
import { startKvasir } from '../../support/kvasir.js';
import { RespError } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';

const MB = 1 << 20;
const LIMIT = 320 * MB;

async function startLimited() {
  const server = await startKvasir([], { env: cgroupOf(LIMIT) });
  onTestFinished(() => server.kill());
  const peak = () =>
    Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${server.pid}/status`, 'utf8'))![1]) * 1024;
  return { client: await server.connect(), peak };
}

const LUA_TABLE = "local s, t = ('x'):rep(2^20), {} for i = 1, ARGV[1] do t[i] = s end";
const JS_ARRAY = "const t = Array(Number(size)).fill('x'.repeat(2 ** 20));";
const PROGRAMS = {
  lua: (body: string) => `server.register_function('f', function(_, ARGV) ${body} end)`,
  js: (body: string) => `server.registerFunction('f', (_, [size]) => { ${body} })`,
};

test.skipIf(SANITIZED).each([
  ['lua', `${LUA_TABLE} return t`],
  ['lua', "return ('x'):rep(ARGV[1] * 2^20)"],
  ['lua', `${LUA_TABLE} return server.call('RPUSH', 'list', unpack(t))`],
  ['js', `${JS_ARRAY} return [[t]]`],
  ['js', "return 'x'.repeat(size * 2 ** 20)"],
  ['js', "return ['€'.repeat(size * 2 ** 19)]"],
  ['js', `${JS_ARRAY} return server.call('RPUSH', 'list', ...t)`],
] as const)('%s: %s', async (engine, body) => {
  const { client, peak } = await startLimited();
  await client.send('FUNCTION', 'LOAD', Buffer.from(`#!${engine} name=lib\n${PROGRAMS[engine](body)}`));
  const refusal = await client.send('FCALL', 'f', 0, 110);
  expect(refusal instanceof RespError && refusal.message).toContain('not enough memory');
  expect(await client.send('FCALL', 'f', 0, 6)).not.toBeInstanceOf(RespError);
  expect(peak()).toBeLessThan(LIMIT);
});

test("script-memory-limit counts a JavaScript function's encoded result, and V8's longest string is an error", async () => {
  const server = await startKvasir(['--script-memory-limit', '32mb']);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await client.send('FUNCTION', 'LOAD', `#!js name=lib\n${PROGRAMS.js(`${JS_ARRAY} return t`)}`);
  for (const megabytes of [64, 600])
    expect(await client.send('FCALL', 'f', 0, megabytes)).toMatchObject({
      message: 'ERR not enough memory for the result of the script',
    });
});
