/** Standard input as commands, as editors and shells on any system save them. */
import { splitWords } from '../../config/quoting.js';

const UTF8_MARK = Buffer.of(0xef, 0xbb, 0xbf);
const UTF16_MARKS: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' };

/** Drops a byte-order mark at the start, and converts UTF-16 that has one to UTF-8. Other input is unchanged. */
export async function* withoutByteOrderMark(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let head: Buffer | null = Buffer.alloc(0);
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  for await (let chunk of chunks) {
    if (head !== null) {
      head = Buffer.concat([head, chunk]);
      // Wait only for the rest of a mark, because the writer may wait for the reply to a short line.
      if (head.length < UTF8_MARK.length && head[0]! >= UTF8_MARK[0]!) continue;
      const encoding = UTF16_MARKS[head.toString('hex', 0, 2)];
      if (encoding !== undefined) decoder = new TextDecoder(encoding);
      chunk = UTF8_MARK.equals(head.subarray(0, UTF8_MARK.length)) ? head.subarray(UTF8_MARK.length) : head;
      head = null;
    }
    yield decoder === undefined ? chunk : Buffer.from(decoder.decode(chunk, { stream: true }));
  }
  if (head !== null && !(head.toString('hex') in UTF16_MARKS)) yield head;
}

/** The lines in latin1. */
export async function* inputLines(chunks: AsyncIterable<Buffer>): AsyncGenerator<string> {
  let partial = '';
  for await (const chunk of withoutByteOrderMark(chunks)) {
    const lines = chunk.toString('latin1').split('\n');
    lines[0] = partial + lines[0];
    partial = lines.pop()!;
    yield* lines.flatMap(splitLine);
  }
  yield* splitLine(partial);
}

/**
 * A lone CR ends a line too, unless it is quoted: otherwise `DEL a` would take the following lines as keys. Concatenated
 * files have byte-order marks at the start of later lines.
 */
function splitLine(line: string): string[] {
  const pieces = line.replace(/\r$/, '').split('\r');
  const isQuoted =
    pieces.length > 1 && splitWords(line) !== null && pieces.some((piece) => splitWords(piece) === null);
  return (isQuoted ? [line] : pieces).map((text) => text.replace(/^(\xef\xbb\xbf)+/, ''));
}
