import { expect, test } from 'vitest';
import { isSecret } from '../../../src/cli/process/title.js';
import { isSensitive } from '../../../src/config/config.js';
import { parameters } from '../../../src/config/parameters.js';

const names = parameters.flatMap(({ name, alias }) => (alias ? [name, alias] : [name]));

test('the parameters that hide a command line are the sensitive ones', () => {
  const sensitive = names.filter(isSensitive);
  expect(sensitive).toContain('requirepass');
  expect(names.filter(isSecret)).toEqual(sensitive);
  for (const name of sensitive)
    for (const argument of [`--${name}`, `--${name} x`, `--${name}=x`, name.toUpperCase()])
      expect(isSecret(argument), argument).toBe(true);
});
