/** How INFO and the reports write values. */
import { escapeControls } from '../base/bytes.js';
import type { InfoField } from '../base/info-field.js';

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

/** The quotient, 0 where there is nothing to divide by. */
export function ratio(part: number, whole: number): number {
  return whole === 0 ? 0 : part / whole;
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
