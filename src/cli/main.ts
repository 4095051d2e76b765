/** The `kvasir` program and its subcommands. `kvasir server` takes the same arguments as `kvasir-server`. */

import { Command } from 'commander';
import { KVASIR_VERSION, VALKEY_VERSION } from '../base/version.js';
import { runCheckAof } from './check-aof.js';
import { runCheckRdb } from './check-rdb.js';
import { addClusterCommand } from './cluster/command.js';
import { addConsoleCommand } from './console.js';
import { inContainer } from './container.js';
import { addFunctionsCommand } from './functions/command.js';
import { addGroupCommand } from './group/command.js';
import { addImportCommand } from './import/command.js';
import { continueAfterOutputError } from './output-errors.js';
import { hideSecretArguments } from './process/title.js';
import { addReadyCommand } from './ready.js';
import { processTerminal, reportStartFailure, runServer, type Serve, type Terminal } from './server.js';
import { addShellCommand } from './shell/command.js';

/** @param program the program's path, which a restart of `kvasir server` runs again. */
export function createProgram(program: string, serve: Serve, terminal: Terminal = processTerminal): Command {
  const kvasir = new Command('kvasir')
    .description('A Valkey-compatible in-memory data store for Node.js.')
    .version(`kvasir ${KVASIR_VERSION} (Valkey ${VALKEY_VERSION})`, '-v, --version', 'print the version')
    .helpOption('--help', 'print help')
    .configureOutput({ writeOut: terminal.out, writeErr: terminal.err })
    .enablePositionalOptions()
    .showHelpAfterError();

  const addServerCommand = (name: string, description: string, start: Serve): Command =>
    kvasir
      .command(name)
      .description(description)
      .argument('[arguments...]', '[config file] [--option value ...] [-]')
      .helpOption(false)
      .allowUnknownOption()
      .passThroughOptions()
      .action(async (args: string[]) => {
        try {
          const code = await runServer(program, args, start, terminal, [name]);
          if (code !== null) process.exitCode = code;
        } catch (error) {
          reportStartFailure(error);
        }
      });

  addServerCommand(
    'server',
    'run a server, with the arguments of kvasir-server (see kvasir server --help)',
    serve,
  );
  addServerCommand(
    'container',
    'as server, with an AOF, http-port 9121 and the password in KVASIR_PASSWORD',
    (start) => serve(inContainer(start)),
  );

  kvasir
    .command('check-aof')
    .description('check an append-only file or its manifest; --fix truncates it at the first error')
    .argument('[arguments...]', '[--fix | --truncate-to-timestamp <unix time>] <file.manifest | file.aof>')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action((args: string[]) => {
      process.exitCode = runCheckAof('kvasir check-aof', args);
    });

  kvasir
    .command('check-rdb')
    .description('check an RDB file; --stats summarises its contents')
    .argument('[arguments...]', '<file.rdb> [--stats] [--format table|info|csv] [--output <file>]')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action((args: string[]) => {
      process.exitCode = runCheckRdb('kvasir check-rdb', args);
    });

  addShellCommand(kvasir);
  addClusterCommand(kvasir);
  addGroupCommand(kvasir);
  addConsoleCommand(kvasir, terminal);
  addFunctionsCommand(kvasir);
  addImportCommand(kvasir);
  addReadyCommand(kvasir, terminal);

  return kvasir;
}

export const startsServer = (argv: readonly string[]): boolean =>
  argv[2] === 'server' || argv[2] === 'container';

export async function kvasirMain(argv: readonly string[], serve: Serve): Promise<void> {
  hideSecretArguments(/^[a-z][a-z-]*$/.test(argv[2] ?? '') ? `kvasir ${argv[2]}` : 'kvasir', argv.slice(2));
  // A server's log handles its own write errors.
  if (!startsServer(argv)) continueAfterOutputError();
  const program = createProgram(argv[1] ?? 'kvasir', serve);
  await program.parseAsync(isShortHelp(program, argv.slice(2)) ? argv.with(-1, '--help') : argv);
}

/** `-h` asks for help only if nothing but command names precede it and nothing follows. Otherwise it names a host. */
function isShortHelp(command: Command, [first, ...rest]: readonly string[]): boolean {
  if (rest.length === 0) return first === '-h';
  const subcommand = command.commands.find((one) => one.name() === first);
  return subcommand !== undefined && isShortHelp(subcommand, rest);
}
