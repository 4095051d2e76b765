/**
 * The install commands of the docs and of the load error, under each major version of npm. There is no cmake, so node-gyp builds.
 * A stand-in for make copies the checkout's addon; `npm run test:pack -- --full` really compiles.
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { readPage } from '../docs/pages.js';
import { createProject, installTool, run } from './programs.js';

const VERSIONS = [12, 11, 10];
const page = readPage('docs/guides/embedding.md');
const documented = (pattern: RegExp): string => pattern.exec(page)![0];
const INSTALL_TARBALL = documented(/npm install [^`]*\.tgz/);
const INSTALL_GIT = documented(/npm install [^`]*git\+file:[^`]*/);
const COMPILE = documented(/^node node_modules\/kvasir\/.*$/m);
const PING = `node -e "const s = require('kvasir').createServer(); s.listen().then(() => s.call('PING')).then(console.log).then(() => s.close())"`;

/** The environment of a user's shell, without the variables that an enclosing `npm run` sets. */
async function createEnvironment(bin: string, npm: number): Promise<NodeJS.ProcessEnv> {
  mkdirSync(bin);
  symlinkSync(join(await installTool(`node-linux-${process.arch}`, 26), 'bin/node'), join(bin, 'node'));
  symlinkSync(join(await installTool('npm', npm), 'bin/npm-cli.js'), join(bin, 'npm'));
  const make = `#!/bin/sh\nmkdir -p build/Release && cp '${packageRoot}/build/Release/kvasir.node' build/Release\n`;
  writeFileSync(join(bin, 'make'), make, { mode: 0o755 });
  for (const name of readdirSync('/usr/bin'))
    if (!/^(node|npm|make|cmake)$/.test(name)) symlinkSync(join('/usr/bin', name), join(bin, name));
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_/.test(name));
  const quiet = {
    npm_config_audit: 'false',
    npm_config_prefer_offline: 'true',
    npm_config_update_notifier: 'false',
  };
  return { ...Object.fromEntries(inherited), ...quiet, PATH: bin };
}

const work = mkdtempSync(join(tmpdir(), 'kvasir-npm-'));
const clone = join(work, 'clone');
const environments = new Map<number, NodeJS.ProcessEnv>();
const shell = (npm: number, cwd: string, line: string) => run(cwd, ['sh', '-c', line], environments.get(npm));

beforeAll(async () => {
  for (const npm of VERSIONS) {
    environments.set(npm, await createEnvironment(join(work, `bin-${npm}`), npm));
    expect(await shell(npm, work, 'npm --version')).toMatch(new RegExp(`^${npm}\\.`));
  }
  // The first command in a new clone. Without cmake, it packs the machine's own build.
  await run(work, ['git', 'clone', '--quiet', packageRoot, clone]);
  await shell(VERSIONS[0]!, clone, 'npm pack');
});
afterAll(() => rmSync(work, { recursive: true }));

test.each(VERSIONS)('npm %i installs the tarball, and the remedy in the load error works', async (npm) => {
  const project = createProject(join(work, `tarball-${npm}`));
  await shell(npm, project, `cp ../clone/*.tgz . && ${INSTALL_TARBALL}`);
  expect(await shell(npm, project, PING)).toBe('PONG\n');

  const error = await shell(npm, project, `rm -r node_modules/kvasir/prebuilds && ! ${PING} 2>&1`);
  await shell(npm, project, /^ {2}node ".*"$/m.exec(error)?.[0] ?? expect.fail(`no remedy in: ${error}`));
  expect(await shell(npm, project, PING)).toBe('PONG\n');
});

test.each(VERSIONS)('npm %i installs from a git URL', async (npm) => {
  const project = createProject(join(work, `git-${npm}`));
  const install = INSTALL_GIT.replace('/path/to/kvasir', clone);
  await shell(npm, project, install);
  expect(await shell(npm, project, PING)).toBe('PONG\n');
  await shell(npm, project, `rm -r node_modules/kvasir/prebuilds && ${COMPILE}`);
  expect(await shell(npm, project, PING)).toBe('PONG\n');
});

test('pnpm installs the tarball with its default settings', async () => {
  const pnpm = join(await installTool(`@pnpm/exe.linux-${process.arch}`, 12), 'pnpm');
  const project = createProject(join(work, 'pnpm'));
  await shell(12, project, `'${pnpm}' add --store-dir ../store ../clone/*.tgz`);
  expect(await shell(12, project, PING)).toBe('PONG\n');
});
