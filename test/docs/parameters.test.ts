/** The manual names no parameter that does not exist. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { codeBlocks, PAGES, readPage, withoutCodeBlocks } from './pages.js';

const NAME = '[a-z][a-z0-9]*(?:-[a-z0-9]+)+';

/** Node's flags, names of Redis and Valkey, packages and their features, and names that are composed at run time. */
const FOREIGN = [
  ...['allow-fs-read', 'allow-net', 'allow-worker', 'disable-proto', 'disallow-code-generation-from-strings'],
  ...['inband-repl', 'repl-rdb-channel', 'stream-idmp-duration', 'stream-idmp-maxsize'],
  ...['cluster-async', 'postgresql-doc', 'tokio-comp', 'without-gossip', 'zstd-napi'],
  ...['a-b', 'kvasir-http-run', 'shop-kvasir'],
];

/** Parameters, but also options, subcommands, sections of the checks and packages: whatever the code spells like them. */
function namesInCode(): Set<string> {
  const files = ['src', 'native/core', 'scripts', 'bench/lib', 'deploy', '.ci', 'test/torture'].flatMap(
    (folder) =>
      readdirSync(join(packageRoot, folder), { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile() && !entry.name.endsWith('.md'))
        .map((entry) => join(entry.parentPath, entry.name)),
  );
  const code = [...files, join(packageRoot, 'package.json')]
    .map((file) => readFileSync(file, 'utf8').replace(/^\s*\/\*[\s\S]*?\*\/|\s\/\/ .*/gm, ''))
    .join('\n');
  return new Set(code.match(new RegExp(NAME, 'g')));
}

function namesIn(page: string): string[] {
  const text = readPage(page);
  const inline = withoutCodeBlocks(text).matchAll(new RegExp(`\`(?:--)?(${NAME})[ \`]`, 'g'));
  const set = text.matchAll(new RegExp(`CONFIG [GS]ET (${NAME})[\\s\`]`, 'gi'));
  const commands = codeBlocks(text, 'sh').join('\n').replaceAll('\\\n', ' ');
  const options = (commands.match(/kvasir[- ]server .*/g) ?? [])
    .join(' ')
    .matchAll(new RegExp(`--(${NAME})`, 'g'));
  return [...inline, ...set, ...options].map(([, name]) => name!);
}

test('every name that looks like a parameter exists', () => {
  const known = namesInCode();
  const named = PAGES.filter((page) => !page.startsWith('bench/')).flatMap((page) =>
    namesIn(page).map((name) => ({ page, name })),
  );
  expect(named).toContainEqual({ page: 'docs/reference/memory.md', name: 'maxmemory-clients' });
  const unknown = named.filter(({ name }) => !known.has(name));
  expect(unknown.filter(({ name }) => !FOREIGN.includes(name))).toEqual([]);
  expect(FOREIGN.filter((name) => !unknown.some((one) => one.name === name))).toEqual([]);
});
