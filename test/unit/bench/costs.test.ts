import { expect, test } from 'vitest';
import { named } from '../../../bench/lib/filter.js';
import { costsPage, sweepPage } from '../../../bench/lib/modes/costs/pages.js';
import type { CostSettings } from '../../../bench/lib/modes/costs/workload.js';

const settings: CostSettings = { programs: [], cores: [0, 1], only: [], rounds: 3, seconds: 1, folder: '' };
const all = ['get', 'getex', 'cluster|info', 'info'].map((name) => ({ name }));
const select = (...only: string[]) => named(all, only).map(({ name }) => name);

test('--only takes names and wildcards', () => {
  expect(select()).toHaveLength(4);
  expect(select('info', 'get*', 'get')).toEqual(['get', 'getex', 'info']);
  expect(select('cluster|*')).toEqual(['cluster|info']);
});

test.each(['set', 'set*', 'g.t', ''])('--only rejects "%s" beside a known name', (name) => {
  expect(() => select('get', name)).toThrow(`no scenario is named ${name} (the names are get, getex,`);
});

test('the costs page gives its origin and marks losses', () => {
  const page = costsPage(settings, 3, [
    { title: 'slower', ours: [4], theirs: [2] },
    { title: 'faster', ours: [4], theirs: [5] },
    { title: 'scattered', ours: [4, 1, 4], theirs: [2, 2, 2] },
  ]).join('\n');
  expect(page).toMatch(/--costs --rounds 3 --seconds 1`, \d{4}-\d\d-\d\d, .* \d+ cores, Node \d+/);
  expect(page).toContain('| slower | 4.00 | 2.00 | ▼ 2.00 |');
  expect(page).toContain('| faster | 4.00 | 5.00 | ▲ 0.80 |');
  expect(page).toContain('| scattered | 4.00 | 2.00 | 2.00 |');
});

test('the sweep page counts all requests and lists the slow or selected ones', () => {
  const row = (title: string, ...times: number[]) => ({
    title,
    costs: times.map((ours) => ({ ours: [ours], theirs: [1] })),
  });
  const rows = [row('fast', 1, 1), row('close', 2, 2), row('slow', 1, 3)];
  const page = sweepPage(settings, 500, rows).join('\n');
  expect(page).toContain('| 1000 | 3 | 2.00 | 0 | 1 | 2 | 1 |');
  expect(page).toContain('| slow | 1.00 / 1.00 | 1.00 | 3.00 / 1.00 | ▼ 3.00 |');
  expect(page).toContain('| close | 2.00 / 1.00 | ▼ 2.00 |');
  expect(page).not.toMatch(/\| fast /);
  expect(sweepPage({ ...settings, only: ['*'] }, 500, rows).join('\n')).toMatch(/--only '\*'.*\| fast /s);
  const brief = { title: 'brief', costs: [0, 1].map(() => ({ ours: [0.2], theirs: [0.1] })) };
  expect(sweepPage(settings, 500, [rows[0], brief])).toContain('No ratio is above 2.');
});
