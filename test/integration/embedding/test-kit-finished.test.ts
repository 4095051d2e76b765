/** What useServer() keeps of a test file that has ended. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { useServer } from 'kvasir';
import { expect, onTestFinished, test, vi } from 'vitest';

const storage = new AsyncLocalStorage();

/** Runs the hooks of a file with one test as Jest does, in a store that leads to them. */
async function runFile() {
  const hooks: (() => unknown)[] = [];
  const add = (hook: () => unknown) => void hooks.push(hook);
  const file = { hooks, server: useServer({ beforeAll: add, beforeEach: add, afterAll: add }) };
  for (const hook of hooks) await storage.run(file, hook);
  return file;
}

test('a file that stays in memory does not keep the later ones', async () => {
  const first = await runFile();
  const later: WeakRef<object>[] = [];
  while (later.length < 10) later.push(new WeakRef(await runFile()));
  setFlagsFromString('--expose-gc');
  const countKept = () => {
    runInNewContext('gc')();
    return later.filter((file) => file.deref()).length;
  };
  await expect.poll(countKept).toBeLessThan(4);
  expect(first.server.address).toBeUndefined();
});

test("its server goes on from the file's last date, and reads Date no more", async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: 1e12 });
  onTestFinished(() => void vi.useRealTimers());
  const { server } = await runFile();
  onTestFinished(() => server.close());
  vi.setSystemTime(2e12);
  const [seconds] = (await server.call('TIME')) as string[];
  expect(Number(seconds) / 1e9).toBeCloseTo(1);
});
