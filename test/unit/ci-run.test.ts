/** .ci/run in a small clone whose sections only record that they ran. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';

function clone(section = 'echo "3 passed, 0 failed"') {
  const home = mkdtempSync(join(tmpdir(), 'kvasir-ci-test-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const root = join(home, 'clone');
  const write = (file, text) => {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), text);
  };
  cpSync(join(packageRoot, '.ci'), join(root, '.ci'), { recursive: true });
  write('.ci/section', `echo "$1" >>"$HOME/ran"; ${section}`);
  write('native/a.cc', '1');
  execFileSync('git', ['init', '-q', root]);
  const run = (sections, env = {}) => {
    writeFileSync(join(home, 'ran'), '');
    const { stdout } = spawnSync('bash', [join(root, '.ci/run'), ...sections], {
      env: { PATH: process.env.PATH, HOME: home, TMPDIR: home, ...env },
      encoding: 'utf8',
    });
    return { stdout, ran: readFileSync(join(home, 'ran'), 'utf8').split('\n').filter(Boolean) };
  };
  return { run, write };
}

test('a section runs again only after its inputs have changed, but the tests always run', () => {
  const { run, write } = clone();
  const all = ['format', 'suite', 'tests'];
  expect(run(all).ran).toEqual(all);
  const second = run(all);
  expect(second.ran).toEqual(['tests']);
  expect(second.stdout).toMatch(
    /format: not run again.*: 6 checks that passed earlier.*\n3 passed, 0 failed\n$/s,
  );
  write('src/new.ts', '');
  expect(run(all).ran).toEqual(['suite', 'tests']);
  write('native/a.cc', '2');
  expect(run(['format']).ran).toEqual(['format']);
  expect(run(['format'], { CI_AGAIN: '1' }).ran).toEqual(['format']);
});

test.each([
  ['fails', 'echo "2 passed, 1 failed"', {}],
  ['skips a test', 'echo "skipped: one"', { CI_ALLOW_SKIPS: '1' }],
  ['lacks its peer', 'echo "unavailable: no source"', {}],
  ['is narrowed', 'true', { CI_ONLY: 'dict' }],
])('a run that %s is not remembered as a pass', (_, section, env) => {
  const { run } = clone(section);
  run(['format'], env);
  expect(run(['format']).ran).toEqual(['format']);
});

test.each([{ CI_AGAIN: '1' }, { CI_ONLY: 'dict' }])('a failure with %o ends an earlier pass', (env) => {
  const { run } = clone('[ -z "$FAULT" ]');
  run(['format']);
  expect(run(['format'], { ...env, FAULT: '1' }).stdout).toMatch(/\n0 passed, 1 failed\n$/);
  expect(run(['format']).ran).toEqual(['format']);
});

test('sections with random seeds always run', () => {
  const { run } = clone();
  const all = ['torture', 'torture-tier', 'checked', 'integration', 'fuzzers'];
  run(all);
  expect(run(all).ran).toEqual(all);
});

test('an unavailable section is skipped with its reason', () => {
  const { stdout } = clone('echo "unavailable: no source"').run(['suite']);
  expect(stdout).toMatch(/unavailable: no source.*\n0 passed, 0 failed, 1 skipped\n$/s);
});
