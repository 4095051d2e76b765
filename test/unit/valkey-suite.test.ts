import { expect, test } from 'vitest';
import { parseResults } from '../../scripts/valkey/results.js';
import { selectUnits } from '../../scripts/valkey/units.js';

const END = '\n                   The End\n';

test('counts cases, and a failure once although the summary repeats it', () => {
  const failure = '[err]: b in tests/unit/x.tcl\nExpected 1';
  const output = `[ok]: a (1 ms)\n${failure}\n[skip]: c\n[ignore]: d\n[1/1 done]: unit/x${END}${failure}\n`;
  expect(parseResults(output, 1)).toEqual({ passed: 1, failures: [failure], excluded: ['c', 'd'] });
});

test.each([
  ['finishes', END, 0, 0],
  ['is killed', '', null, 1],
  ['stops without a summary', '', 0, 1],
  ['exits with an error', END, 1, 1],
])('a harness without a failed case that %s', (_, end, code, failures) => {
  expect(parseResults(`[ok]: a (1 ms)\n${end}`, code).failures).toHaveLength(failures);
});

test('a folder selects each of its units once, and an unknown name is refused', () => {
  const select = (...names) => selectUnits('', names, { quick: true }).map(({ name }) => name);
  expect(select('unit/acl')).toEqual(['unit/acl']);
  expect(select('unit/type')).toContain('unit/type/set');
  expect(select('unit/type', 'unit/type/set')).toEqual(select('unit/type'));
  expect(() => select('unit/typ')).toThrow('No unit or folder "unit/typ"');
});
