/**
 * Tail calls in bounded stack space, which V8 does not have.
 *
 * A tail call passes the length of its chain as `this`. The first DIRECT_TAIL_CALLS of a chain are plain calls. The next one
 * starts a trampoline, and every later one returns a PendingCall to it. Any other call starts a new chain, so only a trampoline
 * ever receives a PendingCall.
 */

import { operationsFromHere } from './positions.js';
import type { LuaFunction, LuaResult, LuaValue } from './value.js';

const endOfOperations = operationsFromHere();

export const DIRECT_TAIL_CALLS = 32;
const ON_TRAMPOLINE = DIRECT_TAIL_CALLS + 1;

class PendingCall {
  constructor(
    readonly callee: LuaFunction,
    readonly args: LuaValue[],
  ) {}
}

/** Returns a function to call in place of `callee`, for a tail call that cannot be a plain one. */
export function trampolined(callee: LuaFunction): LuaFunction {
  return function (this: number, ...args: LuaValue[]) {
    let result: unknown = new PendingCall(callee, args);
    while (this === ON_TRAMPOLINE && result instanceof PendingCall)
      result = result.callee.apply(this, result.args);
    return result as LuaResult;
  };
}

/** trampolined() for a call in a generator. */
export function trampolinedTwin(callee: LuaFunction): LuaFunction {
  const call = trampolined(callee);
  call.twin = function* (this: number, ...args: LuaValue[]) {
    let result: unknown = new PendingCall(callee, args);
    while (this === ON_TRAMPOLINE && result instanceof PendingCall) {
      const next: PendingCall = result;
      result = next.callee.twin
        ? yield* next.callee.twin.apply(this, next.args)
        : next.callee.apply(this, next.args);
    }
    return result as LuaResult;
  };
  return call;
}

endOfOperations();
