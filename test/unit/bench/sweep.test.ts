import { expect, test } from 'vitest';
import { NOT_SWEPT, SWEEP_REQUESTS } from '../../../bench/lib/modes/costs/sweep-requests.js';
import { globMatch } from '../../../src/base/glob.js';
import { CommandTable } from '../../../src/commands/registry.js';

test('the sweep measures each command or gives a reason not to', () => {
  const patterns = NOT_SWEPT.flatMap(([, names]) => names.split(' '));
  const expected = new CommandTable().all
    .filter(
      ({ spec, fullName }) =>
        spec.handler !== undefined && !patterns.some((pattern) => globMatch(pattern, fullName)),
    )
    .map(({ fullName }) => fullName);
  expect(new Set(SWEEP_REQUESTS.map(({ name }) => name))).toEqual(new Set(expected));
});
