/** The `kvasir` program without its subcommands. */
import { Command } from 'commander';
import { KVASIR_VERSION, VALKEY_VERSION } from '../base/version.js';
import { continueAfterOutputError } from './output-errors.js';
import { hideSecretArguments } from './process/title.js';
import type { Terminal } from './terminal.js';

export function createRoot(terminal: Terminal): Command {
  return new Command('kvasir')
    .description('A Valkey-compatible in-memory data store for Node.js.')
    .version(`kvasir ${KVASIR_VERSION} (Valkey ${VALKEY_VERSION})`, '-v, --version', 'print the version')
    .helpOption('--help', 'print help')
    .configureOutput({ writeOut: terminal.out, writeErr: terminal.err })
    .enablePositionalOptions()
    .showHelpAfterError();
}

export async function runProgram(program: Command, argv: readonly string[]): Promise<void> {
  hideSecretArguments(/^[a-z][a-z-]*$/.test(argv[2] ?? '') ? `kvasir ${argv[2]}` : 'kvasir', argv.slice(2));
  continueAfterOutputError();
  await program.parseAsync(isShortHelp(program, argv.slice(2)) ? argv.with(-1, '--help') : argv);
}

/** `-h` asks for help only if nothing but command names precede it and nothing follows. Otherwise it names a host. */
function isShortHelp(command: Command, [first, ...rest]: readonly string[]): boolean {
  if (rest.length === 0) return first === '-h';
  const subcommand = command.commands.find((one) => one.name() === first);
  return subcommand !== undefined && isShortHelp(subcommand, rest);
}
