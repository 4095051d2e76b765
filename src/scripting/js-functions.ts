/** Function libraries in JavaScript (`#!js name=...`). */

import type { RespVersion } from '../base/reply.js';
import type { ProgramReply } from '../native/scripts.js';
import { CHECKED_LENGTH, type HasRoom } from './copies.js';
import { JsEngine, type JsFunction, type JsHost } from './js/engine.js';
import { LuaError, ScriptStopped } from './lua/value.js';
import {
  type CompiledLibrary,
  type FunctionEngine,
  LibraryError,
  RESULT_TOO_LARGE,
  type RegisteredFunction,
  type Supervision,
} from './program.js';
import { isRangeError } from './range-error.js';
import { encodeReplyValue } from './reply-value.js';

/** The heap of an empty library's V8 context, measured on Node 26. */
const CONTEXT_BYTES = 270_000;

/** js-functions-enabled */
type JsAccess = 'no' | 'admin' | 'yes';

const DISABLED =
  'JavaScript functions are disabled (js-functions-enabled is no, the default where remote clients need no password). ' +
  'Set a password, and restart with js-functions-enabled admin';

export class JsFunctions implements FunctionEngine {
  readonly name = 'JS';
  readonly isText = true;
  readonly mayLoadDifferently = true;
  readonly #engine: JsEngine;

  constructor(
    private readonly host: JsHost,
    private readonly supervision: Supervision,
    private readonly access: () => JsAccess,
  ) {
    this.#engine = new JsEngine(supervision);
  }

  get disabled(): string | undefined {
    return this.access() === 'no' ? DISABLED : undefined;
  }

  get needsAdministrator(): boolean {
    return this.access() === 'admin';
  }

  loadLibrary(source: string, name: string): CompiledLibrary {
    let functions: JsFunction[];
    try {
      functions = this.#engine.loadLibrary(name, source, this.host);
    } catch (error) {
      throw new LibraryError(
        error instanceof ScriptStopped || error instanceof Error ? error.message : String(error),
      );
    }
    const registered = functions.map(
      (one): RegisteredFunction => ({
        name: one.name,
        description: one.description,
        flags: one.flags,
        run: (keys, args, resp) => run(one, keys, args, resp, this.supervision.hasRoom),
      }),
    );
    return { functions: registered, compiledBytes: CONTEXT_BYTES + source.length };
  }
}

function run(
  fn: JsFunction,
  keys: string[],
  args: string[],
  resp: RespVersion,
  hasRoom: HasRoom,
): ProgramReply {
  try {
    const value = fn.run(keys, args);
    if (typeof value === 'string' || Number.isSafeInteger(value)) return value as string | number;
    const encoded = encodeReplyValue(value, resp);
    // V8 allocates the string's bytes when the core reads it.
    return encoded.length < CHECKED_LENGTH || hasRoom(encoded.length) ? { encoded } : RESULT_TOO_LARGE;
  } catch (error) {
    if (error instanceof ScriptStopped) return { encoded: `-ERR ${error.message}\r\n` };
    // The encoded result would be longer than V8's longest string.
    if (error instanceof LuaError || isRangeError(error)) return RESULT_TOO_LARGE;
    throw error;
  }
}
