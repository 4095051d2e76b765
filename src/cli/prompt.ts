/** Reads answers from standard input. */
import { createInterface } from 'node:readline';
import { ToolError } from '../client/errors.js';

/** Returns the next line, or null at the end of input. The rest of the input stays unread. */
export function readLine(): Promise<string | null> {
  const { stdin } = process;
  if (stdin.readableEnded) return Promise.resolve(null);
  return new Promise((resolve) => {
    let line = Buffer.alloc(0);
    const finish = (text: string | null): void => {
      stdin.off('data', onData).off('end', onEnd).pause();
      // PowerShell and some editors put a byte-order mark first.
      resolve(text?.replace(/^\ufeff/, '') ?? null);
    };
    const onEnd = (): void => finish(line.length === 0 ? null : line.toString());
    const onData = (chunk: Buffer): void => {
      line = Buffer.concat([line, chunk]);
      const end = line.indexOf('\n');
      if (end < 0) return;
      finish(line.toString('utf8', 0, end).replace(/\r$/, ''));
      stdin.unshift(line.subarray(end + 1));
    };
    stdin.on('data', onData).on('end', onEnd).resume();
  });
}

/** Reads a line without echoing it. @throws ToolError if there is none */
export async function askPassword(question = 'Password: '): Promise<string> {
  const password = await (process.stdin.isTTY ? readHiddenLine(question) : readLine());
  if (password === null) throw new ToolError('No password was entered.');
  return password;
}

function readHiddenLine(question: string): Promise<string | null> {
  const editor = createInterface({ input: process.stdin, terminal: true });
  process.stderr.write(question);
  return new Promise<string | null>((resolve) => {
    editor.once('line', resolve).once('close', () => resolve(null));
  }).finally(() => {
    editor.close();
    process.stderr.write('\n');
  });
}
