/** What `ps` shows to every user of the machine: the process's name, and none of the passwords among its arguments. */
import { readFileSync, writeFileSync } from 'node:fs';

/** Password options of the tools, ACL rules, and addresses with credentials, which need no scheme. */
const SECRET_ARGUMENT =
  /^-[a-z]*a|^--(?:source-|target-|(?:cluster-)?from-)?(?:pass|password|user)\b|.@|^auth2?$|^setuser$/is;
/** The sensitive parameters. Building their table would add a tenth to a run of `kvasir cli`, so a test compares this with it. */
const SECRET_PARAMETER =
  /^(?:--)?(?:requirepass|(?:primary|master)(?:auth|user)|\w[\w-]*-pass(?:word)?|backup-to)(?![\w-])/i;

let original: string | undefined;

/** The process's arguments as latin1 bytes, each ended by a NUL, as they were before hideSecretArguments(). */
export function originalCommandLine(): string {
  original ??= readFileSync('/proc/self/cmdline', 'latin1');
  return original;
}

export function isSecret(argument: string): boolean {
  return SECRET_ARGUMENT.test(argument) || SECRET_PARAMETER.test(argument);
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

/** Sets the name in `top`, `pgrep` and the OOM killer's report. Unlike `process.title`, it keeps the command line. */
export function setProcessName(name: string): void {
  try {
    writeFileSync('/proc/self/comm', name);
  } catch {
    // Without a writable /proc the process keeps Node's name.
  }
}
