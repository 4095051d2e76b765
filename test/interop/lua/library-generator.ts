/** Calls of the functions of Lua's libraries with random arguments, as programs. */

import type { Random } from '../differential/random.js';

/** The stateless functions, whose results depend only on their arguments. */
const FUNCTIONS: Readonly<Record<string, readonly string[]>> = {
  string: 'byte char find format gmatch gsub len lower match reverse sub upper'.split(' '),
  table: 'concat getn insert maxn remove sort'.split(' '),
  math: 'abs ceil floor fmod frexp ldexp max min modf pow sqrt log exp atan2'.split(' '),
  bit: 'arshift band bnot bor bswap bxor lshift rol ror rshift tobit tohex'.split(' '),
  struct: 'pack size unpack'.split(' '),
  cjson: 'encode decode'.split(' '),
  cmsgpack: 'pack unpack unpack_one unpack_limit'.split(' '),
};

const VALUES = String.raw`nil|true|0|1|2|-1|3|-3|2.5|1e10|2^53|-2^31|2^32|0/0|1/0|''|'a'|'abc'|'12'|'0x1F'|'a b,c'|'\0\1\255'|{}|{1,2,3}|{a=1}`;
const TABLES = "{}|{1,2,3}|{'a','b'}|{a=1}|{3,1,2,nil,5}|nil";
const PATTERN =
  'a|b|%a|%d|%w|%s|%|[a-c]|[^b]|[%d_]|.|*|+|-|?|(a)|(.)|(%w*)|)|()|^|$|%b()|%f[%a]|%1|x|[|]| |,|(.-)|%%|%z|[^%s]';
const SUBJECT = String.raw`a|b|c| |(|)|1|2|,|x|_|%|-|\0|\200`;
const REPLACEMENTS = "'<%0>'|'%1'|'%2x'|'y'|''|{a=1,b=true}|function(a,b) return b end";
const NUMBERS =
  '0|1|-1|3.14159|-2.5|0.5|1.5|2.5|1e15|123456789|1e100|1e-7|0.1|1/3|255|-255|0.125|99.995|1/0|12345678901234.5|5e-324|2^63|-2^63|2^64';
const JSON_PIECES = String.raw`[ ] { } , : "a" "b" 1 -2.5 true false null "\\n" "\\u00e9" " \\ 0 e5 . "k": [1] {"x":1}`;
const PACKED = String.raw`\1 \255 \192 \194 \195 \145 \146 \129 \161a \162ab \202 \203 \204 \205 \208 \209 \217 \220\0 \222\0 \0 \127`;
const LAYOUT = 'b B h H i I l L T f d s c3 c0 c x < > ! !4 !2 i3 I5 = q';
const BYTES = String.raw`'\1\2\3\255\5\0\0\200\9\1\0\4\4\4\4\4\4\4\4\4\4\4\4\4\4\4\4\4\4\4'`;

export class CallGenerator {
  constructor(private readonly random: Random) {}

  /** A program that returns the results of one library call. */
  program(): string {
    const { random } = this;
    switch (random.int(0, 7)) {
      case 0:
      case 1:
        return this.#anything();
      case 2:
      case 3:
        return this.#matching();
      case 4:
        return this.#formatted();
      case 5:
        return `return cjson.decode('${this.#pieces(JSON_PIECES.split(' '), 1, 8)}')`;
      case 6:
        return `return cmsgpack.unpack('${this.#pieces(PACKED.split(' '), 1, 8)}')`;
      default:
        return this.#structured();
    }
  }

  #pieces(from: readonly string[], least: number, most: number): string {
    return Array.from({ length: this.random.int(least, most) }, () => this.random.pick(from)).join('');
  }

  #arguments(most: number): string {
    return Array.from({ length: this.random.int(0, most) }, () => this.random.pick(VALUES.split('|'))).join(
      ', ',
    );
  }

  #anything(): string {
    const { random } = this;
    const library = random.pick(Object.keys(FUNCTIONS));
    const name = random.pick(FUNCTIONS[library]!);
    if (library !== 'table') return `return ${library}.${name}(${this.#arguments(4)})`;
    // Very large positions would be slow on both sides.
    const rest = Array.from({ length: random.int(0, 3) }, () =>
      random.pick(["'a'", "'12'", '0', '1', '2', '-1', '3', '2.5', 'nil']),
    );
    const table = random.pick(TABLES.split('|'));
    return `local t = ${table} return table.${name}(${['t', ...rest].join(', ')}), t`;
  }

  #matching(): string {
    const { random } = this;
    const subject = `'${this.#pieces(SUBJECT.split('|'), 0, 12)}'`;
    const pattern = `'${this.#pieces(PATTERN.split('|'), 1, 6)}'`;
    switch (random.int(0, 3)) {
      case 0:
        return `return string.find(${subject}, ${pattern}, ${random.int(-4, 8)})`;
      case 1:
        return `return string.match(${subject}, ${pattern})`;
      case 2:
        return `return string.gsub(${subject}, ${pattern}, ${random.pick(REPLACEMENTS.split('|'))}, ${random.int(0, 9)})`;
      default:
        return `local r = {} for a, b in string.gmatch(${subject}, ${pattern}) do r[#r + 1] = {a, b} end return r`;
    }
  }

  #formatted(): string {
    const { random } = this;
    const flags = random.shuffle(['-', '+', ' ', '#', '0']).slice(0, random.int(0, 3)).join('');
    const width = random.pick(['', '', '5', '12', '1']);
    const precision = random.pick(['', '', '.0', '.1', '.3', '.10', '.', '.20']);
    const conversion = random.pick([...'diouxXeEfgGsq']);
    return `return string.format('%${flags}${width}${precision}${conversion}|', ${random.pick(NUMBERS.split('|'))})`;
  }

  #structured(): string {
    const { random } = this;
    const layout = `'${this.#pieces(LAYOUT.split(' '), 1, 5)}'`;
    const number = () => random.pick(NUMBERS.split('|').slice(0, 12));
    switch (random.int(0, 2)) {
      case 0:
        return `return struct.size(${layout})`;
      case 1:
        return `return struct.pack(${layout}, ${number()}, ${number()}, 'abcd', 5, 6)`;
      default:
        return `return struct.unpack(${layout}, ${BYTES}, ${random.pick(['1', '2', 'nil'])})`;
    }
  }
}
