/** What keeps a start short: the code cache is accepted, and unused modules stay unloaded. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { KvasirProcess } from '../../support/kvasir-process.js';

const directory = mkdtempSync(join(tmpdir(), 'kvasir-start-up-'));
afterAll(() => rmSync(directory, { recursive: true }));

const OBSERVER = `
  const vm = require('node:vm');
  let cached = false;
  vm.Script = class extends vm.Script {
    constructor(...args) {
      super(...args);
      cached ||= this.cachedDataRejected === false;
    }
  };
  process.on('exit', () => {
    const report = { cached, modules: process.moduleLoadList, files: Object.keys(require.cache) };
    require('node:fs').writeSync(1, 'observed ' + JSON.stringify(report) + '\\n');
  });`;

async function observeStart(): Promise<{ cached: boolean; modules: string[]; files: string[] }> {
  const observer = join(directory, 'observer.cjs');
  writeFileSync(observer, OBSERVER);
  const server = await KvasirProcess.launch(directory, [], { nodeFlags: ['--require', observer] });
  await server.ready();
  await server.kill('SIGTERM');
  return JSON.parse(/^observed (.*)/m.exec(server.log)![1]!);
}

test('the second start of a plain server uses the code cache, and loads no module for TLS, HTTP or the tools', async () => {
  await observeStart();
  const { cached, modules, files } = await observeStart();
  expect(cached).toBe(true);
  expect(modules).toContain('NativeModule net');
  expect(modules.filter((name) => /^NativeModule (tls|https?|child_process|readline)$/.test(name))).toEqual(
    [],
  );
  expect(files.filter((path) => /commander|acorn/.test(path))).toEqual([]);
});
