/** useServer(): a server for one test file, tied to the hooks of any test runner. */
import { FILE_OPTIONS, invalidArgument } from '../options.js';
import { EmbeddedServer } from '../server.js';
import type { Address, ServerOptions } from '../types.js';
import { watchBlocks } from './blocks.js';
import { closeFinishedServers, closeWhenUnused } from './finished-servers.js';
import { Fixtures } from './fixtures.js';
import type { Hook, TestHooks } from './types.js';

/** A server that is listening whenever a test begins. */
export type TestServer = EmbeddedServer & { readonly address: Address };

const LISTENER_OPTIONS = ['port', 'tls-port', 'http-port', 'unixsocket'];

/**
 * Starts a server whose clock follows fake timers. Each test starts from what the before-all hooks of its blocks have stored.
 * Without `worker` or file options, `url` is known at once.
 */
export function useServer(hooks: TestHooks, options: ServerOptions = {}): TestServer {
  const given = (hooks ?? {}) as Partial<Record<string, Hook>>;
  const { beforeEach, afterEach, beforeAll = given.before, afterAll = given.after } = given;
  if (typeof beforeEach !== 'function' || typeof beforeAll !== 'function' || typeof afterAll !== 'function')
    throw invalidArgument(
      "useServer() takes the hooks of the test runner first: the module 'vitest', '@jest/globals' or 'node:test'.",
    );
  const server = new EmbeddedServer(options).unref();
  const ready = Promise.all([start(server, options), options.worker || server.clock.followDate()]);
  // The hook reports a failure.
  ready.catch(() => {});
  const fixtures = new Fixtures(server, ready);
  let mode: 'idle' | 'by-block' | 'by-test' = 'idle';
  const blocks = watchBlocks(given, {
    enter: async () => (mode === 'by-block' ? fixtures.enterBlock() : undefined),
    leave: async () => (mode === 'by-block' ? fixtures.leaveBlock() : undefined),
  });
  beforeAll(async function begin() {
    // biome-ignore lint/complexity/noArguments: runners take a declared parameter for a callback or a list of fixtures
    mode = blocks.attach(begin, [...arguments]) ? 'by-block' : 'by-test';
    await ready;
  });
  // Only node:test has subtests. Other runners take a declared parameter for something else.
  const beginNodeTest = (...[context]: { signal?: AbortSignal }[]) =>
    fixtures.beginTest(mode === 'by-block' ? context?.signal : undefined);
  beforeEach(given.before === undefined ? () => fixtures.beginTest() : beginNodeTest);
  // Where blocks cannot be watched, whatever is stored between two tests joins the fixture.
  afterEach?.(async () => (mode === 'by-test' ? fixtures.reopen() : undefined));
  afterAll(async () => {
    mode = 'idle';
    blocks.close();
    closeWhenUnused(server);
  });
  return server as TestServer;
}

async function start(server: EmbeddedServer, options: ServerOptions): Promise<void> {
  const sets = (names: readonly string[]) => names.some((name) => Reflect.get(options, name));
  const closing = sets([...LISTENER_OPTIONS, ...FILE_OPTIONS]) ? closeFinishedServers() : [];
  if (closing.length > 0 && sets(FILE_OPTIONS)) await Promise.all(closing);
  await server.listen().catch(async (error) => {
    if (closing.length === 0) throw error;
    await Promise.all(closing);
    await server.listen();
  });
}
