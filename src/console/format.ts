/** Numbers and times as the console shows them. */
import { KEY_TYPES } from '../base/key-types.js';

export const MISSING = '–';

export type Format = (value: number | null | undefined) => string;

const significant = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

function orMissing(format: (value: number) => string): Format {
  return (value) => (typeof value === 'number' && Number.isFinite(value) ? format(value) : MISSING);
}

function scaled(base: number, units: readonly string[]): Format {
  return orMissing((value) => {
    const power = Math.max(
      0,
      units.findLastIndex((_, i) => value >= base ** i),
    );
    return significant.format(value / base ** power) + units[power];
  });
}

export const formatCount = orMissing((value) => Math.round(value).toLocaleString('en'));
export const formatCompact = scaled(1000, ['', 'k', 'M', 'G']);
export const formatBytes = scaled(1024, [' B', ' KB', ' MB', ' GB', ' TB']);
export const formatMicros = scaled(1000, [' µs', ' ms', ' s']);
export const formatPercent = orMissing((value) => `${significant.format(value)}%`);

/** The two largest units, such as `3h 20m`. */
export const formatSeconds = orMissing((value) => {
  const seconds = Math.max(0, Math.round(value));
  const parts = [seconds / 86_400, (seconds / 3600) % 24, (seconds / 60) % 60, seconds % 60].map(Math.floor);
  const first = seconds === 0 ? 3 : parts.findIndex((part) => part > 0);
  return parts
    .map((part, i) => `${part}${'dhms'[i]}`)
    .slice(first, first + 2)
    .join(' ');
});

export const formatTtl = orMissing((ms) => formatSeconds(Math.ceil(ms / 1000)));

export function formatTime(unixSeconds: number): string {
  return new Date(unixSeconds * 1000).toLocaleTimeString('en-GB');
}

export function formatDateTime(unixSeconds: number): string {
  const date = new Date(unixSeconds * 1000).toLocaleDateString('en-GB', { day: 'numeric', month: 'short' });
  return `${date} ${formatTime(unixSeconds)}`;
}

/** A short name for the types that modules have named. */
export function formatType(type: string): string {
  return KEY_TYPES.get(type)?.alias ?? type;
}

export function plural(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
}
