/** The generated pages are current. `npm run docs` runs this file with --update, which rewrites them. */

import { expect, test } from 'vitest';
import { PARAMETER_TEXTS, WITHOUT_EFFECT } from '../../scripts/docs/parameter-texts.js';
import { commandsPage, configurationPage } from '../../scripts/docs/reference.js';
import { parameters } from '../../src/config/parameters.js';

test('scripts/docs/parameter-texts.ts describes every parameter once', () => {
  const described = [...Object.values(PARAMETER_TEXTS).flatMap(Object.keys), ...WITHOUT_EFFECT];
  expect(described.sort()).toEqual(parameters.map(({ name }) => name).sort());
});

test.each([
  ['commands.md', commandsPage],
  ['configuration.md', configurationPage],
])('docs/%s is what `npm run docs` writes', async (file, generate) => {
  await expect(generate()).toMatchFileSnapshot(`../../docs/${file}`);
});
