/** The output formats of valkey-cli. All text is latin1, one character per byte. */
import { isUtf8 } from 'node:buffer';
import { ReplyError } from '../../base/reply-reader.js';
import { quote } from '../../config/quoting.js';
import { ByteWriter } from './byte-writer.js';
import { type Aggregate, type Frame, itemsOf, type Scalar, textOf, typeOf } from './frame.js';

export interface OutputStyle {
  readonly format: 'terminal' | 'raw' | 'csv' | 'json' | 'quoted-json';
  /** Raw format: between the elements of a reply. */
  readonly separator: string;
  /** Raw format: after each reply. */
  readonly terminator: string;
}

/** Commands that reply with lines of text, which are printed unquoted. */
const REPORTS =
  /^(info|lolwut|debug (htstats|htstats-key|client-eviction)|memory (malloc-stats|doctor)|cluster (nodes|info)|client (list|info)|latency (graph|doctor))( |$)/;

const AGGREGATES: Readonly<Record<string, { name: string; marker: string }>> = {
  '*': { name: 'array', marker: ')' },
  '>': { name: 'push', marker: ')' },
  '~': { name: 'set', marker: '~' },
  '%': { name: 'hash', marker: '#' },
};
const NUMBERS: Readonly<Record<string, string>> = { ':': 'integer', ',': 'double', '(': 'big number' };
/** For each byte, whether it needs no escape between quotes: printable ASCII but `"` and `\`. */
const IS_PLAIN = Array.from(
  { length: 256 },
  (_, byte) => byte >= 0x20 && byte < 0x7f && byte !== 0x22 && byte !== 0x5c,
);

/** @param command the first two words of the request, in lower case */
export function formatReply(frame: Frame, style: OutputStyle, command = ''): Buffer {
  const { format } = style;
  const line = (text: string): Buffer => Buffer.from(`${text}\n`, 'latin1');
  if (format === 'json' || format === 'quoted-json') return line(formatJson(frame, format === 'quoted-json'));
  if (REPORTS.test(command) && '$='.includes(typeOf(frame))) {
    const report = textOf(frame);
    return report === '' ? Buffer.alloc(0) : line(report.replace(/\n$/, ''));
  }
  if (format === 'raw') return formatRaw(frame, style.separator, style.terminator);
  const output = new ByteWriter();
  if (format === 'csv') addCsv(output, frame);
  else addForTerminal(output, frame, '');
  output.addText('\n');
  return output.bytes;
}

/** Built as bytes, because a value can be longer than the longest JavaScript string. */
export function formatRaw(reply: Frame, separator = '\n', terminator = '\n'): Buffer {
  const output = new ByteWriter();
  const append = (frame: Frame): void => {
    if (frame === null) return;
    if (frame instanceof ReplyError) output.addText(`${frame.message}\n`);
    else if (frame.type === '#') output.addText(`(${isTrue(frame)})`);
    else if ('source' in frame) output.addRange(frame.source, frame.start, frame.end);
    else {
      frame.items.forEach((item, i) => {
        if (i > 0) output.addText(frame.type === '%' && i % 2 === 1 ? ' ' : separator);
        append(item);
      });
    }
  };
  append(reply);
  output.addText(terminator);
  return output.bytes;
}

function addForTerminal(output: ByteWriter, frame: Frame, indent: string): void {
  if (frame === null) output.addText('(nil)');
  else if (frame instanceof ReplyError) output.addText(`(error) ${frame.message}`);
  else if ('items' in frame) addNumberedList(output, frame, indent);
  else if (frame.type === '$') addQuoted(output, frame);
  else if (frame.type === '#') output.addText(`(${isTrue(frame)})`);
  else if (frame.type in NUMBERS) output.addText(`(${NUMBERS[frame.type]}) ${textOf(frame)}`);
  else output.addText(textOf(frame));
}

function addNumberedList(output: ByteWriter, { type, items }: Aggregate, indent: string): void {
  const { name, marker } = AGGREGATES[type]!;
  if (items.length === 0) output.addText(`(empty ${name})`);
  const itemsPerEntry = type === '%' ? 2 : 1;
  const width = `${items.length / itemsPerEntry}`.length;
  const inner = indent + ' '.repeat(width + 2);
  const [lineStart, numberEnd] = [`\n${indent}`, `${marker} `];
  items.forEach((item, i) => {
    if (i % itemsPerEntry === 1) output.addText(spansLines(item) ? ` => \n${inner}` : ' => ');
    else {
      if (i > 0) output.addText(lineStart);
      output.addNumber(i / itemsPerEntry + 1, width);
      output.addText(numberEnd);
    }
    addForTerminal(output, item, inner);
  });
}

function spansLines(frame: Frame): boolean {
  const items = itemsOf(frame);
  return items.length > (typeOf(frame) === '%' ? 2 : 1) || items.some(spansLines);
}

function addCsv(output: ByteWriter, frame: Frame): void {
  if (frame === null) output.addText('NULL');
  else if (frame instanceof ReplyError) output.addText(`ERROR,"${escapeBytes(frame.message)}"`);
  else if ('items' in frame) {
    frame.items.forEach((item, i) => {
      if (i > 0) output.addText(',');
      addCsv(output, item);
    });
  } else if (frame.type === '#') output.addText(`${isTrue(frame)}`);
  else if (frame.type in NUMBERS) output.addText(textOf(frame));
  else addQuoted(output, frame);
}

function addQuoted(output: ByteWriter, frame: Scalar): void {
  const { source, start, end } = frame;
  let at = start;
  while (at < end && IS_PLAIN[source[at]!]) at++;
  output.addText('"');
  output.addRange(source, start, at);
  if (at < end) output.addText(escapeBytes(source.toString('latin1', at, end)));
  output.addText('"');
}

/** Always valid JSON, unlike valkey-cli's output for errors, infinities and binary strings. */
function formatJson(frame: Frame, escapeAll: boolean): string {
  const string = (text: string): string =>
    JSON.stringify(escapeAll || !isUtf8(Buffer.from(text, 'latin1')) ? escapeBytes(text) : text);
  const format = (item: Frame): string => formatJson(item, escapeAll);
  if (frame === null) return 'null';
  if (frame instanceof ReplyError) return `{"error":${string(frame.message)}}`;
  if (frame.type === '#') return `${isTrue(frame)}`;
  if ('source' in frame) {
    const text = textOf(frame);
    return frame.type in NUMBERS && /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/.test(text) ? text : string(text);
  }
  if (frame.type !== '%') return `[${frame.items.map(format).join(',')}]`;
  const members = pairs(frame.items).map(([key, value]) => {
    const name = format(key);
    return `${name.startsWith('"') ? name : JSON.stringify(name)}:${format(value)}`;
  });
  return `{${members.join(',')}}`;
}

/** quote() needs memory for each character, so a large value is escaped in pieces. */
function escapeBytes(text: string): string {
  return text.replace(/[^ !#-[\]-~].{0,4095}/gs, (piece) => quote(piece).slice(1, -1));
}

function isTrue(frame: Frame): boolean {
  return textOf(frame) === 't';
}

function pairs(items: readonly Frame[]): [Frame, Frame][] {
  return Array.from({ length: items.length / 2 }, (_, i) => [items[2 * i] ?? null, items[2 * i + 1] ?? null]);
}
