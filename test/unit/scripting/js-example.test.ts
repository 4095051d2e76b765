/** TypeScript libraries: the functions in docs/reference/scripting.md work as documented, and the published types are accurate. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { bundle } from '../../../src/cli/functions/bundle.js';
import { FakeHost } from './script-host.js';

const root = resolve(import.meta.dirname, '../../..');

/** As in a project that has Kvasir among its dependencies. */
async function bundled(source: string) {
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-example-'));
  try {
    mkdirSync(join(folder, 'node_modules'));
    symlinkSync(root, join(folder, 'node_modules/kvasir'));
    writeFileSync(join(folder, 'limits.ts'), source);
    writeFileSync(
      join(folder, 'tsconfig.json'),
      '{"compilerOptions":{"strict":true,"noUncheckedIndexedAccess":true}}',
    );
    return await bundle(join(folder, 'limits.ts'), { name: null, check: true });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

it('limits and ranks', async () => {
  const [, example] = /```ts\n(.*?)```/s.exec(
    readFileSync(join(root, 'docs/reference/scripting.md'), 'utf8'),
  )!;
  const { name, source } = await bundled(example!);
  const host = new FakeHost();
  const functions = host.load(name, source);
  const [take, score] = functions.map((one) => one.run);

  let taken = 0;
  host.replies.set('INCR', () => ++taken);
  host.replies.set('EXPIRE', () => 1);
  expect([1, 2, 3, 4].map(() => take!(['login:ada'], ['2', '60']))).toEqual([1, 0, -1, -1]);
  expect(host.calls.filter(([command]) => command === 'EXPIRE')).toEqual([['EXPIRE', 'login:ada', '60']]);

  host.replies.set('ZINCRBY', () => ({ double: 30 }));
  host.replies.set('ZREVRANK', () => 1);
  host.replies.set('ZRANGE', () => [['bob', { double: 42.5 }]]);
  expect(score!(['board'], ['ada', '30'])).toEqual({
    map: ['place', 2, 'score', 30, 'next', 'bob', 'missing', { double: 12.5 }],
  });
  expect(host.calls.at(-1)).toEqual(['ZRANGE', 'board', '0', '0', 'REV', 'WITHSCORES']);
});

it('declares exactly the members of server', async () => {
  const { name, source } = await bundled(`
    import type { Server } from 'kvasir/functions';
    import 'kvasir/functions';
    server.registerFunction('f', () => {
      const { registerFunction, call, tryCall, log, sha1hex, status, error, encode, decode, ...rest } = server;
      const none: Record<keyof typeof rest, never> = {};
      const all: Server[keyof Server][] = [registerFunction, call, tryCall, log, sha1hex, status, error, encode, decode];
      return [all.map((one) => typeof one), Object.keys({ ...rest, ...none })];
    });`);
  const [f] = new FakeHost().load(name, source);
  expect(f!.run([], [])).toEqual([Array(9).fill('function'), []]);
});
