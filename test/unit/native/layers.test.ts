import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const core = join(import.meta.dirname, '../../../native/core');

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
  ['datatypes', 'search'],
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

const includers = (header: RegExp) =>
  files.filter((file) => header.test(readFileSync(join(core, file), 'utf8')));

test('only the registry includes a data type from outside its folder', () => {
  for (const type of readdirSync(join(core, 'datatypes')).filter((name) => !name.includes('.'))) {
    const outside = includers(new RegExp(`^#include "datatypes/${type}/`, 'm')).filter(
      (file) => !file.startsWith(`datatypes/${type}/`),
    );
    expect(outside, type).toEqual(['datatypes/registry.cc']);
  }
});

test('handlers cannot bypass KeyWriter with the loader or a cast', () => {
  const suspects = includers(/KeyspaceLoader|const_cast<Entry/);
  expect(suspects).toContain('keyspace/keyspace_loader.h');
  expect(suspects.filter((file) => ['commands', 'datatypes', 'search'].includes(folderOf(file)))).toEqual([]);
});

test('a folder of search includes only those before it', () => {
  const order = ['index', 'query', 'aggregate', 'commands'];
  const rank = (path: string) => order.indexOf(path.split('/')[1] ?? '');
  for (const file of files.filter((name) => folderOf(name) === 'search')) {
    const source = readFileSync(join(core, file), 'utf8');
    for (const [, header = ''] of source.matchAll(/^#include "(search\/.+?)"/gm))
      expect(rank(header), `${file} includes ${header}`).toBeLessThanOrEqual(rank(file));
  }
});
