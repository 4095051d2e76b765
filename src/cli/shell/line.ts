/** Runs a line from the terminal or standard input: a server command with an optional repeat count, or a shell command. */
import { parseAddress } from '../../client/address.js';
import { ToolError } from '../../client/errors.js';
import { splitWords } from '../../config/quoting.js';
import type { Session } from './session.js';
import { helpFor } from './suggestions.js';

/** A line that cannot be parsed. Nothing was sent. */
export class InvalidLineError extends ToolError {}

/** @throws InvalidLineError */
export function parseLine(line: string): { repeat: number; words: string[] } {
  if (line.includes('\0')) throw new InvalidLineError('Invalid argument(s): write a NUL byte as "\\x00".');
  const words = splitWords(line);
  if (words === null) throw new InvalidLineError('Invalid argument(s): unbalanced quotes.');
  const repeat = words.length > 1 && /^-?\d+$/.test(words[0]!) ? Number(words.shift()) : 1;
  if (repeat < 1) throw new InvalidLineError('The repeat count must be at least 1.');
  return { repeat, words };
}

/** @param line in latin1 @throws ToolError */
export async function runLine(session: Session, line: string): Promise<'ok' | 'error' | 'exit'> {
  const { repeat, words } = parseLine(line);
  switch (words[0]?.toLowerCase()) {
    case undefined:
      return 'ok';
    case 'exit':
    case 'quit':
      return 'exit';
    case 'help':
    case '?':
      process.stdout.write(helpFor(words.slice(1)));
      return 'ok';
    case 'clear':
      console.clear();
      return 'ok';
    case 'connect': {
      const address = parseAddress(words.slice(1).join(':'));
      if (address === null) throw new ToolError('Usage: connect <host> <port>');
      await session.connect(address);
      return 'ok';
    }
  }
  let failed = false;
  for (let i = 0; i < repeat; i++) if (!(await session.execute(words))) failed = true;
  return failed ? 'error' : 'ok';
}
