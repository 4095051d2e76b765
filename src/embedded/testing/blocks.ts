/**
 * Tells useServer() when a `describe` block below it begins and ends. No runner has a hook for that, so each block gets
 * hooks around its own. How they are added depends on the runner.
 */
import { createHook, executionAsyncResource } from 'node:async_hooks';
import type { Hook } from './types.js';

export interface BlockHooks {
  enter(): Promise<void>;
  leave(): Promise<void>;
}

export interface BlockWatcher {
  /** To be called at the start of a before-all hook, with that hook, its arguments and its `this`. False: the runner is unknown. */
  attach(hook: unknown, args: readonly unknown[], context: unknown): boolean;
  close(): void;
}

interface VitestTask {
  readonly tasks?: readonly VitestTask[];
}

interface Vitest {
  readonly TestRunner?: { getSuiteHooks?(suite: VitestTask): { aroundAll: unknown[] } };
}

function attachToVitest(args: readonly unknown[], { enter, leave }: BlockHooks): boolean {
  const hooksOf = (Reflect.get(globalThis, '__vitest_index__') as Vitest | undefined)?.TestRunner
    ?.getSuiteHooks;
  const suite = args[1] as VitestTask | undefined;
  if (hooksOf === undefined || suite?.tasks === undefined) return false;
  const below = ({ tasks = [] }: VitestTask): VitestTask[] =>
    tasks.flatMap((task) => (task.tasks === undefined ? [] : [task, ...below(task)]));
  // It encloses the block's own hooks, in whatever order the configuration runs those.
  const around = async (runBlock: () => Promise<void>) => {
    try {
      await enter();
      await runBlock();
    } finally {
      await leave();
    }
  };
  for (const block of below(suite)) hooksOf(block).aroundAll.unshift(around);
  return true;
}

/** A block or, without `hooks`, a test. */
interface JestNode {
  readonly children?: readonly JestNode[];
  readonly hooks?: { fn: unknown; type: string; parent: JestNode }[];
}

function attachToJest(hook: unknown, { enter, leave }: BlockHooks): boolean {
  const state = Object.getOwnPropertySymbols(globalThis).find(
    ({ description }) => description === 'JEST_STATE_SYMBOL',
  );
  const root: JestNode = (state && Reflect.get(globalThis, state)?.rootDescribeBlock) ?? {};
  const below = ({ children = [] }: JestNode): JestNode[] =>
    children.flatMap((child) => [child, ...below(child)]);
  const own = [root, ...below(root)].flatMap(({ hooks = [] }) => hooks).find(({ fn }) => fn === hook);
  if (own === undefined) return false;
  for (const parent of below(own.parent))
    parent.hooks?.unshift({ ...own, parent, fn: enter }, { ...own, parent, fn: leave, type: 'afterAll' });
  return true;
}

interface MochaSuite {
  readonly suites: readonly MochaSuite[];
  readonly _beforeAll: unknown[];
  isPending(): boolean;
  beforeAll(hook: () => Promise<void>): void;
  afterAll(hook: () => Promise<void>): void;
  readonly _afterAll: unknown[];
}

function attachToMocha(context: unknown, { enter, leave }: BlockHooks): boolean {
  const own = (context as { test?: { parent?: MochaSuite } } | undefined)?.test?.parent;
  if (own?._beforeAll === undefined) return false;
  const below = ({ suites }: MochaSuite): MochaSuite[] => suites.flatMap((suite) => [suite, ...below(suite)]);
  for (const block of below(own).filter((suite) => !suite.isPending())) {
    block.beforeAll(enter);
    block.afterAll(leave);
    // Both come first, because a hook that fails keeps the later ones from running.
    for (const hooks of [block._beforeAll, block._afterAll]) hooks.unshift(hooks.pop());
  }
  return true;
}

interface Jasmine {
  getEnv?(): { addReporter(reporter: object): void };
}

/** Jasmine waits for its reporters. */
function attachToJasmine({ enter, leave }: BlockHooks): boolean {
  const env = (Reflect.get(globalThis, 'jasmine') as Jasmine | undefined)?.getEnv?.();
  try {
    env?.addReporter({ suiteStarted: enter, suiteDone: leave });
  } catch {
    // Its parallel mode refuses them.
    return false;
  }
  return env !== undefined;
}

type NodeHook = (context: unknown, done: (error: unknown) => void) => unknown;

interface NodeTest {
  readonly parent: NodeTest | null;
  /** Of a hook: the test, block or file that it belongs to. */
  readonly parentTest?: NodeTest | null;
  createHook(type: 'before' | 'after', hook: NodeHook, options: object): unknown;
}

/** The object of node:test whose code is running, if it has this class. */
function runningNodeTest(kind: 'Suite' | 'TestHook'): NodeTest | undefined {
  const resource = executionAsyncResource();
  return resource.constructor?.name === kind && 'createHook' in resource ? (resource as NodeTest) : undefined;
}

/** The root of node:test, if a hook outside any block is running. */
export function runningNodeRoot(): NodeTest | undefined {
  const owner = runningNodeTest('TestHook')?.parentTest;
  return owner?.parent === null ? owner : undefined;
}

/** Makes the root's later before hooks wait for `ready`. node:test would start each at once, without waiting for ours. */
export function delayBeforeHooks(root: NodeTest, ready: Promise<unknown>): void {
  const create = root.createHook.bind(root);
  // A hook that declares a callback must not return a promise.
  const delay = (hook: NodeHook): NodeHook =>
    hook.length === 2
      ? (context, done) => void ready.then(() => hook.call(context, context, done)).catch(done)
      : (...args) => ready.then(() => hook.apply(args[0], args));
  root.createHook = (type, hook, options) => create(type, type === 'before' ? delay(hook) : hook, options);
}

/** node:test enters the async scope of a block just before its body runs. before() still adds to the outer block then. */
function watchNodeTest({ enter, leave }: BlockHooks): BlockWatcher {
  const seen = new WeakSet([executionAsyncResource()]);
  const scopes = createHook({
    before() {
      const parent = runningNodeTest('Suite');
      if (parent === undefined || seen.has(parent)) return;
      seen.add(parent);
      parent.createHook('before', enter, { parent, hookType: 'before' });
      parent.createHook('after', leave, { parent, hookType: 'after' });
    },
  }).enable();
  return { attach: () => runningNodeTest('TestHook') !== undefined, close: () => scopes.disable() };
}

/** With node:test and Jasmine, `hooks` are also called for blocks that follow the one of useServer(). */
export function watchBlocks({ before }: Partial<Record<string, Hook>>, hooks: BlockHooks): BlockWatcher {
  if (before !== undefined) {
    const { attach, close } = watchNodeTest(hooks);
    return {
      attach: (hook, args, context) => attach(hook, args, context) || attachToMocha(context, hooks),
      close,
    };
  }
  return {
    attach: (hook, args) =>
      attachToVitest(args, hooks) || attachToJest(hook, hooks) || attachToJasmine(hooks),
    close() {},
  };
}
