/** Encodes requests in RESP. Strings are latin1 bytes. */

export type Argument = string | number | Buffer;

const bulk = (word: string): string => `$${word.length}\r\n${word}\r\n`;

export function requestText(words: readonly string[]): string {
  let text = `*${words.length}\r\n`;
  for (const word of words) text += bulk(word);
  return text;
}

export const command = (...words: readonly string[]): string => requestText(words);

/** For arguments that may be too long for a string. */
export const encodeRequest = (args: readonly Argument[]): Buffer => encodeRequests([args]);

export function encodeRequests(requests: readonly (readonly Argument[])[]): Buffer {
  const parts: (string | Buffer)[] = [];
  let text = '';
  for (const args of requests) {
    text += `*${args.length}\r\n`;
    for (const arg of args) {
      if (typeof arg === 'object') {
        parts.push(`${text}$${arg.length}\r\n`, arg);
        text = '\r\n';
      } else {
        text += bulk(`${arg}`);
      }
    }
  }
  parts.push(text);
  const bytes = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    if (typeof part === 'string') bytes.write(part, at, 'latin1');
    else bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}
