import { readFileSync } from 'node:fs';

export interface Terminal {
  out: (text: string) => void;
  err: (text: string) => void;
  /** All of standard input. */
  stdin: () => string;
}

export const processTerminal: Terminal = {
  out: (text) => process.stdout.write(text),
  err: (text) => process.stderr.write(text),
  stdin: () => readFileSync(0, 'latin1'),
};
