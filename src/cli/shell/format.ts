/** The output formats of valkey-cli. All text is latin1, one character per byte. */
import { isUtf8 } from 'node:buffer';
import { ReplyError } from '../../base/reply-reader.js';
import { quote } from '../../config/quoting.js';
import { type Aggregate, type Frame, itemsOf, textOf, typeOf } from './frame.js';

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
  return line(format === 'csv' ? formatCsv(frame) : formatTerminal(frame, ''));
}

/** Built from buffers, because a value can be longer than the longest JavaScript string. */
export function formatRaw(reply: Frame, separator = '\n', terminator = '\n'): Buffer {
  const parts: Buffer[] = [];
  const between = Buffer.from(separator, 'latin1');
  const space = Buffer.from(' ');
  const append = (frame: Frame): void => {
    if (frame === null) return;
    if (frame instanceof ReplyError) parts.push(Buffer.from(`${frame.message}\n`, 'latin1'));
    else if (frame.type === '#') parts.push(Buffer.from(`(${isTrue(frame)})`));
    else if ('bytes' in frame) parts.push(frame.bytes);
    else {
      for (const [i, item] of frame.items.entries()) {
        if (i > 0) parts.push(frame.type === '%' && i % 2 === 1 ? space : between);
        append(item);
      }
    }
  };
  append(reply);
  parts.push(Buffer.from(terminator, 'latin1'));
  return Buffer.concat(parts);
}

function formatTerminal(frame: Frame, indent: string): string {
  if (frame === null) return '(nil)';
  if (frame instanceof ReplyError) return `(error) ${frame.message}`;
  if ('items' in frame) return formatNumberedList(frame, indent);
  if (frame.type === '#') return `(${isTrue(frame)})`;
  if (frame.type in NUMBERS) return `(${NUMBERS[frame.type]}) ${textOf(frame)}`;
  return frame.type === '$' ? `"${escapeBytes(textOf(frame))}"` : textOf(frame);
}

function formatNumberedList({ type, items }: Aggregate, indent: string): string {
  const { name, marker } = AGGREGATES[type]!;
  if (items.length === 0) return `(empty ${name})`;
  const width = `${type === '%' ? items.length / 2 : items.length}`.length;
  const inner = indent + ' '.repeat(width + 2);
  const format = (item: Frame): string => formatTerminal(item, inner);
  const entries =
    type === '%'
      ? pairs(items).map(
          ([key, value]) => `${format(key)} => ${spansLines(value) ? `\n${inner}` : ''}${format(value)}`,
        )
      : items.map(format);
  return entries.map((entry, i) => `${`${i + 1}`.padStart(width)}${marker} ${entry}`).join(`\n${indent}`);
}

function spansLines(frame: Frame): boolean {
  const items = itemsOf(frame);
  return items.length > (typeOf(frame) === '%' ? 2 : 1) || items.some(spansLines);
}

function formatCsv(frame: Frame): string {
  if (frame === null) return 'NULL';
  if (frame instanceof ReplyError) return `ERROR,"${escapeBytes(frame.message)}"`;
  if ('items' in frame) return frame.items.map(formatCsv).join(',');
  if (frame.type === '#') return `${isTrue(frame)}`;
  return frame.type in NUMBERS ? textOf(frame) : `"${escapeBytes(textOf(frame))}"`;
}

/** Always valid JSON, unlike valkey-cli's output for errors, infinities and binary strings. */
function formatJson(frame: Frame, escapeAll: boolean): string {
  const string = (text: string): string =>
    JSON.stringify(escapeAll || !isUtf8(Buffer.from(text, 'latin1')) ? escapeBytes(text) : text);
  const format = (item: Frame): string => formatJson(item, escapeAll);
  if (frame === null) return 'null';
  if (frame instanceof ReplyError) return `{"error":${string(frame.message)}}`;
  if (frame.type === '#') return `${isTrue(frame)}`;
  if ('bytes' in frame) {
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
