/** The numeric fields of INFO, MEMORY STATS, CLIENT LIST and DEBUG OBJECT, by name. */
import { parseInfo } from '../../src/base/info-text.js';
export type Numbers = Record<string, number>;

/** Parses `name:number` and `name=number`, separated by spaces or commas. */
export function numbersOf(text: unknown, prefix = ''): Numbers {
  const pairs = String(text).matchAll(/(?<=^|[\s,])([\w.-]+)[:=](-?\d+(?:\.\d+)?)%?(?=$|[\s,])/g);
  return Object.fromEntries([...pairs].map(([, name, value]) => [prefix + name, Number(value)]));
}

/** The parts of a compound field are named like `db0.keys`. */
export function infoNumbers(text: unknown): Numbers {
  return Object.assign(
    {},
    ...Object.entries(parseInfo(String(text))).map(([name, value]) =>
      value.includes('=') ? numbersOf(value, `${name}.`) : numbersOf(`${name}:${value}`),
    ),
  );
}

export function memoryStatsNumbers(reply: unknown, prefix = ''): Numbers {
  const flat = reply as unknown[];
  const numbers: Numbers = {};
  for (let i = 0; i < flat.length; i += 2) {
    const [name, value] = [prefix + flat[i], flat[i + 1]];
    Object.assign(
      numbers,
      Array.isArray(value) ? memoryStatsNumbers(value, `${name}.`) : { [name]: Number(value) },
    );
  }
  return numbers;
}
