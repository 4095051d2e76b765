import { executionAsyncResource } from 'node:async_hooks';

const kept: object[] = [];

/**
 * An HTTP request calls process.nextTick() many times. A full collection while no tick is queued frees the hidden class of Node's
 * tick objects, and V8 then builds every later one on its slow path. One object that stays alive prevents that.
 */
export function keepTickShape(): void {
  if (kept.length === 0) process.nextTick(() => kept.push(executionAsyncResource()));
}
