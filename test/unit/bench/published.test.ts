import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseOptions } from '../../../bench/lib/command-line.js';
import { imageNodeMajor } from '../../../bench/lib/published/image-node.js';
import {
  maxLoadBefore,
  measureRemaining,
  PUBLISHED_RUNS,
  PUBLISHED_SCRIPTS,
} from '../../../bench/lib/published/runs.js';
import { findOutdatedResults } from '../../../scripts/release/results.js';

function newFolder() {
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-published-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

test('each published run has valid options and repeats no mode', () => {
  const modes = PUBLISHED_RUNS.flatMap((run) => parseOptions(run.split(' ')).mode ?? []);
  expect(new Set(modes).size).toBe(modes.length);
});

test('the published set measures every page and section that the README cites', () => {
  const readme = readFileSync(new URL('../../../README.md', import.meta.url), 'utf8');
  const runs = PUBLISHED_RUNS.map((run) => parseOptions(run.split(' ')));
  const pages = [...runs.map(({ mode }) => mode), ...PUBLISHED_SCRIPTS.map((script) => script.split(':')[1])];
  const sections = runs.flatMap(({ flags }) => flags.section?.split(',') ?? []);
  const cited = [...readme.matchAll(/bench\/results\/([\w-]+)\.md(?:#([\w-]+))?/g)];
  const missing = cited.filter(([, page, anchor]) =>
    page === 'latest' ? !sections.some((prefix) => anchor?.startsWith(prefix)) : !pages.includes(page),
  );
  expect(cited.length).toBeGreaterThan(10);
  expect(missing.map(([link]) => link)).toEqual([]);
});

test('the runs whose page reports the load average wait for it to fall', () => {
  const standard = PUBLISHED_RUNS.filter((run) => parseOptions(run.split(' ')).mode === undefined);
  expect(standard).toHaveLength(2);
  expect(PUBLISHED_RUNS.filter((run) => maxLoadBefore(run) < 1)).toEqual(standard);
});

test.each(['--quick', '--only=get-1m', '--costs'])('--except is refused beside %s', (option) => {
  expect(() => parseOptions(['--except', 'lists', option])).toThrow('cannot be combined');
});

test('the version of Node comes from the Dockerfile', () => {
  expect(imageNodeMajor(readFileSync(new URL('../../../Dockerfile', import.meta.url), 'utf8'))).toMatch(
    /^\d\d$/,
  );
  expect(() => imageNodeMajor('FROM debian')).toThrow('NODE_IMAGE');
});

test('a second attempt repeats only the runs that failed', async () => {
  const journal = join(newFolder(), 'journal');
  const seen = [];
  const attempt = (failing) =>
    measureRemaining(['a', 'b', 'c'], journal, async (run) => {
      seen.push(run);
      return run !== failing;
    });
  expect(await attempt('b')).toEqual(['b']);
  expect(await attempt('none')).toEqual([]);
  expect(seen).toEqual(['a', 'b', 'c', 'b']);
});

test("the README's results from before the work on the previous release, or without a commit, are outdated", () => {
  const root = newFolder();
  const git = (...args) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], {
      cwd: root,
      encoding: 'utf8',
    });
  git('init', '-q');
  const [old, previous, , current] = ['0.1.0', '0.2.0', '0.3.0', '0.4.0'].map((version) => {
    writeFileSync(join(root, 'package.json'), JSON.stringify({ version }, null, 2));
    git('add', '.');
    git('commit', '-qm', version);
    return git('rev-parse', 'HEAD').slice(0, 8);
  });
  mkdirSync(join(root, 'bench/results'), { recursive: true });
  const links = ['fresh.md', 'mixed.md', 'unnamed.md', 'mixed.md#new-rows', 'mixed.md#old-rows'];
  writeFileSync(join(root, 'README.md'), links.map((link) => `[1](bench/results/${link})`).join(' '));
  for (const [page, text] of Object.entries({
    fresh: `Kvasir ${previous}, Kvasir server v=9.1.2 sha=${current}:0, Redis server v=8.8.0 sha=46690297:0`,
    mixed: `# All\n## New, rows\nKvasir ${current}\n## Old rows\nKvasir server v=9.1.2 sha=${old}:0`,
    scale: `Kvasir ${old}`,
    unnamed: 'Valkey 9.1.2',
  }))
    writeFileSync(join(root, `bench/results/${page}.md`), text);
  expect(findOutdatedResults(root)).toEqual([
    'bench/results/mixed.md',
    'bench/results/unnamed.md',
    'bench/results/mixed.md#old-rows',
  ]);
});
