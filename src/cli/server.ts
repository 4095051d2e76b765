/**
 * The `kvasir-server` program up to the point where a server has to be started: reads the command line,
 * handles the options that need no server, such as --version, reads standard input when asked to, and hands
 * over to `serve`.
 */

import { basename } from 'node:path';
import { VALKEY_VERSION, versionLine } from '../base/version.js';
import { AddonError } from '../native/load.js';
import type { ServerSetup } from '../server/configure.js';
import { runCheckAof } from './check-aof.js';
import { runCheckRdb } from './check-rdb.js';
import { testMemory } from './memory-test.js';
import { continueAfterOutputError } from './output-errors.js';
import { runSystemChecks } from './process/system-checks.js';
import { hideSecretArguments } from './process/title.js';
import { parseServerArgs, SERVER_USAGE } from './server-args.js';
import { processTerminal, type Terminal } from './terminal.js';

/** The inputs for starting a server. */
export interface ServerStart {
  /** Absolute path or glob pattern of the configuration file, or null. */
  configFile: string | null;
  /** Configuration text from standard input (one character per byte), or null when it was not asked for. */
  stdin: string | null;
  /** Configuration lines from the command line, one character per byte; they come last and win. */
  options: string;
  /** Directives that apply before the file, each split into words. */
  defaults?: readonly (readonly string[])[];
  /** Adjusts and checks the configuration once all of it is read. @throws ConfigError to refuse the start */
  complete?: (setup: ServerSetup) => void;
  /** Replaces the pid in the names of temporary files. */
  tempTag?: string;
  inContainer?: true;
  /** No argument was given. */
  bare: boolean;
  /** The program's path as it was called, for the process title and messages. */
  program: string;
  /**
   * The command line that starts this server again: Node's flags, the program, its arguments (daemonize,
   * DEBUG RESTART).
   */
  command: readonly string[];
  /** The working directory before `dir` is applied. Paths in `command` are relative to it. */
  cwd: string;
}

/** Starts the server; resolves when it is up (the process then lives on), rejects when it cannot start. */
export type Serve = (start: ServerStart) => Promise<void>;

const MEMORY_TEST_PASSES = 50;

/**
 * @param program the program's path.
 * @param args the server's arguments.
 * @param prefix arguments between `program` and `args` that a restart must repeat (`server` in `kvasir
 * server`).
 * @returns the exit code, or null if a server is now running.
 */
export async function runServer(
  program: string,
  args: readonly string[],
  serve: Serve,
  terminal: Terminal = processTerminal,
  prefix: readonly string[] = [],
): Promise<number | null> {
  const parsed = parseServerArgs(args, program);
  if (parsed.action !== 'serve') continueAfterOutputError();
  switch (parsed.action) {
    case 'version':
      terminal.out(`${versionLine('kvasir')}\n`);
      return 0;
    case 'help':
      terminal.out(SERVER_USAGE);
      return 0;
    case 'check-system':
      return runSystemChecks(terminal.out) ? 0 : 1;
    case 'test-memory':
      return testMemory(parsed.megabytes, MEMORY_TEST_PASSES, terminal.out) ? 0 : 1;
    case 'refuse':
      terminal.err(`${parsed.message}\n`);
      return 1;
    case 'serve': {
      const { configFile, fromStdin, options, bare } = parsed;
      // A restart uses the configuration file's absolute path, because `dir` may have changed the working directory.
      const repeated = configFile === null ? args : [configFile, ...args.slice(1)];
      await serve({
        configFile,
        stdin: fromStdin ? terminal.stdin() : null,
        options,
        bare,
        program,
        command: [...process.execArgv, program, ...prefix, ...repeated],
        cwd: process.cwd(),
      });
      return null;
    }
  }
}

/** As with valkey-server, a link named like valkey-check-rdb or valkey-check-aof runs that tool. */
function runByName(program: string, args: readonly string[]): number | null {
  const [, tool] = /(?:valkey|redis)-check-(rdb|aof)/.exec(program) ?? [];
  if (tool === undefined) return null;
  continueAfterOutputError();
  return tool === 'rdb' ? runCheckRdb(program, args) : runCheckAof(program, args);
}

/**
 * The program's entry point. A failed start prints the words that Valkey's test harness looks for to standard error, and exits
 * with 1.
 */
export async function serverMain(argv: readonly string[], serve: Serve): Promise<void> {
  hideSecretArguments('kvasir-server', argv.slice(2));
  try {
    const checked = runByName(basename(argv[1] ?? ''), argv.slice(2));
    if (checked !== null) {
      process.exitCode = checked;
      return;
    }
    const code = await runServer(argv[1] ?? 'kvasir-server', argv.slice(2), serve);
    if (code !== null) process.exitCode = code;
  } catch (error) {
    reportStartFailure(error);
  }
}

export function reportStartFailure(error: unknown): never {
  const text = error instanceof Error ? error.message : String(error);
  const marker = 'FATAL CONFIG FILE ERROR';
  process.stderr.write(
    text.includes(marker) || error instanceof AddonError
      ? `${text}\n`
      : `*** ${marker} or other failure at start-up (Version ${VALKEY_VERSION}) ***\n${text}\n`,
  );
  process.exit(1);
}
