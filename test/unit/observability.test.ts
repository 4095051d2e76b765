import { describe, expect, test } from 'vitest';
import type { InfoField } from '../../src/base/info-field.js';
import { Config, findParameter } from '../../src/config/config.js';
import type { LatencyRow } from '../../src/native/latency.js';
import type { MemoryStats } from '../../src/native/memory.js';
import { drawDrips } from '../../src/observability/art.js';
import {
  cached,
  fieldFormatter,
  formatFields,
  humanBytes,
  remembered,
} from '../../src/observability/format.js';
import { latencyGraph, latencyReport } from '../../src/observability/latency.js';
import { memoryReport } from '../../src/observability/memory.js';
import { sparkline } from '../../src/observability/sparkline.js';

test('a cached template follows each of its values', () => {
  const text = (a: number, b: string) => cached`${a}${a}:${b}.`;
  expect([text(1, 'x'), text(1, 'x'), text(1, 'y'), text(2, 'y')]).toEqual([
    '11:x.',
    '11:x.',
    '11:y.',
    '22:y.',
  ]);
});

test('a remembered text follows each of its arguments', () => {
  const text = remembered((a: number, b: string) => `${a}${b}`);
  expect([text(1, 'x'), text(1, 'x'), text(1, 'y'), text(2, 'y')]).toEqual(['1x', '1x', '1y', '2y']);
});

test('a field formatter follows the names, values and number of the fields', () => {
  const format = fieldFormatter();
  const a: InfoField = ['a', 1];
  const calls: InfoField[][] = [[a], [a], [a, ['b', 'x\n']], [a, ['c', 'x\n']], [a, ['c', 2]], [a], []];
  expect(calls.map(format)).toEqual(calls.map(formatFields));
});

test('human-readable sizes', () => {
  expect(humanBytes(0)).toBe('0B');
  expect(humanBytes(1023)).toBe('1023B');
  expect(humanBytes(1536)).toBe('1.50K');
  expect(humanBytes(2 ** 30)).toBe('1.00G');
  expect(humanBytes(3.5 * 2 ** 50)).toBe('3.50P');
});

describe('sparkline', () => {
  test('heights and labels', () => {
    const samples = [0, 1, 2, 3, 4, 5, 6].map((value) => ({ value, label: value === 6 ? '12s' : '3s' }));
    expect(sparkline(samples, 80, 2)).toBe('   _o##\n_o#||||\n       \n3333331\nssssss2\n      s\n');
  });

  test('a flat line, and more samples than columns', () => {
    const samples = [5, 5, 5].map((value) => ({ value, label: '1s' }));
    expect(sparkline(samples, 2, 1)).toBe('__\n  \n11\nss\n\n_\n \n1\ns\n');
  });
});

const ROW: LatencyRow = [
  'command',
  500,
  900,
  3,
  [
    [1000, 300],
    [1100, 100],
    [1190, 500],
  ],
];

test('LATENCY GRAPH', () => {
  const [head, line, ...rest] = latencyGraph(ROW, 1200).split('\n');
  expect(head).toBe('command - high 500 ms, low 100 ms (all time high 500 ms)');
  expect(line).toBe('-'.repeat(80));
  expect(rest.slice(-4)).toEqual(['311', 'mm0', '  s', '']);
});

describe('LATENCY DOCTOR', () => {
  function config(...settings: [string, string][]): Config {
    const made = new Config();
    for (const [name, value] of settings) expect(made.load(findParameter(name)!, [value], false)).toBeNull();
    return made;
  }

  test('the statistics of an event', () => {
    expect(latencyReport([ROW], config(), 1200)).toContain(
      '- command: 3 on record, mean 300 ms, worst 500 ms, latest 10s ago.\n',
    );
  });

  test('advice depends on the configuration', () => {
    const tuning = "'CONFIG SET commandlog-execution-slower-than 5000'";
    const threshold: [string, string] = ['latency-monitor-threshold', '5'];
    expect(latencyReport([ROW], config(threshold), 1200)).toContain(tuning);
    const off = config(threshold, ['slowlog-log-slower-than', '-1']);
    expect(latencyReport([ROW], off, 1200)).toContain(tuning);
    const fine = latencyReport([ROW], config(threshold, ['slowlog-log-slower-than', '5000']), 1200);
    expect(fine).not.toContain(tuning);
    expect(fine).toContain('COMMANDLOG GET');
  });

  test('an event without advice', () => {
    expect(latencyReport([['something', 1, 1, 1, [[1, 1]]]], config(), 2)).not.toContain('Advice');
  });
});

test('MEMORY DOCTOR', () => {
  const noExcess = { ratio: 1, bytes: 0 };
  const stats = {
    used: 100e6,
    peak: 110e6,
    rss: 160e6,
    clientsNormal: 0,
    clientsReplica: 0,
    allocatorFragmentation: noExcess,
    allocatorRss: noExcess,
    rssOverhead: noExcess,
  } as MemoryStats;
  const excess = { ratio: 2, bytes: 100 * 2 ** 20 };
  expect(memoryReport(stats)).toContain('No significant overhead');
  expect(memoryReport({ ...stats, rssOverhead: excess })).toContain('No significant overhead');
  expect(memoryReport({ ...stats, allocatorFragmentation: excess })).toContain('- 100.00M is free space');
  expect(memoryReport({ ...stats, allocatorRss: excess })).toContain('MEMORY PURGE');
  expect(memoryReport({ ...stats, clientsNormal: 50e6 })).toContain('client buffers');
});

test('the LOLWUT picture has the requested size and depends only on the random source', () => {
  const chance = (seed: number) => () => {
    seed = (seed * 48271) % 0x7fffffff;
    return seed / 0x7fffffff;
  };
  const picture = drawDrips(30, 7, chance(1));
  expect(picture.split('\n').map((line) => line.length)).toEqual([30, 30, 30, 30, 30, 30, 30, 0]);
  expect(drawDrips(30, 7, chance(1))).toBe(picture);
  expect(drawDrips(30, 7, chance(2))).not.toBe(picture);
});
