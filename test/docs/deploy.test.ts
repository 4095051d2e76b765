/** The files in deploy/. */
import { expect, test } from 'vitest';
import { Config } from '../../src/config/config.js';
import { loadConfig, parseArguments } from '../../src/config/file.js';
import { readPage } from './pages.js';

const examples = [...readPage('deploy/kvasir.conf').matchAll(/^#([a-z].*)/gm)].map(([, line]) => line!);

test.each(examples)('the example "%s" loads', (line) => {
  const sources = { arguments: parseArguments(['-']), readStdin: () => line };
  expect(() =>
    loadConfig(new Config(), sources, { renameCommand: () => null, user: () => null }),
  ).not.toThrow();
});
