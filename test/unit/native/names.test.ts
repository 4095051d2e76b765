// CMake compiles many files as one unit. There, two local functions of one name become overloads, and a call can silently reach the wrong one.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readUnits } from '../../../scripts/native.mjs';

const read = (path) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');

function localFunctions(source) {
  const names = new Set();
  for (const [, body] of source.matchAll(/^namespace \{$(.*?)^\} {2}\/\/ namespace$/gms)) {
    for (const [, name] of body.matchAll(/^[\w[][^(=\n]*[ *&](\w+)\(/gm)) names.add(name);
  }
  return names;
}

test('functions in anonymous namespaces have names that are unique within their unit', () => {
  const files = [...readUnits().units].flatMap(([unit, sources]) => sources.map((file) => [unit, file]));
  const owners = new Map();
  for (const [unit, file] of files) {
    for (const name of localFunctions(read(file))) {
      owners.set(`${unit} ${name}`, [...(owners.get(`${unit} ${name}`) ?? []), file]);
    }
  }
  expect(owners.size).toBeGreaterThan(500);
  expect([...owners].filter(([, where]) => where.length > 1).map((entry) => entry.join(': '))).toEqual([]);
});
