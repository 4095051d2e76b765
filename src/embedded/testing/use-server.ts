/** useServer(): a server for one test file, tied to the hooks of any test runner. */
import { checkOptions, invalidArgument } from '../options.js';
import { EmbeddedServer } from '../server.js';
import type { Address, ServerOptions } from '../types.js';
import { delayBeforeHooks, runningNodeRoot, watchBlocks } from './blocks.js';
import { Fixtures } from './fixtures.js';
import { ServerLifetime } from './server-lifetime.js';
import type { Hook, TestHooks } from './types.js';

/** A server that is listening whenever a test begins. */
export type TestServer = EmbeddedServer & { readonly address: Address };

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
  // The `aclfile` is a fixture, which no test may change.
  const server = new EmbeddedServer({ 'acl-autosave': false, ...checkOptions(options) }).unref();
  const lifetime = new ServerLifetime(server, options);
  // The clock keeps its setting even if this run of the server ends meanwhile.
  const following = options.worker || server.clock.followDate().catch(() => {});
  let begun: Promise<unknown> | undefined;
  const ready = () => (begun ??= Promise.all([lifetime.begin(), following]));
  const fixtures = new Fixtures(server, ready);
  let nodeRoot: ReturnType<typeof runningNodeRoot>;
  let mode: 'idle' | 'by-block' | 'by-test' = 'idle';
  const blocks = watchBlocks(given, {
    enter: async () => (mode === 'by-block' ? fixtures.enterBlock() : undefined),
    leave: async () => (mode === 'by-block' ? fixtures.leaveBlock() : undefined),
  });
  beforeAll(async function begin(this: unknown) {
    // biome-ignore lint/complexity/noArguments: runners take a declared parameter for a callback or a list of fixtures
    mode = blocks.attach(begin, [...arguments], this) ? 'by-block' : 'by-test';
    nodeRoot = runningNodeRoot();
    if (nodeRoot !== undefined && server.address === undefined) delayBeforeHooks(nodeRoot, ready());
    await ready();
  });
  // Only node:test has subtests. Other runners take a declared parameter for something else.
  const beginNodeTest = (...[context]: { signal?: AbortSignal }[]) =>
    fixtures.beginTest(mode === 'by-block' ? context?.signal : undefined);
  beforeEach(given.before === undefined ? () => fixtures.beginTest() : beginNodeTest);
  // Where blocks cannot be watched, whatever is stored between two tests joins the fixture.
  afterEach?.(async () => (mode === 'by-test' ? fixtures.reopen() : undefined));
  afterAll(async () => {
    // node:test calls a file's after hooks when it first runs out of tests, but more may follow a top-level await.
    if (nodeRoot !== undefined) return;
    mode = 'idle';
    blocks.close();
    await lifetime.finish();
  });
  return server as TestServer;
}
