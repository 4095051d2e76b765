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
export function encodeRequest(args: readonly Argument[]): Buffer {
  const parts: Buffer[] = [];
  let text = `*${args.length}\r\n`;
  for (const arg of args) {
    if (typeof arg === 'object') {
      parts.push(Buffer.from(`${text}$${arg.length}\r\n`, 'latin1'), arg);
      text = '\r\n';
    } else {
      text += bulk(`${arg}`);
    }
  }
  return Buffer.concat([...parts, Buffer.from(text, 'latin1')]);
}
