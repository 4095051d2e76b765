/** Scripts in a server that a test framework has loaded into a context of its own, with a frozen clock. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { compileFunction, createContext, runInContext } from 'node:vm';
import { expect, onTestFinished, test } from 'vitest';

function loadInContext(): typeof import('../../../src/index.js') {
  const path = createRequire(import.meta.url).resolve('kvasir');
  const parsingContext = createContext({ performance: { now: () => 0 } });
  const inner = runInContext('globalThis', parsingContext);
  for (const name of Object.getOwnPropertyNames(globalThis)) {
    if (!(name in inner))
      Object.defineProperty(parsingContext, name, { get: () => Reflect.get(globalThis, name) });
  }
  const module = { exports: {} };
  const scope = {
    module,
    exports: module.exports,
    require: createRequire(path),
    __filename: path,
    __dirname: dirname(path),
  };
  compileFunction(readFileSync(path, 'utf8'), Object.keys(scope), { parsingContext, filename: path })(
    ...Object.values(scope),
  );
  return module.exports as never;
}

test('time limits and stack overflows give their usual errors', async () => {
  const server = loadInContext().createServer();
  await server.listen();
  onTestFinished(() => server.close());
  await expect(server.call('FUNCTION', 'LOAD', '#!lua name=a\nwhile true do end')).rejects.toThrow(/timeout/);
  await expect(server.call('EVAL', 'local function f() return 1 + f() end return f()', 0)).rejects.toThrow(
    /stack overflow/,
  );
  await expect(server.call('EVAL', `return x${'.y'.repeat(20_000)}`, 0)).rejects.toThrow(/too complex/);
});
