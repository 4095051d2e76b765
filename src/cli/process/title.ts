/** Keeps passwords that were given as arguments out of `ps`, which shows them to every user of the machine. */
import { readFileSync } from 'node:fs';
import { isSensitive } from '../../config/config.js';

/** Password options of the tools, ACL rules, and URLs with credentials. */
const SECRET_ARGUMENT =
  /^-[a-z]*a|^--(?:source-|target-|(?:cluster-)?from-)?(?:pass|password|user)\b|:\/\/.*@|^auth2?$|^setuser$/is;

let original: string | undefined;

/** The process's arguments as latin1 bytes, each ended by a NUL, as they were before hideSecretArguments(). */
export function originalCommandLine(): string {
  original ??= readFileSync('/proc/self/cmdline', 'latin1');
  return original;
}

function isSecret(argument: string): boolean {
  return SECRET_ARGUMENT.test(argument) || isSensitive(/^(?:--)?([\w-]*)/.exec(argument)![1]!);
}

/** Replaces the whole command line with `title` if any of `args` is a secret or an option that takes one. */
export function hideSecretArguments(title: string, args: readonly string[]): void {
  if (!args.some(isSecret)) return;
  try {
    originalCommandLine();
  } catch {
    // Without /proc there is nothing to save.
  }
  process.title = title;
}
