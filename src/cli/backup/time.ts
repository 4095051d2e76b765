/** Times as people type them. */
import { formatTime } from '../../backup/archive/manifest.js';
import { ToolError } from '../../client/errors.js';

const UNIT_SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400, w: 604_800 };
const AMOUNT =
  /(\d+(?:\.\d+)?|an?\b) ?(s(?:ec(?:ond)?s?)?|m(?:in(?:ute)?s?)?|h(?:(?:ou)?rs?)?|d(?:ays?)?|w(?:eeks?)?)(?![a-z]) ?/g;
const DAY = /^(?:(\d{4})[-/](\d\d?)[-/](\d\d?)|(today|yesterday))(?:t| at | |$)/;
const CLOCK =
  /^(\d\d?)(?::(\d\d)(?::(\d\d)(?:[.,]\d+)?)?|(?= ?[ap]m)) ?([ap]m)? ?(z|utc|gmt|[+-](?:0\d|1[0-4])(?::?[0-5]\d)?)?$/;
const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
const MONTH = `(${MONTHS.join('|')})[a-z]*`;
/** As in the server's log, syslog, the console and `date`. */
const NAMED_DAY = new RegExp(
  `^(?:(?:mon|tue|wed|thu|fri|sat|sun),? )?(?:(\\d\\d?) ${MONTH}|${MONTH} (\\d\\d?)),? (?:(\\d{4}),? )?(.+?)(?: (\\d{4}))?$`,
);
/** As in the name of a chain. */
const COMPACT = /^(\d{4})(\d\d)(\d\d)t(\d\d)(\d\d)(\d\d)(?:\d{3})?z(?:-[0-9a-f]{12})?$/;
/** Each knows the abbreviations of its own region's zones. */
const ZONE_LOCALES = ['en-US', 'en-GB', 'en-AU', 'en-IN', 'en-ZA', 'ja-JP'];

/** Returns Unix milliseconds, rounded down to the second, or Infinity for the newest data. @throws ToolError */
export function parseTime(given: string, now: number): number {
  const text = given
    .trim()
    .toLowerCase()
    .replace(/\s+/g, ' ')
    .replace(/( \(.* local time\)| local time)?\.?$/, '');
  if (text === 'now' || text === 'latest') return Infinity;
  const time =
    unixTime(text) ??
    relativeTime(text, now) ??
    namedDayTime(text, now) ??
    calendarTime(text.replace(COMPACT, '$1-$2-$3 $4:$5:$6z'), now);
  if (time !== null && time >= 0) return Math.floor(time / 1000) * 1000;
  throw new ToolError(
    `'${given}' is not a time. Write it like '2026-03-01 14:05:30', '2026-03-01T13:05:30Z', 'yesterday 14:05' or '10 minutes ago'.`,
  );
}

/** Returns milliseconds. A bare number counts seconds. @throws ToolError */
export function parseDuration(given: string): number {
  const ms = -(relativeTime(given.trim().toLowerCase().replace(/^\d+$/, '$&s'), 0) ?? 0);
  if (ms > 0) return ms;
  throw new ToolError(`'${given}' is not a duration. Write it like 90s, 10m or 2h.`);
}

/** In UTC, and in this machine's zone if that differs. */
export function describeTime(time: number): string {
  const offsetMs = new Date(time).getTimezoneOffset() * 60_000;
  const local = formatTime(time - offsetMs).replace(/[TZ]/g, ' ');
  return offsetMs === 0 ? formatTime(time) : `${formatTime(time)} (${local}local time)`;
}

function unixTime(text: string): number | null {
  if (/^\d{13}$/.test(text)) return Number(text);
  return /^@?\d{10}(\.\d+)?$/.test(text) ? Number(text.replace('@', '')) * 1000 : null;
}

function relativeTime(text: string, now: number): number | null {
  const amounts = [...text.matchAll(AMOUNT)];
  if (amounts.length === 0 || !/^(-|ago)?$/.test(text.replace(AMOUNT, ''))) return null;
  return amounts.reduce(
    (time, [, count, unit]) =>
      time - (count!.startsWith('a') ? 1 : Number(count)) * UNIT_SECONDS[unit![0]!]! * 1000,
    now,
  );
}

/** Without a year the time is the latest that has passed. Zone names are ambiguous, so only this machine's is accepted. */
function namedDayTime(text: string, now: number): number | null {
  const match = NAMED_DAY.exec(text);
  if (match === null) return null;
  const [day, month, year] = [match[1] ?? match[4], match[2] ?? match[3]!, match[5] ?? match[7]];
  const [, clock, zone] = /^(.+?)(?: (?!utc|gmt)([a-z]{3,5}))?$/.exec(match[6]!)!;
  const inYear = (number: number): number | null =>
    calendarTime(`${number}-${MONTHS.indexOf(month) + 1}-${day} ${clock}`, now);
  const thisYear = new Date(now).getFullYear();
  const time = inYear(Number(year ?? ((inYear(thisYear) ?? Infinity) > now ? thisYear - 1 : thisYear)));
  if (time === null || zone === undefined) return time;
  const names = ZONE_LOCALES.map((locale) =>
    new Date(time).toLocaleTimeString(locale, { timeZoneName: 'short' }),
  );
  return names.some((name) => name.toLowerCase().endsWith(` ${zone}`)) ? time : null;
}

/** Without a zone the time is local. Without a day it is the latest that has passed. */
function calendarTime(text: string, now: number): number | null {
  const [dayText = '', year, month, day, word] = DAY.exec(text) ?? [];
  const clock = CLOCK.exec(text.slice(dayText.length) || (year === undefined ? '' : '0:00'));
  if (clock === null) return null;
  const [, hours, minutes = '00', seconds = '00', half, zone] = clock;
  if (half !== undefined && Number(hours) > 12) return null;
  const hour = half === undefined ? Number(hours) : (Number(hours) % 12) + (half === 'pm' ? 12 : 0);
  const pad = (field: unknown): string => String(field).padStart(2, '0');
  const offsetMs = (time: number): number =>
    (zone === undefined ? -new Date(time).getTimezoneOffset() : zoneMinutes(zone)) * 60_000;
  const on = (date: string): number | null => {
    const wall = `${date}T${pad(hour)}:${minutes}:${seconds}`;
    const time = zone === undefined ? Date.parse(wall) : Date.parse(`${wall}Z`) - offsetMs(0);
    // Date.parse accepts February 30, and the hour that summer time skips.
    return !Number.isNaN(time) && formatTime(time + offsetMs(time)) === `${wall}Z` ? time : null;
  };
  if (year !== undefined) return on(`${year}-${pad(month)}-${pad(day)}`);
  const daysAgo = (days: number): number | null =>
    on(formatTime(now + offsetMs(now) - days * 86_400_000).slice(0, 10));
  return daysAgo(word === 'yesterday' || (word === undefined && (daysAgo(0) ?? 0) > now) ? 1 : 0);
}

function zoneMinutes(zone: string): number {
  const [, sign, hours = 0, minutes = 0] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}
