/** Options with units. The parsers throw commander's InvalidArgumentError. */
import { InvalidArgumentError } from 'commander';

type Units = Readonly<Record<string, number>>;

/** As in a configuration file: `k` is 1,000, and `kb` 1,024. */
export const BYTES: Units = {
  '': 1,
  b: 1,
  k: 1e3,
  kb: 2 ** 10,
  kib: 2 ** 10,
  m: 1e6,
  mb: 2 ** 20,
  mib: 2 ** 20,
};
export const COUNT: Units = { '': 1, k: 1e3, m: 1e6 };
export const SECONDS: Units = { '': 1, ms: 1e-3, s: 1, m: 60, min: 60, h: 3600 };
export const MILLISECONDS: Units = { '': 1, ms: 1, s: 1e3, m: 6e4, min: 6e4 };

/** The result is an integer if `lowest` is one. @param range describes the valid values */
export function quantity(
  units: Units,
  lowest: number,
  highest: number,
  range: string,
): (text: string) => number {
  return (text) => {
    const [, digits, unit = ''] = /^(\d+(?:\.\d+)?|\.\d+) ?([a-z]*)$/.exec(text.trim().toLowerCase()) ?? [];
    // Binary fractions would make 1100.0000000000002 of 1.1k.
    const value = Number((Number(digits) * Number(units[unit])).toPrecision(15));
    if (value >= lowest && value <= highest && (Number.isInteger(value) || !Number.isInteger(lowest)))
      return value;
    throw new InvalidArgumentError(`Expected ${range}.`);
  };
}
