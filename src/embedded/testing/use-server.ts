/** useServer(): a server for one test file, tied to the hooks of any test runner. */
import { invalidArgument } from '../options.js';
import { EmbeddedServer } from '../server.js';
import type { ServerOptions } from '../types.js';
import { controlOf } from './control.js';
import type { Snapshot, TestHooks } from './types.js';

const IDLE_POLL_MS = 1000;

/**
 * Starts a server whose clock follows fake timers. Before each test it returns to the state that it had before the first one.
 * Without `worker` or file options, `url` is known at once.
 */
export function useServer(hooks: TestHooks, options: ServerOptions = {}): EmbeddedServer {
  const { beforeEach, beforeAll, afterAll } = findHooks(hooks);
  const server = new EmbeddedServer(options).unref();
  const ready = Promise.all([server.listen(), options.worker || server.clock.followDate()]);
  // The hook reports a failure.
  ready.catch(() => {});
  let initial: Snapshot | undefined;
  beforeAll(async () => void (await ready));
  beforeEach(async () => {
    await ready;
    // The last test may have closed the server.
    await controlOf(server).restart();
    if (initial === undefined) initial = await server.snapshot();
    else await server.reset(initial);
  });
  afterAll(async () => closeWhenUnused(server));
  return server;
}

function findHooks(hooks: TestHooks) {
  const given = (hooks ?? {}) as Partial<Record<string, TestHooks['beforeEach']>>;
  const { beforeEach, beforeAll = given.before, afterAll = given.after } = given;
  if ([beforeEach, beforeAll, afterAll].every((hook) => typeof hook === 'function'))
    return { beforeEach: beforeEach!, beforeAll: beforeAll!, afterAll: afterAll! };
  throw invalidArgument(
    "useServer() takes the hooks of the test runner first: the module 'vitest', '@jest/globals' or 'node:test'.",
  );
}

/** Jest and node:test run the file's own afterAll hooks after ours, and those still need the server to close their clients. */
function closeWhenUnused(server: EmbeddedServer): void {
  const timer = setInterval(async () => {
    const isUsed = await controlOf(server)
      .ask('hasClients')
      .catch(() => false);
    if (isUsed) return;
    clearInterval(timer);
    await server.close().catch(() => server.close({ save: false }));
  }, IDLE_POLL_MS).unref();
}
