import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const core = join(import.meta.dirname, '../../native/core');

/** From the bottom up. Folders of one layer do not include each other. */
const LAYERS = [
  ['base'],
  ['dict', 'resp', 'simd'],
  ['types'],
  ['keyspace'],
  ['replog'],
  ['persist'],
  ['state'],
  ['commands'],
  ['datatypes'],
  ['engine'],
  ['net'],
];

const folderOf = (path: string) => path.replace(/\/.*/, '');
const layerOf = (path: string) => LAYERS.findIndex((folders) => folders.includes(folderOf(path)));
const files = readdirSync(core, { recursive: true, encoding: 'utf8' }).filter((file) =>
  /\.(h|cc)$/.test(file),
);

test('every folder of native/core has a layer', () => {
  expect(new Set(files.map(folderOf))).toEqual(new Set(LAYERS.flat()));
});

test('a file includes only its own folder and lower layers', () => {
  const violations: string[] = [];
  for (const file of files) {
    for (const [, header = ''] of readFileSync(join(core, file), 'utf8').matchAll(/^#include "(.+?)"/gm)) {
      const isLower = layerOf(header) >= 0 && layerOf(header) < layerOf(file);
      if (!isLower && folderOf(header) !== folderOf(file)) violations.push(`${file} includes ${header}`);
    }
  }
  expect(violations).toEqual([]);
});
