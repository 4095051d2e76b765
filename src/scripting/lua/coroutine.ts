/**
 * Coroutines. Only a generator can be suspended, so a coroutine calls each function's generator `twin`, if it has one. As in Lua
 * 5.1, it cannot yield across pcall, metamethods, iterators or library functions.
 */

import { argumentError, library, raise } from './library.js';
import { cannotYield } from './operations.js';
import { caught, where } from './positions.js';
import type { LuaTable } from './table.js';
import {
  all,
  LuaError,
  type LuaFunction,
  type LuaGenerator,
  LuaObject,
  type LuaResult,
  type LuaValue,
} from './value.js';

type Status = 'suspended' | 'running' | 'normal' | 'dead';

class Coroutine extends LuaObject {
  status: Status = 'suspended';
  run: ReturnType<LuaGenerator> | undefined = undefined;

  constructor(readonly body: LuaFunction) {
    super('thread');
  }
}

let running: Coroutine | undefined;

/** Resets the coroutine state after a script was terminated inside a coroutine. */
export function abandonCoroutine(): void {
  if (running !== undefined) running.status = 'dead';
  running = undefined;
}

/** Resumes a coroutine and returns the values that it yields or returns. Its errors propagate. */
function transfer(coroutine: Coroutine, args: readonly LuaValue[]): LuaResult {
  const before = running;
  if (before !== undefined) before.status = 'normal';
  running = coroutine;
  coroutine.status = 'running';
  let after: Status = 'dead';
  try {
    const { body } = coroutine;
    let step: IteratorResult<readonly LuaValue[], LuaResult>;
    if (coroutine.run !== undefined) {
      step = coroutine.run.next(args);
    } else if (body.twin) {
      coroutine.run = body.twin(...args);
      step = coroutine.run.next(undefined);
    } else {
      return body(...args);
    }
    if (!step.done) after = 'suspended';
    return step.value;
  } finally {
    coroutine.status = after;
    if (after === 'dead') coroutine.run = undefined;
    running = before;
    if (before !== undefined) before.status = 'running';
  }
}

function checkCoroutine(value: LuaValue, name: string): Coroutine {
  return value instanceof Coroutine ? value : argumentError(1, name, 'coroutine expected');
}

export function coroutineLibrary(): LuaTable {
  const create = (body: LuaValue, name: string): Coroutine =>
    typeof body === 'function' && body.twin !== undefined
      ? new Coroutine(body)
      : argumentError(1, name, 'Lua function expected');
  const yieldNow: LuaFunction = () => {
    throw cannotYield();
  };
  yieldNow.twin = function* (...args: LuaValue[]) {
    return yield args;
  };
  return library({
    create: (body: LuaValue) => create(body, 'create'),
    resume(value: LuaValue, ...args: LuaValue[]) {
      const coroutine = checkCoroutine(value, 'resume');
      if (coroutine.status !== 'suspended') return [false, `cannot resume ${coroutine.status} coroutine`];
      try {
        return [true, ...all(transfer(coroutine, args))];
      } catch (error) {
        return [false, caught(error).value];
      }
    },
    running: () => running,
    status(value: LuaValue) {
      return checkCoroutine(value, 'status').status;
    },
    wrap(body: LuaValue) {
      const coroutine = create(body, 'wrap');
      return (...args: LuaValue[]) => {
        if (coroutine.status !== 'suspended') raise(`cannot resume ${coroutine.status} coroutine`);
        try {
          return transfer(coroutine, args);
        } catch (error) {
          const { value, position } = caught(error);
          throw new LuaError(typeof value === 'string' ? where() + value : value, position);
        }
      };
    },
    yield: yieldNow,
  });
}
