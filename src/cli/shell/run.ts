/** Selects and runs the mode of `kvasir cli`. The modes are loaded on demand, because scripts start it for single commands. */

import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { fromUtf8 } from '../../base/bytes.js';
import { formatAddress } from '../../client/address.js';
import type { Argument } from '../../client/connection.js';
import { Connection } from '../../client/connection.js';
import { ToolError } from '../../client/errors.js';
import { withAskedPassword } from '../access.js';
import { continueAfterOutputError, exitOnOutputError } from '../output-errors.js';
import { originalCommandLine } from '../process/title.js';
import { BatchShell } from './batch.js';
import { withoutByteOrderMark } from './input.js';
import { keyPattern, outputStyle, type ShellOptions, sessionSettings, unquote } from './options.js';
import { helpFor } from './suggestions.js';

const KEY_REPORTS = ['bigkeys', 'memkeys', 'hotkeys'] as const;
const DIAGNOSTICS = [...KEY_REPORTS, 'stat', 'latency'] as const;
const SINGLE_SERVER_MODES = ['scan', 'pipe', 'rdb', 'functionsRdb'] as const;
const MODES = [...DIAGNOSTICS, ...SINGLE_SERVER_MODES, 'delete'] as const;

/** Returns false if the exit code must be 1. @throws ToolError */
export async function runShell(words: readonly string[], options: ShellOptions): Promise<boolean> {
  const hasCommand = words.length > 0 || options.eval !== undefined;
  checkOptions(options, hasCommand);
  if (options.delete) continueAfterOutputError();
  else exitOnOutputError();
  if (options.password && options.authWarning) {
    process.stderr.write(
      'Warning: other users can see a password on the command line. Use KVASIR_PASSWORD or --askpass.\n',
    );
  }
  const settings = sessionSettings(await withAskedPassword(options));
  if (DIAGNOSTICS.some((name) => options[name]))
    return (await import('./diagnostics/run.js')).runDiagnostic(settings, options);
  const mode = SINGLE_SERVER_MODES.find((name) => options[name] !== undefined);
  if (mode !== undefined && options.followRedirects) {
    process.stderr.write(
      `Warning: -c does not apply to ${flagOf(mode)}, which covers only ${formatAddress(settings.address)}.\n`,
    );
  }
  const style = outputStyle(options);
  const { count = 1000, repeat = 1, interval = 0, pipeTimeout = 30 } = options;
  if (options.delete) {
    const mode = options.dryRun ? 'count' : options.yes ? 'delete' : 'ask';
    const { deleteKeys } = await import('./deletion.js');
    return deleteKeys(settings, { pattern: keyPattern(options), count, intervalMs: interval * 1000, mode });
  }
  const batch = new BatchShell(settings, style, options.exitOnError ?? false);

  if (options.scan) return batch.finish(batch.scan(keyPattern(options), count, interval * 1000));
  if (options.pipe) return batch.finish(batch.pipe(pipeTimeout * 1000));
  const rdbFile = options.rdb ?? options.functionsRdb;
  if (rdbFile !== undefined) {
    const { downloadRdb } = await import('../../client/rdb-download.js');
    const { writeFiles } = await import('../write-files.js');
    const rdb = downloadRdb(
      () => Connection.open(settings.address, settings.access),
      options.rdb === undefined ? 'functions' : 'all',
    );
    await (rdbFile === '-' ? pipeline(rdb, process.stdout, { end: false }) : writeFiles([[rdbFile, rdb]]));
  } else if (options.eval === undefined && words[0]?.toLowerCase() === 'help') {
    process.stdout.write(helpFor(words.slice(1)));
  } else if (hasCommand) {
    return batch.finish(batch.runCommand(await buildCommand(words, options), repeat, interval * 1000));
  } else if (process.stdin.isTTY && process.stdout.isTTY) {
    const { InteractiveShell } = await import('./interactive.js');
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
  const [mode, otherMode] = MODES.filter((name) => given(name)).map(flagOf);
  const rules: [violated: boolean, message: string][] = [
    [otherMode !== undefined, `${mode} and ${otherMode} cannot be combined.`],
    [mode !== undefined && hasCommand, `${mode} takes no command.`],
    [
      given('repeat', 'stdin', 'stdinTag', 'quotedInput') && !hasCommand,
      '-r, -x, -X and --quoted-input need a command.',
    ],
    [
      given('interval') && !given('repeat', 'scan', 'delete', ...DIAGNOSTICS),
      '-i needs -r, --scan, --delete or a diagnostic mode.',
    ],
    [
      given('pattern', 'quotedPattern', 'count') && !given('scan', 'delete', ...KEY_REPORTS),
      '--pattern and --count need --scan, --delete, --bigkeys, --memkeys or --hotkeys.',
    ],
    [
      given('csv', 'json', 'quotedJson') && given('stat', 'delete', ...KEY_REPORTS),
      `${mode} has no CSV or JSON output.`,
    ],
    [given('yes', 'dryRun') && !options.delete, '--yes and --dry-run need --delete.'],
    [
      given('delete') && !(given('pattern', 'quotedPattern') && keyPattern(options) !== ''),
      "--delete needs a --pattern. To delete every key, give '*'.",
    ],
    [
      // Node, also as npx, has replaced the invalid bytes, so the pattern would match other keys.
      given('delete') && (options.quotedPattern ?? options.pattern ?? '').includes('\ufffd'),
      `The pattern is not UTF-8. Write its bytes as in --quoted-pattern '"caf\\xe9:*"'.`,
    ],
    [given('pipeTimeout') && !options.pipe, '--pipe-timeout needs --pipe.'],
  ];
  for (const [violated, message] of rules) if (violated) throw new ToolError(message);
}

function flagOf(property: string): string {
  return `--${property.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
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
    await buffer(withoutByteOrderMark(createReadStream(options.eval))),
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
