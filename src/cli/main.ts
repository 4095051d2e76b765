/** The `kvasir` program and its subcommands. `kvasir server` and `kvasir container` start from server-command.ts instead. */

import { Command } from 'commander';
import { KVASIR_VERSION, VALKEY_VERSION } from '../base/version.js';
import { addBackupCommand } from './backup/command.js';
import { runCheckAof } from './check-aof.js';
import { runCheckRdb } from './check-rdb.js';
import { addClusterCommand } from './cluster/command.js';
import { addConsoleCommand } from './console.js';
import { addDatabasesCommand } from './databases.js';
import { addFunctionsCommand } from './functions/command.js';
import { addGroupCommand } from './group/command.js';
import { addImportCommand } from './import/command.js';
import { continueAfterOutputError } from './output-errors.js';
import { hideSecretArguments } from './process/title.js';
import { addReadyCommand } from './ready.js';
import { processTerminal, type Terminal } from './server.js';
import { addShellCommand } from './shell/command.js';

export function createProgram(terminal: Terminal = processTerminal): Command {
  const kvasir = new Command('kvasir')
    .description('A Valkey-compatible in-memory data store for Node.js.')
    .version(`kvasir ${KVASIR_VERSION} (Valkey ${VALKEY_VERSION})`, '-v, --version', 'print the version')
    .helpOption('--help', 'print help')
    .configureOutput({ writeOut: terminal.out, writeErr: terminal.err })
    .enablePositionalOptions()
    .showHelpAfterError();

  const addServerCommand = (name: string, description: string): Command =>
    kvasir
      .command(name)
      .description(description)
      .argument('[arguments...]', '[config file] [--option value ...] [-]')
      .helpOption(false)
      .allowUnknownOption()
      .passThroughOptions()
      .action(() => kvasir.error(`error: '${name}' must be the first argument`));

  addServerCommand('server', 'run a server, with the arguments of kvasir-server (see kvasir server --help)');
  addServerCommand('container', 'as server, with an AOF, http-port 9121 and the password in KVASIR_PASSWORD');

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
  addDatabasesCommand(kvasir, terminal);
  addFunctionsCommand(kvasir);
  addImportCommand(kvasir);
  addBackupCommand(kvasir);
  addReadyCommand(kvasir, terminal);

  return kvasir;
}

export async function kvasirMain(argv: readonly string[]): Promise<void> {
  hideSecretArguments(/^[a-z][a-z-]*$/.test(argv[2] ?? '') ? `kvasir ${argv[2]}` : 'kvasir', argv.slice(2));
  continueAfterOutputError();
  const program = createProgram();
  await program.parseAsync(isShortHelp(program, argv.slice(2)) ? argv.with(-1, '--help') : argv);
}

/** `-h` asks for help only if nothing but command names precede it and nothing follows. Otherwise it names a host. */
function isShortHelp(command: Command, [first, ...rest]: readonly string[]): boolean {
  if (rest.length === 0) return first === '-h';
  const subcommand = command.commands.find((one) => one.name() === first);
  return subcommand !== undefined && isShortHelp(subcommand, rest);
}
