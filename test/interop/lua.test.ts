/**
 * Our Lua compared with Valkey's: the same programs must give the same results and errors. For a run of 100,000 programs, use
 * lua/run.ts.
 */

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { findValkeyServer, type RunningValkey, startValkey } from '../support/valkey.js';
import { Random } from './differential/random.js';
import { type Form, ServerPair } from './lua/both.js';
import { Generator } from './lua/generator.js';
import { CallGenerator } from './lua/library-generator.js';
import { programs } from './lua/programs.js';

const binary = findValkeyServer();

const LONG = 60_000;

describe.skipIf(binary === undefined)("Lua compared with Valkey's", () => {
  let valkey: RunningValkey;
  let both: ServerPair;

  beforeAll(async () => {
    valkey = await startValkey(binary!);
    both = await ServerPair.connect(valkey.port);
  });
  afterAll(async () => {
    both?.close();
    await valkey?.stop();
  });

  async function compare(sources: readonly string[], form: Form = 'chunk'): Promise<void> {
    // JavaScript does not tell one NaN from another.
    const plain = (result: string) => result.replaceAll('-nan', 'nan');
    const theirs = (await both.theirs(sources)).map(plain);
    both.form = form;
    const ours = sources.map((source) => plain(both.ours(source)));
    const different = sources.flatMap((program, i) =>
      ours[i] === theirs[i] ? [] : [{ program, ours: ours[i], valkey: theirs[i] }],
    );
    expect(different).toEqual([]);
  }

  it('gives what Valkey gives for programs written by hand', () => compare(programs));

  it('gives what Valkey gives for generated programs', { timeout: LONG }, async () => {
    const generator = new Generator(new Random(7));
    await compare(Array.from({ length: 500 }, () => generator.program()));
  });

  it.each(['script', 'library'] as const)(
    'gives the same for programs that are compiled as a %s',
    async (form) => {
      const generator = new Generator(new Random(8));
      // Valkey keeps the garbage collector settings of an earlier run, so programs that use collectgarbage are
      // not repeatable.
      const repeatable = programs.filter((program) => !program.includes('collectgarbage'));
      await compare([...repeatable, ...Array.from({ length: 150 }, () => generator.program())], form);
    },
  );

  it('gives the same message for endless recursion', () =>
    compare(['local function f() return 1 + f() end f()', 'local function f() f() end return pcall(f)']));

  it('gives the same random numbers, from script to script', () =>
    compare([
      'return math.random()',
      'return math.random(), math.random(6), math.random(-5, 5)',
      'math.randomseed(42) return math.random()',
      'return math.random()',
    ]));

  it('has the same functions and values', () =>
    compare(
      ['string', 'table', 'math', 'bit', 'struct', 'cjson', 'cmsgpack', 'os'].map(
        // Skip string.dump, which our Lua lacks because it has no bytecode.
        (name) =>
          `local r = {} for k, v in pairs(${name}) do if k ~= 'dump' then r[k] = type(v) end end return r`,
      ),
    ));

  it('does the same in thousands of random calls of libraries', { timeout: LONG }, async () => {
    const generator = new CallGenerator(new Random(9));
    await compare(Array.from({ length: 10_000 }, () => generator.program()));
  });

  it('does the same in calls of libraries written by hand', () => {
    const lines = readFileSync(new URL('lua/library-calls.lua', import.meta.url), 'latin1').split('\n');
    return compare(lines.filter((line) => line !== '' && !line.startsWith('--')));
  });
});
