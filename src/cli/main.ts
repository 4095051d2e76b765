/** The `kvasir` program and its subcommands. `kvasir server` and `kvasir container` start from server-command.ts instead. */

import type { Command } from 'commander';
import { addBackupCommand } from './backup/command.js';
import { addBenchmarkCommand } from './benchmark/command.js';
import { runCheckAof } from './check-aof.js';
import { runCheckRdb } from './check-rdb.js';
import { addClusterCommand } from './cluster/command.js';
import { addConsoleCommand } from './console.js';
import { addDatabasesCommand } from './databases.js';
import { addFunctionsCommand } from './functions/command.js';
import { addGroupCommand } from './group/command.js';
import { addImportCommand } from './import/command.js';
import { addReadyCommand } from './ready.js';
import { createRoot } from './root.js';
import { addShellCommand } from './shell/command.js';
import { processTerminal, type Terminal } from './terminal.js';

export function createProgram(terminal: Terminal = processTerminal): Command {
  const kvasir = createRoot(terminal);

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
  addBenchmarkCommand(kvasir);
  addReadyCommand(kvasir, terminal);

  return kvasir;
}
