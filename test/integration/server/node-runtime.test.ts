/** How the programs start Node, and what they need of it. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { SEMI_SPACE_FLAG } from '../../../src/cli/launch/semi-space-flag.js';
import { freePort, KVASIR_SERVER, startKvasir } from '../../support/kvasir.js';
import { ToolProcess } from '../../support/tool-process.js';

const OWN_SIZE = '--max-semi-space-size=2';

test.each([
  ['kvasir-server', [KVASIR_SERVER], '', [SEMI_SPACE_FLAG]],
  ['node kvasir-server', [process.execPath, KVASIR_SERVER], '', [SEMI_SPACE_FLAG]],
  ['kvasir server', [join(packageRoot, 'bin/kvasir'), 'server'], '', [SEMI_SPACE_FLAG]],
  ['a size on the command line', [process.execPath, OWN_SIZE, KVASIR_SERVER], '', [OWN_SIZE]],
  ['a size in NODE_OPTIONS', [KVASIR_SERVER], OWN_SIZE, []],
])(
  '%s: the semi-space is limited, and the PID, input and signals stay',
  async (_name, command, NODE_OPTIONS, flags) => {
    const PATH = dirname(process.execPath) + delimiter + process.env.PATH;
    const child = spawn(command[0]!, [...command.slice(1), '-'], {
      cwd: tmpdir(),
      env: { ...process.env, PATH, NODE_OPTIONS },
    });
    onTestFinished(() => void child.kill('SIGKILL'));
    let log = '';
    child.stdout.on('data', (chunk) => {
      log += chunk;
    });
    child.stdin.end(
      `port ${await freePort()}\nbind 127.0.0.1\nsave ""\ndbfilename none-${child.pid}\nset-proc-title no\n`,
    );
    await expect.poll(() => log).toMatch(new RegExp(`^${child.pid}:.*Ready to accept`, 'm'));
    expect(
      readFileSync(`/proc/${child.pid}/cmdline`, 'latin1').match(/--max-semi-space-size=\d+/g) ?? [],
    ).toEqual(flags);
    child.kill('SIGTERM');
    expect(await once(child, 'close')).toEqual([0, null]);
  },
);

test.each(['Dockerfile', 'package.json'])('%s has the same flag', (file) => {
  expect(readFileSync(join(packageRoot, file), 'utf8')).toContain(SEMI_SPACE_FLAG);
});

test('the documented flags of the permission model suffice', () => {
  const outside = [
    realpathSync(join(packageRoot, 'node_modules')),
    process.env.KVASIR_PREBUILD ?? packageRoot,
  ].filter((folder) => !folder.startsWith(packageRoot));
  const flags = [
    ...['--permission', '--allow-addons', '--allow-net', '--no-warnings'],
    ...[packageRoot, ...outside].map((folder) => `--allow-fs-read=${folder}`),
  ];
  const program = `const server = require('./dist/bundle/index.cjs').createServer();
    server.listen().then(() => server.call('EVAL', "return #('x'):rep(2e7)", 0)).then(console.log).then(() => server.close())`;
  expect(
    execFileSync(process.execPath, [...flags, '-e', program], { cwd: packageRoot, encoding: 'utf8' }),
  ).toContain('20000000');
});

test('a Node before 26 is refused by name', async () => {
  const disguise = "Object.defineProperty(process.versions, 'node', { value: '24.1.0' })";
  await expect(
    startKvasir([], { nodeFlags: ['--import', `data:text/javascript,${disguise}`] }),
  ).rejects.toThrow('Kvasir needs Node 26 or later; this is 24.1.0.');
});

test("V8's memory reducer ends at its first timer, without a collection", async () => {
  const flags = [
    '--trace-memory-reducer',
    '--memory-reducer-delay-ms=1',
    '--gc-memory-reducer-start-delay-ms=1',
  ];
  const embed = `require(${JSON.stringify(packageRoot)}).createServer().listen()`;
  // An embedded server leaves the reducer alone, which shows that the trace would report it.
  await new ToolProcess([process.execPath, ...flags, '-e', embed]).printed('Memory reducer: started GC');

  const server = await startKvasir([], { nodeFlags: flags });
  onTestFinished(() => server.kill());
  await expect.poll(() => server.log).toMatch(/Memory reducer: \w+ alloc/);
  // The reply follows the end of the timer's task.
  await (await server.connect()).send('PING');
  await server.stop();
  expect(server.log).not.toMatch(/Memory reducer: (waiting|started)/);
});
