/** The import rules of src/ (ARCHITECTURE.md). Type imports and dynamic imports count. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';

/** From the bottom up. Folders of one layer do not import each other. */
const LAYERS = [
  ['base'],
  ['native'],
  ['commands', 'config'],
  ['scripting', 'acl'],
  ['persistence'],
  ['replication'],
  ['shard'],
  ['controller'],
  ['bus'],
  ['node'],
  ['cluster', 'group'],
  ['backup'],
  ['observability', 'client'],
  ['search'],
  ['handlers', 'http', 'transfer'],
  ['server'],
  ['embedded'],
  ['index.ts', 'cli', 'console'],
  ['library'],
];

/** The same for the subfolders of these folders. The files beside them are shared helpers and entry points. */
const INNER_LAYERS: Record<string, string[][]> = {
  cli: [
    ['process'],
    ['shell'],
    ['launch'],
    ['cluster'],
    ['functions', 'group', 'import'],
    ['backup', 'benchmark'],
  ],
  transfer: [['server'], ['save'], ['write'], ['check', 'follow'], ['sources']],
};

const src = join(packageRoot, 'src');

function importsOf(file: string): string[] {
  let text = readFileSync(join(src, file), 'utf8');
  // The one recursive type: a Lua value may be a table, and a table holds values.
  if (file === 'scripting/lua/value.ts')
    text = text.replace("import type { LuaTable } from './table.js';", '');
  return [...text.matchAll(/\b(?:from |import |import\(\s*)'(\.[^']*)\.js'/g)].map(([, path]) => {
    const target = join(dirname(file), `${path}.ts`);
    return files.includes(`${target}x`) ? `${target}x` : target;
  });
}

const files = readdirSync(src, { recursive: true, encoding: 'utf8' }).filter((file) => /\.tsx?$/.test(file));
const imports = new Map(files.map((file) => [file, importsOf(file)]));
const folderOf = (file: string) => file.split('/')[0]!;
const layerOf = (file: string) => LAYERS.findIndex((layer) => layer.includes(folderOf(file)));

test('every folder has a layer', () => {
  expect(files.filter((file) => layerOf(file) < 0)).toEqual([]);
});

test('a folder imports only from lower layers', () => {
  expect(imports.get('server/server.ts')).toContain('native/addon.ts');
  const upward = [...imports].flatMap(([file, targets]) =>
    targets
      .filter((target) => folderOf(target) !== folderOf(file) && layerOf(target) >= layerOf(file))
      .map((target) => `${file} -> ${target}`),
  );
  expect(upward).toEqual([]);
});

test.each(Object.entries(INNER_LAYERS))(
  'a subfolder of %s imports only from lower ones',
  (folder, layers) => {
    const isInside = (file: string) => folderOf(file) === folder && file.split('/').length > 2;
    const subfolderOf = (file: string) => file.split('/')[1]!;
    const levelOf = (file: string) => layers.findIndex((layer) => layer.includes(subfolderOf(file)));
    const inside = files.filter(isInside);
    expect(new Set(inside.map(subfolderOf))).toEqual(new Set(layers.flat()));
    const upward = inside.flatMap((file) =>
      imports
        .get(file)!
        .filter(
          (target) =>
            isInside(target) && subfolderOf(target) !== subfolderOf(file) && levelOf(target) >= levelOf(file),
        )
        .map((target) => `${file} -> ${target}`),
    );
    expect(upward).toEqual([]);
  },
);

function cyclesIn(graph: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = [];
  const visited = new Set<string>();
  const visit = (file: string, path: string[]) => {
    if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file].join(' -> '));
    if (visited.has(file)) return;
    visited.add(file);
    for (const target of graph.get(file) ?? []) visit(target, [...path, file]);
  };
  for (const file of graph.keys()) visit(file, []);
  return cycles;
}

test('no files import each other in a cycle', () => {
  expect(cyclesIn(imports)).toEqual([]);
});

test('the benchmarks have no import cycle either', () => {
  const benchFiles = readdirSync(join(packageRoot, 'bench/lib'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => join('../bench/lib', file));
  const graph = new Map(benchFiles.map((file) => [file, importsOf(file)]));
  expect(graph.get('../bench/lib/main.ts')).toContain('../bench/lib/options.ts');
  expect(cyclesIn(graph)).toEqual([]);
});

test('tests and benchmarks share only test/support', () => {
  const importsBelow = (folder: string) =>
    readdirSync(join(packageRoot, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .flatMap((file) => importsOf(join('..', folder, file)).map((target) => `${file} -> ${target}`));
  expect(importsBelow('bench/lib').filter((line) => /-> \.\.\/test\/(?!support\/)/.test(line))).toEqual([]);
  const ofBench = importsBelow('test').filter((line) => line.includes('-> ../bench/'));
  expect(ofBench).not.toEqual([]);
  expect(ofBench.filter((line) => !line.startsWith('unit/bench/'))).toEqual([]);
});
