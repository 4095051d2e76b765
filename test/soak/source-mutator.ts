/**
 * Mutates Lua sources: deletes, duplicates, swaps and borrows tokens, nests parts deeply, or wraps them in endless loops. A
 * source with a new kind of result is kept for further mutation.
 */
import type { Random } from '../interop/differential/random.js';

const TOKENS =
  /\s+|[A-Za-z_]\w*|\d[\w.]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|\[\[.*?\]\]|[=~<>]=|\.{2,3}|./gs;
const MAX_KEPT = 4000;
/** Longer sources only slow the fuzzer down. */
const LONGEST = 20_000;

/** Wrappers for a whole source. */
const FRAMES: readonly (readonly [before: string, after: string])[] = [
  ['while true do ', ' end'],
  ['while true do pcall(function() ', ' end) end'],
  ['repeat ', ' until false'],
  ['for i=1,1e9 do ', ' end'],
  ['for i=1,20 do ', ' end'],
  ['return pcall(function(...) ', ' end)'],
  ['return coroutine.wrap(function(...) ', ' end)()'],
  ['return xpcall(function() ', ' end, function(e) return e end)'],
  ['local t=setmetatable({},{__index=function(t,k) ', ' end}) return t.x'],
  ['return loadstring([==[', ']==])()'],
  ['local function f(...) ', ' return f(...) end return f(1)'],
  ['local function f(...) ', ' return 1+f(...) end return f(1)'],
];
/** Wrappers that are nested many times around part of a source. */
const NESTS: readonly (readonly [before: string, after: string])[] = [
  ['(', ')'],
  ['{', '}'],
  ['-', ''],
  ['not ', ''],
  ['do ', ' end '],
  ['if x then ', ' end '],
  ['(function() return ', ' end)()'],
  ['a..', ''],
  ['t[', ']'],
];

export class SourceMutator {
  readonly #kept: string[] = [];
  readonly #results = new Set<string>();

  constructor(
    private readonly random: Random,
    seeds: readonly string[],
  ) {
    this.#kept.push(...seeds);
  }

  get results(): number {
    return this.#results.size;
  }

  next(): string {
    const { random } = this;
    let source = random.pick(this.#kept);
    for (let steps = random.int(1, 4); steps > 0; steps--) source = this.#changed(source);
    return source.slice(0, LONGEST);
  }

  /** Records a source's result. Numbers and quoted names are ignored when results are compared. */
  learn(source: string, result: string): void {
    const kind = result.replace(/'[^']*'|"[^"]*"|\d+/g, '~').slice(0, 200);
    if (this.#results.has(kind)) return;
    this.#results.add(kind);
    if (this.#kept.length < MAX_KEPT) this.#kept.push(source);
    else this.#kept[this.random.int(0, MAX_KEPT - 1)] = source;
  }

  #changed(source: string): string {
    const { random } = this;
    const tokens = source.match(TOKENS) ?? [''];
    const at = random.int(0, tokens.length - 1);
    const length = random.int(1, random.pick([1, 3, 10]));
    const run = tokens.slice(at, at + length);
    switch (random.int(0, 8)) {
      case 0:
        tokens.splice(at, length);
        break;
      case 1:
        tokens.splice(at, 0, ...run);
        break;
      case 2: {
        const other = random.int(0, tokens.length - 1);
        [tokens[at], tokens[other]] = [tokens[other]!, tokens[at]!];
        break;
      }
      case 3:
        tokens.splice(at, length, ...this.#borrowed());
        break;
      case 4:
        tokens.splice(at, 0, ' ', ...this.#borrowed(), ' ');
        break;
      case 5:
        return `${source} ${random.pick(this.#kept)}`;
      case 6: {
        const [before, after] = random.pick(FRAMES);
        return before + source + after;
      }
      case 7: {
        const [before, after] = random.pick(NESTS);
        const depth = random.pick([1, 2, 10, 190, 250, 1000]);
        tokens.splice(at, length, before.repeat(depth), ...run, after.repeat(depth));
        break;
      }
      default:
        tokens[at] = random.bytes(random.int(1, 3));
    }
    return tokens.join('');
  }

  #borrowed(): string[] {
    const tokens = this.random.pick(this.#kept).match(TOKENS) ?? [];
    const at = this.random.int(0, Math.max(0, tokens.length - 1));
    return tokens.slice(at, at + this.random.int(1, 8));
  }
}
