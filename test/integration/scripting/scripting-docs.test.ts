/** Runs the console examples of docs/reference/scripting.md. The TypeScript example is in js-example.test.ts. */
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { splitWords } from '../../../src/config/quoting.js';
import { startKvasir } from '../../support/kvasir.js';

test('the examples print what the page shows', async () => {
  const page = readFileSync(new URL('../../../docs/reference/scripting.md', import.meta.url), 'utf8');
  const libraries = page.matchAll(/^(#!(\w+) name=(\w+)\n.*?)^```/gms);
  const files = new Map([...libraries].map(([, source, engine, name]) => [`${name}.${engine}`, source!]));
  const examples = [...page.matchAll(/^\$ kvasir cli (?:-x )?(.*?)(?: < (\S+))?\n(.*)/gm)];
  expect(examples.length).toBeGreaterThan(5);
  const server = await startKvasir();
  onTestFinished(() => server.kill());
  const client = await server.connect();
  for (const [, command, file, output] of examples) {
    const argv = [...splitWords(command!)!, ...(file === undefined ? [] : [files.get(file)!])];
    expect(`${await client.send(...argv)}`, command).toBe(output);
  }
});
