/** The files, headings and npm scripts that the manual refers to exist. External links are not fetched. */

import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { PAGES, readPage, withoutCodeBlocks } from './pages.js';

function linksOf(page: string) {
  const prose = withoutCodeBlocks(readPage(page)).replace(/`[^`\n]*`/g, '');
  return [...prose.matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)/g)].map(([, path, anchor]) => ({
    file: path ? join(dirname(page), path) : page,
    anchor,
  }));
}

/** Anchors as GitHub derives them from headings. */
function anchorsOf(page: string) {
  return [...withoutCodeBlocks(readPage(page)).matchAll(/^#+ (.*)/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}

test.each(PAGES)('%s has no broken link', (page) => {
  const broken = linksOf(page).filter(
    ({ file, anchor }) =>
      !existsSync(join(packageRoot, file)) || (anchor !== undefined && !anchorsOf(file).includes(anchor)),
  );
  expect(broken).toEqual([]);
});

test('no page of the package links to a file that the package lacks', () => {
  // Pack a copy whose package.json has no scripts, because npm runs `prepare` even with --ignore-scripts.
  const copy = temporaryDirectory();
  const linked = PAGES.flatMap((page) => [page, ...linksOf(page).map(({ file }) => file)]);
  for (const file of new Set(linked)) cpSync(join(packageRoot, file), join(copy, file), { recursive: true });
  const manifest = { ...JSON.parse(readPage('package.json')), scripts: {} };
  writeFileSync(join(copy, 'package.json'), JSON.stringify(manifest));
  const [{ files }] = JSON.parse(
    execFileSync('npm', ['pack', '--dry-run', '--json'], { cwd: copy, encoding: 'utf8' }),
  );
  const packed: string[] = files.map(({ path }) => path);
  const lacking = PAGES.filter((page) => packed.includes(page)).flatMap((page) =>
    linksOf(page)
      .filter(({ file }) => !packed.some((path) => path === file || path.startsWith(join(file, '/'))))
      .map(({ file }) => `${page}: ${file}`),
  );
  expect(packed).toContain('docs/reference/benchmarks.md');
  expect(lacking).toEqual([]);
});

test('every page can be reached from the README', () => {
  const reached = new Set(['README.md']);
  for (const page of reached)
    for (const { file } of linksOf(page)) if (PAGES.includes(file)) reached.add(file);
  expect(PAGES.filter((page) => !reached.has(page))).toEqual([]);
});

test('every source file that the design pages name exists', () => {
  const files = ['src', 'native', 'test', 'scripts', 'bench'].flatMap((folder) =>
    readdirSync(join(packageRoot, folder), { recursive: true }).map((name) => `/${folder}/${name}`),
  );
  const missing = PAGES.filter((page) => /ARCHITECTURE|internals/.test(page)).flatMap((page) =>
    (readPage(page).match(/(?<=`)[\w./-]+\.(?:ts|h|cc)(?=`)/g) ?? [])
      .filter((name) => !files.some((file) => file.endsWith(`/${name}`)))
      .map((name) => `${page}: ${name}`),
  );
  expect(missing).toEqual([]);
});

test('every npm script that a page names exists', () => {
  const { scripts } = JSON.parse(readPage('package.json'));
  const named = PAGES.flatMap((page) => readPage(page).match(/(?<=npm run )[\w:-]+/g) ?? []);
  expect(named.filter((name) => !(name in scripts))).toEqual([]);
});
