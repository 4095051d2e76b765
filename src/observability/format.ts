/** How INFO and the reports write values. */
import { escapeControls } from '../base/bytes.js';
import type { InfoField } from '../base/info-field.js';
import { detach } from '../native/joined.js';

const UNITS = ['K', 'M', 'G', 'T', 'P'] as const;

/** Formats a value that is not negative. toFixed(2) takes several times as long. */
export function twoDecimals(value: number): string {
  const hundredths = Math.round(value * 100);
  const fraction = hundredths % 100;
  return `${(hundredths - fraction) / 100}${fraction < 10 ? '.0' : '.'}${fraction}`;
}

/** `123B`, `1.50K`, `2.00G`. */
export function humanBytes(bytes: number): string {
  if (bytes < 1024) return `${bytes}B`;
  let value = bytes;
  let unit = -1;
  while (value >= 1024 && unit < UNITS.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${twoDecimals(value)}${UNITS[unit]}`;
}

/** The quotient, or 0 if `whole` is 0. */
export function ratio(part: number, whole: number): number {
  return whole === 0 ? 0 : part / whole;
}

type Printable = string | number;
const lastTexts = new Map<TemplateStringsArray, { values: Printable[]; text: string }>();

function areSame(values: readonly Printable[], last: readonly Printable[]): boolean {
  let same = 0;
  while (same < values.length && values[same] === last[same]) same++;
  return same === values.length;
}

/**
 * A tag for long templates whose values seldom change. It returns the previous text while they stay the same, which saves
 * building and flattening a tree of a hundred small strings.
 */
export function cached(parts: TemplateStringsArray, ...values: Printable[]): string {
  const last = lastTexts.get(parts);
  if (last !== undefined && areSame(values, last.values)) return last.text;
  let text = parts[0]!;
  for (let i = 0; i < values.length; i++) text += values[i] + parts[i + 1]!;
  text = detach(text);
  lastTexts.set(parts, { values, text });
  return text;
}

/** Like cached(), for a text whose values take time to compute from the arguments. */
export function remembered<Values extends Printable[]>(
  format: (...values: Values) => string,
): (...values: Values) => string {
  let last: Printable[] = [];
  let text = '';
  return (...values) => {
    if (!areSame(values, last)) {
      text = detach(format(...values));
      last = values;
    }
    return text;
  };
}

export function bulletList(items: readonly string[]): string {
  return items.map((item) => `- ${item}\n`).join('');
}

export function formatFields(fields: readonly InfoField[]): string {
  return fields.reduce(
    (text, field) =>
      `${text}${field[0]}:${typeof field[1] === 'string' ? escapeControls(field[1]) : field[1]}\r\n`,
    '',
  );
}

/** Returns a formatFields() for one section, which formats only the fields that have changed since its last call. */
export function fieldFormatter(): (fields: readonly InfoField[]) => string {
  const last: { name: string; value: Printable; line: string }[] = [];
  let text = '';
  return (fields) => {
    let hasChanged = fields.length !== last.length;
    for (let i = 0; i < fields.length; i++) {
      const field = fields[i]!;
      const known = last[i];
      if (known?.name === field[0] && known.value === field[1]) continue;
      last[i] = { name: field[0], value: field[1], line: formatFields([field]) };
      hasChanged = true;
    }
    if (hasChanged) {
      last.length = fields.length;
      text = last.map(({ line }) => line).join('');
    }
    return text;
  };
}
