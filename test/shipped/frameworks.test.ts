/** The package in Next.js, Bun and Deno, as npm has them. */
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { freePort } from '../support/kvasir.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import { QUIET_INSTALL, run } from './programs.js';

const project = join(packageRoot, 'build-ci/tools/frameworks');
const BUN = `@oven/bun-linux-${process.arch === 'x64' ? 'x64' : 'aarch64'}`;
const DENO = `@deno/linux-${process.arch}-glibc`;
const TOOLS = { next: '16', react: '19', 'react-dom': '19', [BUN]: '1', [DENO]: '2' };
const ENV = {
  ...process.env,
  NODE_ENV: 'production',
  KVASIR_PREBUILD: '',
  NEXT_TELEMETRY_DISABLED: '1',
  DENO_NO_UPDATE_CHECK: '1',
  DO_NOT_TRACK: '1',
};

function write(path: string, text: string): void {
  mkdirSync(dirname(join(project, path)), { recursive: true });
  writeFileSync(join(project, path), text);
}

/** Lays the package out as an install does, with the addon at `addonPath`. */
function installKvasir(addonPath: string): void {
  const installed = join(project, 'node_modules/kvasir');
  rmSync(installed, { recursive: true, force: true });
  for (const path of ['package.json', 'bin', 'dist/bundle', 'dist/build-info.json'])
    cpSync(join(packageRoot, path), join(installed, path), { recursive: true });
  for (const path of ['node_modules/acorn', 'node_modules/node-gyp-build'])
    cpSync(join(packageRoot, path), join(project, path), { recursive: true });
  cpSync(
    join(process.env.KVASIR_PREBUILD ?? packageRoot, 'build/Release/kvasir.node'),
    join(installed, addonPath),
  );
}

const PREBUILT = `prebuilds/linux-${process.arch}/kvasir.glibc.node`;
const COMPILED = 'build/Release/kvasir.node';

beforeAll(async () => {
  write('package.json', JSON.stringify({ private: true, dependencies: TOOLS }));
  await run(project, ['npm', 'install', '--ignore-scripts', ...QUIET_INSTALL]);
  write('package.json', JSON.stringify({ private: true, dependencies: { ...TOOLS, kvasir: '*' } }));
});

test.each([
  ['Bun', [`node_modules/${BUN}/bin/bun`]],
  ['Deno', [`node_modules/${DENO}/deno`, 'run', '-A']],
])('%s imports the package, and is told the remedy', async (name, command) => {
  installKvasir(PREBUILT);
  const start = 'createServer().listen().catch(({ code, message }) => console.log(code, message));';
  write('start.mjs', `import { createServer } from 'kvasir'; ${start}`);
  write('start.cjs', `require('kvasir').${start}`);
  for (const file of ['start.mjs', 'start.cjs'])
    expect(await run(project, [...command, file], ENV)).toContain(
      `ERR_KVASIR_ADDON The Kvasir server needs Node.js: ${name}`,
    );
});

test.each([
  ['--turbopack', PREBUILT],
  ['--turbopack', COMPILED],
  ['--webpack', PREBUILT],
  ['--webpack', COMPILED],
])("Next.js's standalone output of %s has %s, the worker and the console", async (bundler, addonPath) => {
  installKvasir(addonPath);
  const config = { output: 'standalone', serverExternalPackages: ['kvasir'], outputFileTracingRoot: project };
  write('next.config.mjs', `export default ${JSON.stringify(config)};`);
  const [port, consolePort] = [await freePort(), await freePort()];
  write(
    'app/ping/route.js',
    `import { createServer } from 'kvasir';
    export const dynamic = 'force-dynamic';
    export async function GET() {
      const servers = [createServer({ 'http-port': ${consolePort} }), createServer({ worker: true })];
      return Response.json(await Promise.all(servers.map((one) => one.listen().then(() => one.call('PING'), String))));
    }`,
  );
  rmSync(join(project, '.next'), { recursive: true, force: true });
  await run(project, ['node_modules/.bin/next', 'build', bundler], ENV);
  const deployed = temporaryDirectory();
  cpSync(join(project, '.next/standalone'), deployed, { recursive: true, verbatimSymlinks: true });
  const next = new ToolProcess([process.execPath, join(deployed, 'server.js')], {
    ...ENV,
    PORT: `${port}`,
    HOSTNAME: '127.0.0.1',
  });
  await next.printed('Ready');
  expect(await (await fetch(`http://127.0.0.1:${port}/ping`)).text()).toBe('["PONG","PONG"]');
  expect((await fetch(`http://127.0.0.1:${consolePort}/`)).status).toBe(200);
});
