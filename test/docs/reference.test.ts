/** The generated pages are current. `npm run docs` runs this file with --update, which rewrites them. */

import { expect, test } from 'vitest';
import { commandsPage, compatibilityPage, configurationPage } from '../../scripts/docs/reference.js';

test.each([
  ['commands.md', commandsPage],
  ['compatibility.md', compatibilityPage],
  ['configuration.md', configurationPage],
])('docs/reference/%s is what `npm run docs` writes', async (file, generate) => {
  await expect(generate()).toMatchFileSnapshot(`../../docs/reference/${file}`);
});
