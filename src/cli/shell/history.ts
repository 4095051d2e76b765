/** The history file of the interactive shell. The shell works without it, so file errors are ignored. */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { SENSITIVE } from '../../config/parameter.js';
import { parameters } from '../../config/parameters.js';
import { parseLine } from './line.js';
import { COMMANDS, SHELL_COMMANDS } from './suggestions.js';

export const HISTORY_LINES = 1000;

const PUBLIC_PARAMETERS = new Set<string | null>(
  parameters.filter(({ flags }) => (flags & SENSITIVE) === 0).flatMap(({ name, alias }) => [name, alias]),
);

function historyFile(): string {
  return process.env.KVASIR_HISTFILE ?? join(homedir(), '.kvasir_history');
}

/** Newest first. Also trims the file. */
export function loadHistory(): string[] {
  try {
    const lines = readFileSync(historyFile(), 'utf8').split('\n').filter(Boolean);
    const recent = lines.slice(-HISTORY_LINES);
    if (recent.length < lines.length) writeFileSync(historyFile(), `${recent.join('\n')}\n`);
    return recent.reverse();
  } catch {
    return [];
  }
}

/** Appends, so that shells running side by side keep each other's lines. */
export function saveToHistory(line: string): void {
  try {
    if (!mayHoldSecret(parseLine(line).words)) appendFileSync(historyFile(), `${line}\n`, { mode: 0o600 });
  } catch {
    // A line that cannot be parsed may hold a secret too.
  }
}

/**
 * Also true for an unknown command or parameter, which may be a mistyped AUTH or requirepass, or a pasted
 * password.
 */
function mayHoldSecret(original: readonly string[]): boolean {
  const words = original.map((word) => word.toLowerCase());
  switch (COMMANDS.resolve(words)?.fullName) {
    case undefined:
      return !SHELL_COMMANDS.includes(words[0] ?? '');
    case 'auth':
    case 'acl|setuser':
    case 'acl|setrole':
      return true;
    case 'hello':
      return words.length > 2;
    case 'migrate':
    case 'cluster|migrateslots':
      return words.includes('auth') || words.includes('auth2');
    case 'config|set':
      return words.slice(2).some((word, i) => i % 2 === 0 && !PUBLIC_PARAMETERS.has(word));
    default:
      return false;
  }
}
