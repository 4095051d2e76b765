/**
 * Converts between numbers and text as C's strtod and printf do. JavaScript rounds exact halves up, while C
 * rounds them to an even digit; otherwise both give the digits of the exact value.
 */

const DECIMAL = /^[\t-\r ]*([-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?)[\t-\r ]*(?:\0|$)/;
const HEXADECIMAL =
  /^[\t-\r ]*(-?)\+?0[xX](?=\.?[\da-fA-F])([\da-fA-F]*)(?:\.([\da-fA-F]*))?(?:[pP]([-+]?\d+))?[\t-\r ]*(?:\0|$)/;
const SPECIAL = /^[\t-\r ]*([-+]?)(?:(inf(?:inity)?)|nan(?:\(\w*\))?)[\t-\r ]*(?:\0|$)/i;

/** The value of 1 to 15 digits, which is exact; -1 for any other text. Cheaper than V8's conversion of a new string. */
function parseShortInteger(text: string): number {
  if (text.length === 0 || text.length > 15) return -1;
  let value = 0;
  for (let i = 0; i < text.length; i++) {
    const digit = text.charCodeAt(i) - 48;
    if (digit < 0 || digit > 9) return -1;
    value = value * 10 + digit;
  }
  return value;
}

/** Parses a string as a Lua number; undefined if it is not one. As in C, a string ends at a zero byte. */
export function parseNumber(text: string): number | undefined {
  const integer = parseShortInteger(text);
  if (integer >= 0) return integer;
  const start = text.charCodeAt(0);
  if (start >= 49 && start <= 57) {
    // JavaScript and C parse text that starts with 1 to 9 alike, except for a trailing no-break space.
    const value = +text;
    if (!Number.isNaN(value) && text.charCodeAt(text.length - 1) !== 0xa0) return value;
  }
  const decimal = DECIMAL.exec(text);
  if (decimal !== null) return +decimal[1]!;
  if (start > 57 && start !== 73 && start !== 78 && start !== 105 && start !== 110) return undefined;
  const hexadecimal = HEXADECIMAL.exec(text);
  if (hexadecimal !== null) {
    const [, sign, whole, fraction = '', exponent] = hexadecimal;
    const value = +`0x${whole}${fraction}` * 2 ** (+(exponent ?? 0) - 4 * fraction.length);
    return sign === '-' ? -value : value;
  }
  const special = SPECIAL.exec(text);
  if (special === null) return undefined;
  if (special[2] === undefined) return Number.NaN;
  return special[1] === '-' ? -Infinity : Infinity;
}

/** A number as tostring and concatenation write it: "%.14g". */
export function numberText(value: number): string {
  if (Number.isInteger(value) && value < 1e14 && value > -1e14) {
    return value === 0 && 1 / value < 0 ? '-0' : `${value}`;
  }
  if (!Number.isFinite(value)) return specialText(value);
  const size = Math.abs(value);
  if (size >= 1e-4 && size < 1e14) {
    // Only a number with few fractional bits can lie exactly halfway between two 14-digit decimals.
    if (!Number.isInteger(size * 2 ** 20)) return withoutZeros(value.toPrecision(14));
    // If the shortest round-trip text has at most 14 digits, it equals the 14-digit form.
    const shortest = `${value}`;
    if (shortest.length <= 15) return shortest;
  }
  return value < 0 ? `-${general(size, 14, false)}` : general(size, 14, false);
}

/** inf, -inf or -nan. 0/0 is negative on x86, and JavaScript cannot tell NaNs apart. */
export function specialText(value: number): string {
  if (value === Infinity) return 'inf';
  return value === -Infinity ? '-inf' : '-nan';
}

/** "%.*f" of a finite number that is not negative. digits: 0 to 99. */
export function fixed(value: number, digits: number): string {
  if (value >= 1e21) {
    const whole = BigInt(value).toString();
    return digits === 0 ? whole : `${whole}.${'0'.repeat(digits)}`;
  }
  // Detects an exact half: in units of the last digit, twice the value is an odd integer.
  const halves = value * 2 ** (digits + 1);
  if (halves % 2 === 1) {
    const exact = value.toFixed(digits + 1);
    const below = exact.slice(0, digits === 0 ? -2 : -1);
    if (below.charCodeAt(below.length - 1) % 2 === 0) return below;
  }
  return value.toFixed(digits);
}

/** "%.*e" of a finite number that is not negative. digits: 0 to 99. */
export function exponential(value: number, digits: number): string {
  const text = roundedExponential(value, digits);
  const at = text.indexOf('e');
  // C writes at least two exponent digits.
  return text.length - at === 3 ? `${text.slice(0, at + 2)}0${text.slice(at + 2)}` : text;
}

/** "%.*g" of a finite number that is not negative, "%#.*g" if zeros at the end are kept. digits: 0 to 99. */
export function general(value: number, digits: number, keepZeros: boolean): string {
  const precision = digits === 0 ? 1 : digits;
  const scientific = exponential(value, precision - 1);
  const at = scientific.indexOf('e');
  const exponent = +scientific.slice(at + 1);
  if (exponent < -4 || exponent >= precision) {
    return keepZeros
      ? withPoint(scientific.slice(0, at)) + scientific.slice(at)
      : withoutZeros(scientific.slice(0, at)) + scientific.slice(at);
  }
  const plain = fixed(value, precision - 1 - exponent);
  return keepZeros ? withPoint(plain) : withoutZeros(plain);
}

/** As toExponential, but exact halves go to the even digit. */
function roundedExponential(value: number, digits: number): string {
  const text = value.toExponential(digits);
  const next = value.toExponential(digits + 1);
  const at = next.indexOf('e');
  if (next.charCodeAt(at - 1) !== 53) return text;
  // An exact half has only zeros after the 5. Checking 100 digits is enough, because any other double differs
  // from the half by a relative 1e-35 or more, roughly.
  const all = value.toExponential(100);
  const end = all.indexOf('e');
  for (let i = at; i < end; i++) if (all.charCodeAt(i) !== 48) return text;
  const below = next.slice(0, digits === 0 ? 1 : at - 1);
  return below.charCodeAt(below.length - 1) % 2 === 0 ? below + next.slice(at) : text;
}

export function withPoint(text: string): string {
  return text.includes('.') ? text : `${text}.`;
}

function withoutZeros(text: string): string {
  if (!text.includes('.')) return text;
  let end = text.length;
  while (text.charCodeAt(end - 1) === 48) end--;
  if (text.charCodeAt(end - 1) === 46) end--;
  return text.slice(0, end);
}
