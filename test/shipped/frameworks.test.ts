/** The package in Next.js, Rollup, Bun and Deno, as npm has them. */
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { codeBlocks, readPage } from '../docs/pages.js';
import { freePort } from '../support/kvasir.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import { QUIET_INSTALL, run } from './programs.js';

const project = join(packageRoot, 'build-ci/tools/frameworks');
const BUN = `@oven/bun-linux-${process.arch === 'x64' ? 'x64' : 'aarch64'}`;
const DENO = `@deno/linux-${process.arch}-glibc`;
const ROLLUP = { rollup: '*', '@rollup/plugin-commonjs': '*', '@rollup/plugin-node-resolve': '*' };
const TOOLS = { ...ROLLUP, next: '16', react: '19', 'react-dom': '19', [BUN]: '1', [DENO]: '2' };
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

async function buildAndServe(bundler: string, port: number): Promise<void> {
  const config = { output: 'standalone', serverExternalPackages: ['kvasir'], outputFileTracingRoot: project };
  write('next.config.mjs', `export default ${JSON.stringify(config)};`);
  await run(project, ['node_modules/.bin/next', 'build', bundler], ENV);
  const deployed = temporaryDirectory();
  cpSync(join(project, '.next/standalone'), deployed, { recursive: true, verbatimSymlinks: true });
  const next = new ToolProcess([process.execPath, join(deployed, 'server.js')], {
    ...ENV,
    PORT: `${port}`,
    HOSTNAME: '127.0.0.1',
  });
  await next.printed('Ready');
}

beforeEach(() => {
  for (const folder of ['.next', 'app']) rmSync(join(project, folder), { recursive: true, force: true });
});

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

test('a bundle of Rollup is told the remedy', async () => {
  installKvasir(PREBUILT);
  write(
    'start.mjs',
    `import { createServer } from 'kvasir'; try { createServer(); } catch ({ message }) { console.log(message); }`,
  );
  const plugins = ['--plugin', 'node-resolve={exportConditions:["node"]}', '--plugin', 'commonjs'];
  await run(
    project,
    [
      'node_modules/.bin/rollup',
      'start.mjs',
      '--silent',
      '--dir',
      'app',
      '--entryFileNames',
      'start.mjs',
      ...plugins,
    ],
    ENV,
  );
  expect(await run(project, [process.execPath, 'app/start.mjs'], ENV)).toContain('Kvasir cannot be bundled');
});

test.each([
  ['--turbopack', PREBUILT],
  ['--turbopack', COMPILED],
  ['--webpack', PREBUILT],
  ['--webpack', COMPILED],
])("Next.js's standalone output of %s has %s, the worker and the console", async (bundler, addonPath) => {
  installKvasir(addonPath);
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
  await buildAndServe(bundler, port);
  expect(await (await fetch(`http://127.0.0.1:${port}/ping`)).text()).toBe('["PONG","PONG"]');
  expect((await fetch(`http://127.0.0.1:${consolePort}/`)).status).toBe(200);
});

test("Next.js's routes and pages share the guide's server, and are refused one each", async () => {
  installKvasir(PREBUILT);
  const guide = codeBlocks(readPage('docs/guides/embedding.md'), 'js').find((text) =>
    text.includes('globalThis'),
  )!;
  write('app/shared.js', guide);
  write('app/own.js', `let own; ${guide.replace('globalThis.kv', 'own').replace("'data'", "'own'")}`);
  const head = `import { kv as shared } from '../shared.js';
    import { kv as own } from '../own.js';
    export const dynamic = 'force-dynamic';
    const count = (kv) => kv().then((server) => server.call('INCR', 'n'), String);
    const counts = async () => 'shared ' + (await count(shared)) + ', own ' + (await count(own));`;
  write('app/route/route.js', `${head} export const GET = async () => new Response(await counts());`);
  write(
    'app/shown/page.js',
    `${head} export default async function Page() { return <p>{await counts()}</p>; }`,
  );
  write('app/layout.js', 'export default ({ children }) => <html><body>{children}</body></html>;');
  const port = await freePort();
  await buildAndServe('--turbopack', port);
  const read = async (path: string) => (await fetch(`http://127.0.0.1:${port}/${path}`)).text();
  expect(await read('route')).toBe('shared 1, own 1');
  expect(await read('shown')).toMatch(/shared 2, own .*Another server saves.*globalThis/);
});
