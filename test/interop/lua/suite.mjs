/**
 * Runs Lua 5.1's own tests on our Lua: `node test/interop/lua/suite.mjs FOLDER`, after a build. The folder is _lua5.1-tests of
 * github.com/yuin/gopher-lua, a slightly changed copy.
 * Tests of features that server scripts lack are skipped: debug, io, require, setfenv, locales, and the files api, attrib, big,
 * checktable, db, files, gc, main and verybig. Our Lua differs in two ways: a function may have more than 60 upvalues, and tail
 * calls are eliminated only when a local function calls itself.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Skipped passages by file. Two patterns match the first and last line of a range; one pattern skips each matching line. */
const LEFT_OUT = {
  calls: [[/debug\./]],
  closure: [
    [/^-- tests for global environment/, /^assert\(a and b == _G\)/],
    [/^ {2}assert\(debug\.getinfo\(/],
    [/^-- coroutine environments/, /a\.a\)/],
  ],
  code: [],
  constructs: [[/debug\.getinfo/]],
  errors: [[/getmetatable\(io/], [/^C = 0/, /^assert\(i > 15\)/], [/^-- upvalues/, /line 3/]],
  events: [
    [/^X = 20/, /^assert\(B == 30\)/],
    [/^assert\(_G\.X == 20/, /getfenv/],
    [/^setfenv/],
    [/^-- testing metatables for basic types/, /^debug\.setmetatable\(nil, \{\}\)/],
  ],
  literals: [
    [/debug\.getinfo/],
    [/^for _, n in pairs\{"/, /^end/],
    [/^-- testing decimal point locale/, /^end/],
  ],
  locals: [[/^-- testing globals/, /^setfenv\(0, _G\)/]],
  // Signed numbers in other bases: gopher-lua has changed these tests to expect results that Lua 5.1 does not give.
  math: [[/'\\n {2}-10 {2}\\n', 36|'-f+a?', 16/i], [/^f = io\.tmpfile/, /^end/], [/^require|^stat/]],
  nextvar: [[/^local function foo \(\)$/, /^foo\(\)/]],
  pm: [],
  sort: [],
  strings: [[/^local locales/, /^-- os\.setlocale/]],
  vararg: [],
};
/** Text replacements by file. */
const CHANGED = {
  // A global function that calls itself 30,000 times.
  calls: [['30000', '3000']],
  // `do;` is not valid Lua 5.1.
  pm: [['do;', 'do ']],
};

function applicable(name, source) {
  let text = source.replace(/^#.*/, '');
  for (const [from, to] of CHANGED[name] ?? []) text = text.replaceAll(from, to);
  const lines = text.split('\n');
  for (const [first, last] of LEFT_OUT[name]) {
    for (let i = 0; i < lines.length; i++) {
      if (!first.test(lines[i])) continue;
      let end = i;
      while (last !== undefined && end + 1 < lines.length && !last.test(lines[end])) end++;
      lines.fill('', i, end + 1);
    }
  }
  return lines.join('\n');
}

const [folder] = process.argv.slice(2);
if (folder === undefined) {
  console.error('Usage: node test/interop/lua/suite.mjs FOLDER');
  process.exit(2);
}
const { LuaState } = await import('../../../dist/scripting/lua/state.js');
let failed = 0;
for (const name of Object.keys(LEFT_OUT)) {
  const state = new LuaState();
  state.globals.set('print', () => {});
  const source = applicable(name, readFileSync(join(folder, `${name}.lua`), 'latin1'));
  try {
    state.run(state.load(source, `@${name}.lua`));
    console.log(`${name}: ok`);
  } catch (error) {
    failed++;
    console.log(`${name}: ${error.value ?? error}`);
  }
}
console.log(`${Object.keys(LEFT_OUT).length - failed} passed, ${failed} failed`);
process.exitCode = failed > 0 ? 1 : 0;
