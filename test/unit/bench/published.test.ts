import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseOptions } from '../../../bench/lib/command-line.js';
import { imageNodeMajor } from '../../../bench/lib/published/image-node.js';
import { inputsOfRuns } from '../../../bench/lib/published/inputs.js';
import { maxLoadBefore, measureRemaining, PUBLISHED_RUNS } from '../../../bench/lib/published/runs.js';
import { allScenarios, selectScenarios } from '../../../bench/lib/scenarios/catalog.js';
import { headlineOf } from '../../../bench/lib/scenarios/types.js';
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

test('each standard scenario is published once, and a headline with five rounds of five seconds', () => {
  const all = allScenarios({ keys: 1000, valueSize: 64, savedKeys: 1000, loadSeconds: 1 });
  const measured = PUBLISHED_RUNS.map((run) => parseOptions(run.split(' ')))
    .filter(({ mode }) => mode === undefined)
    .flatMap(({ flags, settings }) =>
      selectScenarios(all, flags).map(({ name }) => [name, settings.rounds, settings.seconds]),
    );
  expect(measured).toEqual(
    all.filter((s) => s.standard).map((s) => (headlineOf(s) ? [s.name, 5, 5] : [s.name, 3, 1])),
  );
});

test('the runs whose page reports the load average wait for it to fall', () => {
  const standard = PUBLISHED_RUNS.filter((run) => parseOptions(run.split(' ')).mode === undefined);
  expect(standard).toHaveLength(2);
  expect(PUBLISHED_RUNS.filter((run) => maxLoadBefore(run) < 0.5)).toEqual(standard);
});

test.each(['--quick', '--only=get-1m', '--costs'])('--except is refused beside %s', (option) => {
  expect(() => parseOptions(['--except', 'lists', option])).toThrow('cannot be combined');
});

test('each run gets the modules or values that it needs, and a missing one is refused at the start', () => {
  const path = newFolder();
  const modules = ['--json-module', path, '--bloom-module', path, '--time-series-module', path];
  const inputsOf = inputsOfRuns([...modules, '--values', path, '--values', tmpdir()]);
  const runs = PUBLISHED_RUNS.map((run) => parseOptions([...run.split(' '), ...inputsOf(run)]));
  const flagsOf = (name) => runs.find(({ mode }) => mode === name).flags;
  expect(flagsOf('compression').values).toEqual([path, tmpdir()]);
  expect(flagsOf('json')['json-module']).toBe(path);
  expect(flagsOf('types')).toMatchObject({ 'bloom-module': path, 'time-series-module': path });
  expect(() => inputsOfRuns(modules)).toThrow('with --values PATH');
  expect(() => inputsOfRuns([...modules, '--values', join(path, 'absent')])).toThrow('does not exist');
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
