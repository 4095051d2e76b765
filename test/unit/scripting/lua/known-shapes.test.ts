import { expect, test, vi } from 'vitest';
import { KnownShapes } from '../../../../src/scripting/lua/known-shapes.js';
import { Lexer } from '../../../../src/scripting/lua/lexer.js';
import { scanShape } from '../../../../src/scripting/lua/source-shape.js';

const LITERALS =
  String.raw`1 23 0 007 1.5 1e5 0x10 999999999999999 9007199254740993 '' 'a' "b" '"' "'" '--' ']]' '4' 'c\n'
  '\'' "\"5" [[6]] [['x']] 'open`.split(/\s+/);

test.each([
  'return A, B',
  'return - A - B',
  'return A..B, A .. B',
  'return 1e-A, .B, xA, Bx',
  'return AB',
  'f(A, B, 3)',
  'f(A, B, 3, 4)',
  'return A -- B',
  "return A -- it's\n, B -- it's",
  'return --[[ A ]] B',
  'return [[ A ]], B',
  "return 'A', B",
  "return 'x\\A', B",
  'return A,\r\n0.5, "\\65", B',
])('finds the same shape and literals as the lexer: %j', (pattern) => {
  const shapes = new KnownShapes();
  for (const a of LITERALS) {
    for (const b of LITERALS) {
      const source = pattern.replaceAll('A', a).replaceAll('B', b);
      const expected = scanShape(source);
      for (let i = 0; i < 3; i++) expect(shapes.scan(source), source).toEqual(expected);
    }
  }
});

test('needs no lexer for new literals in a repeated outline', () => {
  const shapes = new KnownShapes();
  const scan = (i: number) => shapes.scan(`return f('key:${i}', 0.5, ${i})`);
  scan(1);
  scan(2);
  const next = vi.spyOn(Lexer.prototype, 'next');
  expect(scan(30)?.literals).toEqual(['key:30', 0.5, 30]);
  expect(next).not.toHaveBeenCalled();
  next.mockRestore();
});
