/**
 * Generates short-running Lua programs that use every operator on every type and often fail, so that error messages and line
 * numbers are compared. Some programs are damaged to exercise syntax errors.
 */

import type { Random } from '../differential/random.js';

const LITERALS = [
  'nil',
  'true',
  'false',
  '0',
  '1',
  '2',
  '3',
  '7',
  '10',
  '0.5',
  '1.25',
  '0x1F',
  '1e3',
  '1e15',
  '123456789012345678',
  '""',
  '"a"',
  '"abc"',
  "'10'",
  '"0x10"',
  '" 5 "',
  '"1e2"',
  '"-3"',
  '[[long]]',
  '[==[\n]]]==]',
  '"\\65\\n\\0z"',
  '{}',
];
const BINARY = ['+', '-', '*', '/', '%', '^', '..', '==', '~=', '<', '<=', '>', '>=', 'and', 'or'];
const FIELDS = ['x', 'y', 'n', 'f'];
const FUNCTIONS = [
  'type',
  'tonumber',
  'tostring',
  'select',
  'unpack',
  'rawget',
  'rawequal',
  'rawset',
  'next',
  'assert',
  'error',
  'pcall',
  'setmetatable',
  'getmetatable',
  'ipairs',
  'loadstring',
];
const EVENTS = ['add', 'sub', 'mul', 'div', 'mod', 'pow', 'unm', 'concat', 'eq', 'lt', 'le', 'call', 'index'];

export class Generator {
  #scopes: string[][] = [[]];
  #names = 0;
  #loops = 0;
  #vararg = true;

  constructor(
    private readonly random: Random,
    /** The names of additional functions that programs may call, such as "string.rep". */
    private readonly functions: readonly string[] = [],
  ) {}

  program(): string {
    this.#scopes = [[]];
    this.#names = 0;
    this.#loops = 0;
    this.#vararg = true;
    const source = this.#block(this.random.int(1, 8), 3);
    return this.random.chance(0.1) ? this.#damaged(source) : source;
  }

  #damaged(source: string): string {
    const { random } = this;
    const tokens = source.match(/\s+|\w+|"[^"]*"|./gs) ?? [];
    const at = random.int(0, tokens.length - 1);
    const other = tokens[random.int(0, tokens.length - 1)]!;
    const how = random.int(0, 3);
    if (how === 0) tokens.splice(at, 1);
    else if (how === 1) tokens.splice(at, 0, other);
    else if (how === 2) tokens[at] = other;
    else tokens.length = at;
    return tokens.join('');
  }

  /** Random white space to put between two tokens. */
  #space(): string {
    return this.random.chance(0.04) ? '\n' : ' ';
  }

  #declare(): string {
    const name = `${this.random.pick(['a', 'b', 'c', 't', 's'])}${++this.#names}`;
    this.#scopes[this.#scopes.length - 1]!.push(name);
    return name;
  }

  #variable(): string {
    const names = this.#scopes.flat();
    if (names.length === 0 || this.random.chance(0.02)) return this.random.pick(['KEYS', 'nothing', 'type']);
    return this.random.pick(names);
  }

  #within(count: number, depth: number, loop = false): string {
    this.#scopes.push([]);
    if (loop) this.#loops++;
    const body = this.#block(count, depth);
    if (loop) this.#loops--;
    this.#scopes.pop();
    return body;
  }

  #block(count: number, depth: number): string {
    const lines: string[] = [];
    for (let i = 0; i < count; i++) lines.push(this.#statement(depth));
    if (this.random.chance(0.5)) {
      const values = Array.from({ length: this.random.int(0, 3) }, () => this.#expression(2));
      lines.push(`return ${values.join(',')}`);
    } else if (this.#loops > 0 && this.random.chance(0.3)) {
      lines.push('break');
    }
    return lines.join(this.random.chance(0.3) ? ' ' : '\n');
  }

  #statement(depth: number): string {
    const { random } = this;
    const choice = random.int(0, depth > 0 ? 16 : 6);
    switch (choice) {
      case 0:
      case 1:
      case 2: {
        const values = this.#list(1, 2);
        return `local ${this.#declare()} =${this.#space()}${values}`;
      }
      case 3: {
        const values = this.#list(1, 3);
        return `local ${this.#declare()}, ${this.#declare()} = ${values}`;
      }
      case 4:
        return `${this.#target()} =${this.#space()}${this.#expression(2)}`;
      case 5:
        return `${this.#target()}, ${this.#target()} = ${this.#list(1, 3)}`;
      case 6:
        return `${this.#call(2)};`;
      case 7:
        return `if ${this.#expression(2)} then ${this.#within(1, depth - 1)} else ${this.#within(1, depth - 1)} end`;
      case 8: {
        const bounds = [random.int(-1, 3), random.int(1, 5), random.pick([1, 2, 0.5, -1])];
        const limits = random.chance(0.9) ? bounds.join(',') : `${this.#expression(0)},${bounds[1]}`;
        return this.#loop(`for NAME = ${limits} do`, depth);
      }
      case 9:
        return this.#loop(`for NAME, NAME in ipairs({${this.#list(0, 4)}}) do`, depth);
      case 10:
        return this.#loop(`for NAME, NAME in pairs({${this.#list(0, 4)}}) do`, depth);
      case 11: {
        // No other statement uses this name, so the loop terminates.
        const counter = `count${++this.#names}`;
        const body = this.#within(1, depth - 1, true);
        const inner = /return[^\n]*$|break$/.test(body) ? `do ${body} end` : body;
        return `local ${counter} = 0 repeat ${counter} = ${counter} + 1 ${inner} until ${counter} > 3 or ${this.#expression(1)}`;
      }
      case 12: {
        const name = this.#declare();
        return `local function ${name}${this.#body(depth - 1)}`;
      }
      case 13:
        return `local ${this.#declare()}, ${this.#declare()} = pcall(function() ${this.#within(2, depth - 1)} end)`;
      case 15: {
        const yields = `local ${this.#declare()} = coroutine.yield(${this.#list(0, 2)})`;
        const name = this.#declare();
        const body = `${yields} ${this.#within(2, depth - 1)}`;
        return `local ${name} = coroutine.create(function(...) ${body} end) local ${this.#declare()}, ${this.#declare()} = coroutine.resume(${name}) local ${this.#declare()}, ${this.#declare()} = coroutine.resume(${name}, ${this.#expression(1)})`;
      }
      case 14:
        return `do ${this.#within(2, depth - 1)} end`;
      default: {
        const handler = `function(a, b) ${random.pick(['return a', 'return b', 'return 1', 'return {}', 'error("m")'])} end`;
        return `local ${this.#declare()} = setmetatable({x=1}, {__${random.pick(EVENTS)} = ${handler}})`;
      }
    }
  }

  #loop(head: string, depth: number): string {
    this.#scopes.push([]);
    const start = head.replace(/NAME/g, () => this.#declare());
    const body = this.#within(2, depth - 1, true);
    this.#scopes.pop();
    return `${start} ${body} end`;
  }

  #body(depth: number): string {
    const { random } = this;
    this.#scopes.push([]);
    const outer = { loops: this.#loops, vararg: this.#vararg };
    this.#loops = 0;
    const names = Array.from({ length: random.int(0, 2) }, () => this.#declare());
    this.#vararg = random.chance(0.3);
    if (this.#vararg) names.push('...');
    const body = this.#within(random.int(1, 2), Math.max(depth, 0));
    this.#loops = outer.loops;
    this.#vararg = outer.vararg;
    this.#scopes.pop();
    return `(${names.join(', ')}) ${body} end`;
  }

  #target(): string {
    const { random } = this;
    if (random.chance(0.5)) return this.#variable();
    const of = this.#variable();
    return random.chance(0.5) ? `${of}.${random.pick(FIELDS)}` : `${of}[${this.#expression(1)}]`;
  }

  #list(least: number, most: number): string {
    return Array.from({ length: this.random.int(least, most) }, () => this.#expression(2)).join(
      `,${this.#space()}`,
    );
  }

  #call(depth: number): string {
    const { random } = this;
    const args = Array.from({ length: random.int(0, 3) }, () => this.#expression(depth - 1)).join(',');
    const choice = random.int(0, 9);
    if (choice < 5) {
      const known = this.functions.length > 0 && random.chance(0.6) ? this.functions : FUNCTIONS;
      return `${random.pick(known)}(${args})`;
    }
    if (choice < 8) return `${this.#variable()}(${args})`;
    return `${this.#variable()}${random.pick([':', '.'])}${random.pick(FIELDS)}(${args})`;
  }

  #expression(depth: number): string {
    const { random } = this;
    if (depth <= 0) return random.chance(0.6) ? this.#variable() : random.pick(LITERALS);
    switch (random.int(0, 13)) {
      case 0:
      case 1:
        return this.#variable();
      case 2:
        return random.pick(LITERALS);
      case 3:
      case 4:
      case 5:
      case 6:
        return `${this.#expression(depth - 1)} ${random.pick(BINARY)}${this.#space()}${this.#expression(depth - 1)}`;
      case 7:
        return `${random.pick(['-', '#', 'not '])}${this.#expression(depth - 1)}`;
      case 8:
        return `(${this.#expression(depth - 1)})`;
      case 9:
        return this.#call(depth);
      case 10:
        return `${this.#variable()}.${random.pick(FIELDS)}`;
      case 11:
        return `${this.#variable()}[${this.#expression(depth - 1)}]`;
      case 12:
        return `{${this.#expression(depth - 1)}, ${random.pick(FIELDS)} = ${this.#expression(depth - 1)}${random.chance(0.3) ? `, [${this.#expression(0)}] = 1` : ''}}`;
      default:
        return this.#vararg && random.chance(0.5) ? '...' : `function${this.#body(0)}`;
    }
  }
}
