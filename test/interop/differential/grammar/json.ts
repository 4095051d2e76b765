/** JSON commands. They are not among the default groups, because Valkey needs a module for them. */
import type { Random } from '../random.js';
import { type Entry, entry, type Group, maybe, oneOf, type Part, repeat } from './pattern.js';

const NAMES = ['a', 'b', 'c', 'long name'];
const NUMBERS = '0 1 2 -1 31 32 -129 70000 4294967296 0.5 1.10 -2.25 1e2 0.1'.split(' ');
const STRINGS = ['""', '"x"', '"yz"', '"\\"\\n\\u0001\\/"', '"\\u00e9\\ud83d\\ude00"', '"\xc3\xa9"'];
const SCALARS = [...NUMBERS, ...STRINGS, 'true', 'false', 'null'];
const INVALID = ['', '{', '[1,]', '{"a"}', '01', '1.', '"\\x"', '"\\ud800"', 'nul', '1 2', '"\n"', '1e999'];

const times = (count: number, make: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => make(i));

/** Some values lie near the sizes at which the storage changes its form. */
export function jsonText(random: Random, depth: number): string {
  const draw = random.unit();
  if (draw < 0.01) return `"${'s'.repeat(random.pick([127, 128, 2030, 2100]))}"`;
  if (draw < 0.015) return `[${times(random.pick([127, 128, 129, 300]), () => random.pick(SCALARS))}]`;
  if (draw < 0.02) return `{${times(random.pick([126, 128, 140]), (i) => `"${NAMES[i] ?? i}":${i}`)}}`;
  if (depth === 0 || draw < 0.2) return random.pick(SCALARS);
  const child = () => jsonText(random, depth - 1);
  if (draw < 0.55) return `[${times(random.int(0, 5), child)}]`;
  return `{${times(random.int(0, 5), () => `"${random.pick(NAMES)}": ${child()}`)}}`;
}

function condition(random: Random, depth: number): string {
  if (depth > 0 && random.chance(0.3)) {
    const [left, right] = times(2, () => condition(random, depth - 1));
    return `(${left} ${random.pick(['&&', '||'])} ${right})`;
  }
  const operand = random.pick(['@', '@.a', '@.b', '@["c"]']);
  const comparison = random.pick(['==', '!=', '<', '<=', '>', '>=']);
  return `${operand} ${comparison} ${random.pick(['1', '0.5', '32', '"x"', "'yz'", 'true', 'null'])}`;
}

function segment(random: Random): string {
  const name = random.pick(['a', 'b', 'c']);
  const index = () => random.int(-3, 3);
  if (random.chance(0.55))
    return random.pick([`.${name}`, `.${name}`, `['${random.pick(NAMES)}']`, `[${index()}]`]);
  return random.pick([
    '.*',
    '[*]',
    `..${name}`,
    `..${name}`,
    '..*',
    `..[${index()}]`,
    `[${index()},${index()}]`,
    `["${name}", '${random.pick(NAMES)}']`,
    // A backward slice that can reach the first element is a documented difference.
    `[${index()}:${random.pick(['', ':2', index(), `${index()}:2`, `${random.int(0, 3)}:-1`])}]`,
    `[?(${condition(random, 2)})]`,
  ]);
}

export function jsonPath(random: Random): string {
  const segments = times(random.pick([0, 1, 1, 1, 2, 2, 3]), () => segment(random)).join('');
  return random.chance(0.7) ? `$${segments}` : segments || '.';
}

const drawn =
  (draw: (random: Random) => string): Part =>
  ({ random }, out) => {
    out.push(draw(random));
  };
const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });

const key = oneOf('j0', 'j1', 'j2');
const path = drawn(jsonPath);
const document = drawn((random) => jsonText(random, 4));
const value = drawn((random) => (random.chance(0.03) ? random.pick(INVALID) : jsonText(random, 1)));
const index = drawn((random) => String(random.int(-3, 4)));
const layout = ['INDENT', '\t', 'NEWLINE', '\n', 'SPACE', ' '];

export const json: Group = {
  name: 'json',
  weight: 15,
  entries: [
    valid(6, 'JSON.SET', key, oneOf('$', '.'), document),
    valid(8, 'JSON.SET', key, path, value, maybe(0.2, oneOf('NX', 'XX'))),
    valid(2, 'JSON.MSET', repeat(1, 3, key, oneOf(path, '$.a', '$'), value)),
    valid(3, 'JSON.MERGE', key, path, oneOf(value, document)),
    valid(3, oneOf('JSON.DEL', 'JSON.DEL', 'JSON.FORGET'), key, path),
    valid(1, 'JSON.CLEAR', key, path),
    valid(2, 'JSON.TOGGLE', key, path),
    valid(4, oneOf('JSON.NUMINCRBY', 'JSON.NUMMULTBY'), key, path, oneOf('1', '-2', '0.5', '0.1', '"x"')),
    valid(2, 'JSON.STRAPPEND', key, maybe(0.9, path), oneOf(...STRINGS, value)),
    valid(3, 'JSON.ARRAPPEND', key, path, repeat(1, 3, value)),
    valid(3, 'JSON.ARRINSERT', key, path, index, repeat(1, 3, value)),
    valid(2, 'JSON.ARRPOP', key, maybe(0.9, path, maybe(0.5, index))),
    valid(2, 'JSON.ARRTRIM', key, path, index, index),
    valid(2, 'JSON.ARRINDEX', key, path, value, maybe(0.5, index, maybe(0.5, index))),
    valid(10, 'JSON.GET', key, maybe(0.1, ...layout), repeat(0, 2, path)),
    valid(1, 'JSON.MGET', key, key, path),
    valid(
      6,
      oneOf('JSON.TYPE', 'JSON.STRLEN', 'JSON.ARRLEN', 'JSON.OBJLEN', 'JSON.OBJKEYS'),
      key,
      maybe(0.9, path),
    ),
    valid(1, oneOf('JSON.RESP', ['JSON.DEBUG', 'FIELDS']), key, path),
  ],
};
