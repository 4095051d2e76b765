/** Selects and runs the mode of `kvasir cli`. */

import { readFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { fromUtf8 } from '../../base/bytes.js';
import type { Argument } from '../../client/connection.js';
import { ToolError } from '../../client/errors.js';
import { splitWords } from '../../config/quoting.js';
import { withAskedPassword } from '../access.js';
import { exitOnOutputError } from '../output-errors.js';
import { originalCommandLine } from '../process/title.js';
import { downloadRdb } from '../rdb-download.js';
import { writeFiles } from '../write-files.js';
import { BatchShell } from './batch.js';
import { InteractiveShell } from './interactive.js';
import { outputStyle, type ShellOptions, sessionSettings } from './options.js';
import { helpFor } from './suggestions.js';

/** Returns false if the exit code must be 1. @throws ToolError */
export async function runShell(words: readonly string[], options: ShellOptions): Promise<boolean> {
  const hasCommand = words.length > 0 || options.eval !== undefined;
  checkOptions(options, hasCommand);
  exitOnOutputError();
  if (options.password !== undefined && options.authWarning) {
    process.stderr.write(
      'Warning: other users can see a password on the command line. Use KVASIR_PASSWORD or --askpass.\n',
    );
  }
  const settings = sessionSettings(await withAskedPassword(options));
  const style = outputStyle(options);
  const { pattern = '*', count = 1000, repeat = 1, interval = 0, pipeTimeout = 30 } = options;
  const batch = new BatchShell(settings, style, options.exitOnError ?? false);

  if (options.scan) return batch.finish(batch.scan(fromUtf8(pattern), count, interval * 1000));
  if (options.pipe) return batch.finish(batch.pipe(pipeTimeout * 1000));
  if (options.rdb !== undefined) {
    const rdb = downloadRdb(settings.address, settings.access);
    await (options.rdb === '-'
      ? pipeline(rdb, process.stdout, { end: false })
      : writeFiles([[options.rdb, rdb]]));
  } else if (options.eval === undefined && words[0]?.toLowerCase() === 'help') {
    process.stdout.write(helpFor(words.slice(1)));
  } else if (hasCommand) {
    return batch.finish(batch.runCommand(await buildCommand(words, options), repeat, interval * 1000));
  } else if (process.stdin.isTTY && process.stdout.isTTY) {
    await new InteractiveShell(settings, style).run();
  } else {
    return batch.finish(batch.runLines());
  }
  return true;
}

/** Refuses options that would have no effect. */
function checkOptions(options: ShellOptions, hasCommand: boolean): void {
  const given = (...names: (keyof ShellOptions)[]): boolean =>
    names.some((name) => options[name] !== undefined);
  const rules: [violated: boolean, message: string][] = [
    [given('scan', 'pipe', 'rdb') && hasCommand, '--scan, --pipe and --rdb take no command.'],
    [
      given('repeat', 'stdin', 'stdinTag', 'quotedInput') && !hasCommand,
      '-r, -x, -X and --quoted-input need a command.',
    ],
    [given('interval') && !given('repeat', 'scan'), '-i needs -r or --scan.'],
    [given('pattern', 'count') && !options.scan, '--pattern and --count need --scan.'],
    [given('pipeTimeout') && !options.pipe, '--pipe-timeout needs --pipe.'],
  ];
  for (const [violated, message] of rules) if (violated) throw new ToolError(message);
}

async function buildCommand(words: readonly string[], options: ShellOptions): Promise<Argument[]> {
  const args: Argument[] = originalBytes(words).map((word) => (options.quotedInput ? unquote(word) : word));
  if (options.stdin) args.push(await buffer(process.stdin));
  if (options.stdinTag !== undefined) {
    const at = words.indexOf(options.stdinTag);
    if (at < 0) throw new ToolError(`-X: the command has no argument '${options.stdinTag}'.`);
    args[at] = await buffer(process.stdin);
  }
  if (options.eval === undefined) return args;
  const comma = args.indexOf(',');
  return [
    'EVAL',
    readFileSync(options.eval),
    comma < 0 ? args.length : comma,
    ...args.filter((_, i) => i !== comma),
  ];
}

/** The last arguments of the process in latin1. Node replaces bytes that are not UTF-8, but the kernel still has them. */
function originalBytes(words: readonly string[]): string[] {
  if (!words.some((word) => word.includes('\ufffd'))) return words.map(fromUtf8);
  return originalCommandLine()
    .split('\0')
    .slice(-words.length - 1, -1);
}

function unquote(word: string): string {
  const parts = splitWords(word);
  if (parts?.length !== 1) throw new ToolError('Invalid quoted string');
  return parts[0]!;
}
