/**
 * Installs the package outside the checkout, from a tarball and from a git URL, and uses it as applications do.
 *
 *   node scripts/pack-test.mjs [--full] [--keep]
 *
 * By default no C++ is compiled: the checkout's addon stands in for the prebuilt one. --full builds the real prebuilt addons
 * and compiles with cmake for the git URL and with node-gyp for the tarball. --keep leaves the folders.
 */
import { spawn, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { buildNative, buildTypeScript } from './build.mjs';
import { findProgram, root } from './native.mjs';
import { main } from './setup.mjs';

const PREBUILD = `prebuilds/${process.platform}-${process.arch}/kvasir.glibc.node`;
const FULL = process.argv.includes('--full');
/**
 * The tools that check the package. They are not development dependencies, because every install from git
 * would then download them.
 */
const CHECKERS = [
  'jest@30.5.2',
  'mocha@12',
  'jasmine@7',
  '@sinonjs/fake-timers@16',
  'keyv@5',
  '@keyv/test-suite@2.1.2',
  'cache-manager@7',
  'pm2@7',
  'publint@0.3.25',
  '@arethetypeswrong/cli@0.18.6',
];
const CHECK_TIMEOUT_MS = 180_000;
const NPM_INSTALL = ['install', '--no-audit', '--no-fund', '--prefer-offline'];

function execute(command, args, options) {
  const result = spawnSync(command, args, { encoding: 'utf8', ...options });
  if (result.status !== 0) {
    throw new Error(
      `${command} ${args.join(' ')} failed\n${result.stdout ?? ''}${result.stderr ?? result.error}`,
    );
  }
  return result.stdout;
}

/** Creates a folder of links to programs, for use as the entire PATH. */
function pathOf(dir, programs) {
  mkdirSync(dir);
  for (const [name, target] of programs) symlinkSync(target, join(dir, name));
  return dir;
}

/** A new project after `npm install ...args`. `overrides` apply to its environment. */
function install(dir, args, overrides = {}) {
  mkdirSync(dir);
  writeFileSync(join(dir, 'package.json'), '{"private":true}');
  const env = { ...process.env, ...overrides };
  execute('npm', [...NPM_INSTALL, ...args], { cwd: dir, env });
  return { dir, env, kvasir: join(dir, 'node_modules/kvasir') };
}

/** The path of the addon that the installed package loads. */
function loadedFile({ dir, env }) {
  const program =
    "import { createServer } from 'kvasir';" +
    'const before = new Set(process.report.getReport().sharedObjects);' +
    'const server = createServer(); await server.listen();' +
    "console.log(process.report.getReport().sharedObjects.find((f) => f.endsWith('.node') && !before.has(f)));" +
    'await server.close();';
  return execute('node', ['--input-type=module', '-e', program], { cwd: dir, env }).trim();
}

function freePort() {
  return new Promise((done) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const { port } = server.address();
      server.close(() => done(port));
    });
  });
}

function ping(port) {
  return new Promise((done, fail) => {
    const socket = connect(port, '127.0.0.1', () => socket.write('PING\r\n'));
    socket.once('data', (data) => {
      socket.destroy();
      done(String(data));
    });
    socket.once('error', fail);
  });
}

/** Starts the installed server, pings it, ends it with SIGTERM. */
async function serves({ dir, env }) {
  const port = await freePort();
  const server = spawn(
    join(dir, 'node_modules/.bin/kvasir-server'),
    ['--port', String(port), '--bind', '127.0.0.1'],
    {
      cwd: dir,
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  );
  let output = '';
  const exit = new Promise((done) => server.once('exit', (code, signal) => done(signal ?? code)));
  const ready = new Promise((done) => {
    for (const stream of [server.stdout, server.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk;
        if (output.includes('Ready to accept connections tcp')) done('ready');
      });
    }
  });
  if ((await Promise.race([ready, exit])) !== 'ready')
    throw new Error(`the server did not start:\n${output}`);
  const reply = await ping(port);
  if (reply !== '+PONG\r\n') throw new Error(`PING was answered with ${JSON.stringify(reply)}`);
  server.kill('SIGTERM');
  const code = await exit;
  if (code !== 0) throw new Error(`SIGTERM ended the server with ${code}:\n${output}`);
}

/** Starts a cluster with the installed `kvasir`, uses it through the shell, and checks the deployment files. */
async function checkTools({ dir, env, kvasir }) {
  const tool = join(dir, 'node_modules/.bin/kvasir');
  const [port, bus] = (await Promise.all([freePort(), freePort()])).map(String);
  const options = { cwd: dir, env, timeout: CHECK_TIMEOUT_MS };
  const cluster = spawn(
    tool,
    ['cluster', 'start', '--shards', '1', '--port', port, '--', '--cluster-port', bus],
    { ...options, stdio: ['ignore', 'pipe', 'inherit'] },
  );
  const exit = new Promise((done) => cluster.once('exit', done));
  try {
    for await (const line of createInterface(cluster.stdout)) if (line.includes('Cluster ready')) break;
    const output = execute(tool, ['cli', '-p', port, '--json'], {
      ...options,
      input: 'hset h f v\nhgetall h\n',
    });
    expect(output === '1\n{"f":"v"}\n', `kvasir cli printed ${output}`);
  } finally {
    cluster.kill('SIGTERM');
    await exit;
  }
  expect(cluster.exitCode === 0, 'kvasir cluster start did not stop cleanly');
  for (const file of ['deploy/kvasir.conf', 'deploy/kvasir.service'])
    expect(existsSync(join(kvasir, file)), `${file} is missing`);
  const brief = ['--keys', '1000', '--rounds', '1', '--seconds', '0.2', '--json'];
  const { loads } = JSON.parse(execute(tool, ['benchmark', ...brief], options));
  expect(loads[0].rate.medians[0] > 0, 'kvasir benchmark measured no rate');
  console.log('kvasir cluster start, kvasir cli, kvasir benchmark: work');
  const analyzer = findProgram('systemd-analyze');
  if (analyzer) execute(analyzer, ['verify', join(kvasir, 'deploy/kvasir.service')]);
  console.log(`systemd unit: ${analyzer ? 'verified' : 'not verified, systemd-analyze is missing'}`);
}

function expect(condition, message) {
  if (!condition) throw new Error(message);
}

/** Copies the working tree into a new git repository, so that packing changes nothing in the checkout. */
function stage(dir) {
  const files = execute('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
    cwd: root,
  });
  for (const file of files.split('\0')) {
    if (file !== '' && existsSync(join(root, file)))
      cpSync(join(root, file), join(dir, file), { recursive: true, verbatimSymlinks: true });
  }
  const git = (...args) =>
    execute('git', ['-c', 'user.name=test', '-c', 'user.email=', ...args], { cwd: dir });
  git('init');
  git('add', '.');
  git('commit', '--no-gpg-sign', '-m', 'Package test');
  symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
  cpSync(join(root, 'dist'), join(dir, 'dist'), { recursive: true });
  return dir;
}

/** Packs with no compiler on the PATH and returns the tarball. */
function pack(source, barePath) {
  if (FULL) execute('npm', ['run', 'build:prebuilds'], { cwd: source });
  else cpSync(join(root, 'build/Release/kvasir.node'), join(source, PREBUILD));
  const options = { cwd: source, env: { ...process.env, PATH: barePath }, encoding: 'utf8' };
  const { status, stdout, stderr } = spawnSync('npm', ['pack'], options);
  expect(status === 0, `npm pack failed\n${stdout}${stderr}`);
  expect(
    stderr.includes('Left out the prebuilt addon') === !FULL,
    `wrong report of missing targets:\n${stderr}`,
  );
  const releasable = spawnSync('npm', ['run', 'prepublishOnly'], options).status === 0;
  expect(releasable === FULL, 'a release must succeed only with every prebuilt addon');
  return join(source, stdout.trim().split('\n').at(-1));
}

async function checkServes(project, addon, label) {
  const file = loadedFile(project);
  expect(file === addon, `${label}: loaded ${file}, not ${addon}`);
  expect(existsSync(join(project.kvasir, 'docs/guides/embedding.md')), `${label}: the docs are missing`);
  await serves(project);
  cpSync(join(root, 'test/package/console.cjs'), join(project.dir, 'console.cjs'));
  execute('node', ['console.cjs', await freePort()], {
    cwd: project.dir,
    env: project.env,
    timeout: CHECK_TIMEOUT_MS,
  });
  console.log(`${label}: serves`);
}

/** Runs test frameworks and the type checker on test/package, and the package linters on the tarball. */
function checkConsumers({ dir }, tarball) {
  cpSync(join(root, 'test/package'), dir, { recursive: true });
  const tool = (name, from = dir) => join(from, 'node_modules/.bin', name);
  for (const [label, command, ...args] of [
    ['jest', tool('jest'), '--runInBand'],
    ['node:test', process.execPath, '--test', 'node-test.cjs'],
    ['sinon', process.execPath, 'fake-timers.cjs'],
    ['keyv', tool('vitest'), 'run', '--config', 'keyv.config.mjs'],
    ['pm2', process.execPath, 'pm2.mjs'],
    ['tsc', tool('tsc', root), '--noEmit', '--strict', '--module', 'node16', 'types.mts', 'types.cts'],
    ['publint', tool('publint'), 'run', '--strict', tarball],
    ['attw', tool('attw'), tarball],
  ]) {
    execute(command, args, { cwd: dir, timeout: CHECK_TIMEOUT_MS });
    console.log(`${label}: passes`);
  }
}

function checkRecipes({ dir }) {
  execute(join(root, 'node_modules/.bin/vitest'), ['run', 'test/docs/recipes.test.ts'], {
    cwd: root,
    env: { ...process.env, KVASIR_INSTALLED_IN: dir },
  });
  console.log('the recipes of docs/guides/testing.md: pass in Vitest, Jest and node:test');
}

function checkOtherSystems({ kvasir, env }) {
  for (const platform of ['darwin', 'win32']) {
    const platformOverride = `--import=data:text/javascript,Object.defineProperty(process,'platform',{value:'${platform}'})`;
    const options = { cwd: kvasir, env: { ...env, npm_config_build_from_source: 'true' }, encoding: 'utf8' };
    execute('node', [platformOverride, 'scripts/install.mjs'], options);
    const { status, stderr } = spawnSync(
      'node',
      [platformOverride, 'bin/kvasir-server', '--port', '0'],
      options,
    );
    expect(status === 1 && /^.*needs Linux.*\n$/.test(stderr), `starting on ${platform} said: ${stderr}`);
    console.log(`process.platform set to ${platform}: installs, and starting asks for Linux`);
  }
}

async function checkNodeGyp(work, tarball, essentials) {
  const programs = readdirSync('/usr/bin').map((name) => [name, join('/usr/bin', name)]);
  // The compiler in /usr/bin may be too old.
  const compilers = ['cc', 'c++', 'gcc', 'g++'].map((name) => [name, findProgram(name)]);
  const PATH = pathOf(
    join(work, 'gyp-path'),
    new Map([...programs.filter(([name]) => name !== 'cmake'), ...compilers, ...essentials]),
  );
  const project = install(join(work, 'damaged'), [tarball], { PATH });
  const prebuilt = join(project.kvasir, PREBUILD);
  writeFileSync(prebuilt, readFileSync(prebuilt).subarray(0, 4000));
  const options = { cwd: project.dir, env: project.env, encoding: 'utf8' };
  const { stderr } = spawnSync('node', ['-e', "require('kvasir').createServer()"], options);
  const remedy = /^ {2}node ".*"$/m.exec(stderr);
  expect(remedy !== null, `the error names no remedy:\n${stderr}`);
  execute('sh', ['-c', remedy[0]], options);
  await checkServes(
    project,
    join(project.kvasir, 'build/Release/kvasir.node'),
    'damaged addon, rebuilt by node-gyp',
  );
}

await main(async () => {
  if (!FULL) await buildNative();
  await buildTypeScript();
  const work = mkdtempSync(join(tmpdir(), 'kvasir-pack-'));
  try {
    const essentials = [
      ['node', process.execPath],
      ['npm', findProgram('npm')],
      ['sh', '/bin/sh'],
    ];
    const PATH = pathOf(join(work, 'bare-path'), essentials);
    const source = stage(join(work, 'source'));
    const tarball = pack(source, PATH);

    const bare = install(join(work, 'bare'), [tarball], { PATH });
    await checkServes(bare, join(bare.kvasir, PREBUILD), 'tarball, no compiler');
    await checkTools(bare);
    checkOtherSystems(bare);

    // The libraries that the recipes of docs/guides/testing.md use are in the folder above this project.
    mkdirSync(join(work, 'libraries'));
    symlinkSync(join(root, 'node_modules'), join(work, 'libraries/node_modules'));
    const consumer = install(join(work, 'libraries/consumer'), ['--ignore-scripts', tarball, ...CHECKERS]);
    await checkServes(consumer, join(consumer.kvasir, PREBUILD), 'tarball, --ignore-scripts');
    checkConsumers(consumer, tarball);
    checkRecipes(consumer);

    // node-gyp-build looks for the addon in the folder that KVASIR_PREBUILD names.
    const cloned = install(
      join(work, 'git'),
      ['--allow-git=all', `git+file://${source}`],
      FULL ? {} : { KVASIR_PREBUILD: root },
    );
    await checkServes(
      { ...cloned, env: process.env },
      join(cloned.kvasir, PREBUILD, '../host.node'),
      'git URL',
    );

    if (FULL) await checkNodeGyp(work, tarball, essentials);
  } finally {
    if (process.argv.includes('--keep')) console.log(`kept: ${work}`);
    else rmSync(work, { recursive: true, force: true });
  }
});
