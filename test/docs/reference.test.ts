/** The generated pages are current. `npm run docs` runs this file with --update, which rewrites them. */

import { expect, test } from 'vitest';
import { lossesPage } from '../../scripts/docs/losses.js';
import { PARAMETER_TEXTS } from '../../scripts/docs/parameter-texts.js';
import { commandsPage, compatibilityPage, configurationPage } from '../../scripts/docs/reference.js';
import { NOT_APPLICABLE_PARAMETERS } from '../../src/config/not-applicable.js';
import { parameters } from '../../src/config/parameters.js';

test('scripts/docs/parameter-texts.ts describes every parameter once', () => {
  const described = [
    ...Object.values(PARAMETER_TEXTS).flatMap(Object.keys),
    ...NOT_APPLICABLE_PARAMETERS.flatMap(({ names }) => names),
  ];
  expect(described.sort()).toEqual(parameters.map(({ name }) => name).sort());
});

test.each([
  ['commands.md', commandsPage],
  ['compatibility.md', compatibilityPage],
  ['configuration.md', configurationPage],
  ['losses.md', lossesPage],
])('docs/reference/%s is what `npm run docs` writes', async (file, generate) => {
  await expect(generate()).toMatchFileSnapshot(`../../docs/reference/${file}`);
});
