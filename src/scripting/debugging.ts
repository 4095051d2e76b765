/**
 * SCRIPT DEBUG: each client's debug mode, and the debug sessions. Like any script, a session blocks other clients. With YES its
 * changes are rolled back when it ends; with SYNC they are kept.
 */
import { oneLine } from '../base/bytes.js';
import type { Log } from '../base/log.js';
import type { RespVersion } from '../base/reply.js';
import type { Command, CommandTable } from '../commands/registry.js';
import { COMMAND_FLAG } from '../commands/spec.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ProgramReply, ReplyValue } from '../native/scripts.js';
import { DebugConnection } from './debug-connection.js';
import type { Execution } from './execution.js';
import { Debugger } from './lua/debugger.js';
import { LuaEngine } from './lua/engine.js';
import type { ScriptCalls } from './lua/server-api.js';
import { LibraryError, type NamedProgram, type Program } from './program.js';
import { digestOf, header } from './scripts.js';

export type DebugMode = 'yes' | 'sync';

const IRREVERSIBLE = new Set(['publish', 'spublish', 'migrate', 'flushall', 'flushdb', 'swapdb']);

/** A rollback restores single keys. It cannot restore whole databases, other servers or the cluster's configuration. */
function isIrreversible(command: Command | undefined): boolean {
  if (command === undefined) return false;
  if (command.parent?.name === 'cluster') return (command.flags & COMMAND_FLAG.admin) !== 0;
  return IRREVERSIBLE.has(command.fullName);
}

const MAX_LISTED_LINES = 100_000;

export interface DebuggingDependencies {
  readonly commands: CommandTable;
  readonly config: Config;
  readonly log: Log;
  readonly native: NativeServer;
}

export class Debugging {
  /** By client id. */
  readonly #modes = new Map<number, DebugMode>();

  constructor(
    private readonly deps: DebuggingDependencies,
    private readonly calls: ScriptCalls,
    private readonly execution: Execution,
  ) {}

  choose(clientId: number, mode: DebugMode | 'no'): void {
    // Drops clients that disconnected without running a script.
    for (const id of this.#modes.keys())
      if (this.deps.native.reactor.describeClient(id) === '') this.#modes.delete(id);
    if (mode === 'no') this.#modes.delete(clientId);
    else this.#modes.set(clientId, mode);
    this.deps.native.debugger.setEnabled(clientId, mode !== 'no');
  }

  /** Whether the client's next script is to be debugged. */
  expects(clientId: number): boolean {
    return this.#modes.size > 0 && this.#modes.has(clientId);
  }

  /** Wraps a script to run under the debugger. The client's connection is closed after the reply. */
  program(clientId: number, source: string): NamedProgram {
    const program: Program = { run: (keys, args, resp) => this.#run(clientId, source, keys, args, resp) };
    return { kind: 'script', name: digestOf(source), program };
  }

  #run(clientId: number, source: string, keys: string[], args: string[], resp: RespVersion): ProgramReply {
    const { native, log } = this.deps;
    const isDryRun = this.#modes.get(clientId) === 'yes';
    this.#modes.delete(clientId);
    if (isDryRun && !native.debugger.beginDryRun()) {
      const why =
        'Changes cannot be rolled back during a save or a slot migration. Try again later, or use SCRIPT DEBUG SYNC.';
      return { encoded: `-ERR ${why}\r\n` };
    }
    log.write('notice', 'Valkey debugging eval session started');
    const connection = new DebugConnection(native, clientId, this.execution.tick);
    try {
      return this.#debug(connection, isDryRun, source, keys, args, resp);
    } finally {
      if (isDryRun) native.debugger.rollBackDryRun();
      connection.close();
      log.write('notice', 'Valkey debugging eval session ended');
    }
  }

  #debug(
    connection: DebugConnection,
    isDryRun: boolean,
    source: string,
    keys: string[],
    args: string[],
    resp: RespVersion,
  ): ProgramReply {
    const script = {
      lines: source.trimEnd().split('\n', MAX_LISTED_LINES),
      global: (name: string) => lua.global(name),
      get resp() {
        return lua.resp;
      },
      call: (argv: readonly string[]): ReplyValue =>
        isDryRun && isIrreversible(this.deps.commands.resolve(argv))
          ? { err: `ERR ${argv[0]} cannot be rolled back. Use SCRIPT DEBUG SYNC.` }
          : this.calls.call(...argv),
      evaluate: (code: string) => lua.evaluate(code),
    };
    const session = new Debugger(script, connection, this.deps.config.int('busy-reply-threshold'));
    const calls: ScriptCalls = {
      ...this.calls,
      call: session.call,
      replicateTo: (targets) => {
        if (!isDryRun) this.calls.replicateTo(targets);
      },
    };
    // A separate engine, so that other scripts do not pay for debugging.
    const lua = new LuaEngine(calls, this.execution.tick, session.functions);
    lua.allowInsecure(this.deps.config.bool('lua-enable-insecure-api'));
    try {
      return this.execution.watch(() =>
        lua.compileScript(header(source).body, session.frames).run(keys, args, resp),
      );
    } catch (error) {
      if (!(error instanceof LibraryError)) throw error;
      return { encoded: `-ERR ${oneLine(error.message)}\r\n` };
    } finally {
      session.end();
    }
  }
}
