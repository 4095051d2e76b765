import { afterEach, describe, expect, it, vi } from 'vitest';
import { parseOptions } from '../../../bench/lib/command-line.js';
import { featureCells } from '../../../bench/lib/modes/features/main.js';
import { checkPaths, mptcp } from '../../../bench/lib/modes/features/mptcp.js';
import { lossOutcome } from '../../../bench/lib/modes/group/loss-trial.js';
import { figuresTable } from '../../../bench/lib/modes/scale/figures.js';
import { mainThreadBetween, threadRows } from '../../../bench/lib/modes/threads.js';
import { planCores, plotThreads } from '../../../bench/lib/modes/threads-curve.js';
import type { ModeSettings } from '../../../bench/lib/options.js';
import { replaceMarked } from '../../../bench/lib/report/format.js';
import { EMPTY_SAMPLE } from '../../../bench/lib/report/results.js';
import { secondPeer } from '../../../bench/lib/servers/programs.js';
import { readPage } from '../../docs/pages.js';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

function withoutTools() {
  vi.stubEnv('PATH', '/nonexistent');
  vi.stubEnv('REDIS_PEER', '/nonexistent');
  return vi.spyOn(process.stderr, 'write').mockReturnValue(true);
}

describe('options', () => {
  it('--quick shortens the run, and explicit options override it', () => {
    expect(parseOptions([]).settings).toMatchObject({ rounds: 5, seconds: 1 });
    expect(parseOptions(['--quick', '--rounds', '7']).settings).toMatchObject({ rounds: 7, seconds: 0.5 });
  });

  it('need an even number of nodes, and enough for a failover', () => {
    expect(parseOptions(['--scale']).settings.nodes).toBe(2000);
    expect(parseOptions(['--processes']).settings.nodes).toBe(100);
    expect(() => parseOptions(['--scale', '--nodes', '13'])).toThrow('must be even');
    expect(() => parseOptions(['--scale', '--nodes', '4'])).toThrow('from 6');
  });

  it.each(['--threads --features', '--quick --cluster', '--quick --full'])('refuse %s', (words) => {
    expect(() => parseOptions(words.split(' '))).toThrow('cannot be combined');
  });
});

it('says how to install a missing Redis', () => {
  const stderr = withoutTools();
  expect(secondPeer(undefined)).toBeNull();
  expect(stderr).toHaveBeenCalledWith(expect.stringContaining('micromamba create'));
});

it('compares the medians of large-cluster figures with the best Valkey', () => {
  const rounds = (...values: number[]) => values.map((vote) => ({ vote }));
  const programs = [{ id: 'kvasir' }, { id: 'valkey' }, { id: 'valkey2' }];
  expect(figuresTable(programs, [rounds(1, 2, 9), rounds(10), rounds(8)])).toContain(
    '| vote | 2.00 (1.00 to 9.00) | 10.0 | 8.00 | 0.25 |',
  );
  expect(figuresTable(programs.slice(0, 1), [rounds(1)])).not.toContain('Valkey');
});

describe('the feature table', () => {
  it('divides the median with the feature by the median without', () => {
    const samples = (...rates: number[]) =>
      rates.map((throughput) => ({ ...EMPTY_SAMPLE, throughput, p99Us: 1e6 / throughput }));
    const row = { workload: 'GET', server: 'valkey', on: samples(1, 4000, 9000), off: samples(1000) };
    expect(featureCells('Prefetch', row)).toMatchObject({
      'req/s on ÷ off': '4.00',
      'p99 on ÷ off': '0.25',
      'k req/s on / off': '4.00 / 1.00',
    });
  });

  it('replaces only itself in the manual', () => {
    const page = replaceMarked(readPage('docs/guides/testing.md'), 'test-kit', 'FIRST');
    expect(page).toMatch(/^# .*\nFIRST\n/s);
    expect(replaceMarked(page, 'test-kit', 'SECOND')).toBe(page.replace('FIRST', 'SECOND'));
    expect(() => replaceMarked('# Other', 'features', '')).toThrow('markers');
  });

  it('refuses a Multipath TCP run that the counters contradict', () => {
    const good = { joins: 50, segments: [10, 10] as [number, number], dropped: 1 };
    expect(() => checkPaths(good, true, true)).not.toThrow();
    expect(() => checkPaths({ ...good, joins: 0 }, true, true)).toThrow('both paths');
    expect(() => checkPaths({ ...good, segments: [20, 0] }, true, true)).toThrow('both paths');
    expect(() => checkPaths({ ...good, dropped: 0 }, true, true)).toThrow('dropped no packet');
    expect(() => checkPaths(good, false, true)).toThrow('plain TCP');
  });

  it('has no Multipath TCP figure where the paths cannot be made', async () => {
    withoutTools();
    expect(await mptcp.measure({} as ModeSettings)).toEqual({
      rows: [],
      note: expect.stringContaining('not measured'),
    });
  });
});

it("a writer's waits under packet loss include the first and the unfinished one", () => {
  expect(lossOutcome([-5, 100, 101, 111, 400, 1001], 0, 1000)).toEqual({
    writesPerSecond: 4,
    waitingPercent: 98.9,
    longestMs: 600,
  });
});

describe('the main thread', () => {
  it('is measured between two readings', () => {
    const reading = (n: number) => ({
      info: `total_commands_processed:${n * 1e6}\r\nused_active_time_main_thread:${n * 0.5}\r\nio_threaded_reads_processed:${n * 3}\r\ntotal_reads_processed:${n * 4}\r\n`,
      cpuUs: n * 2e6 + 7,
      waitedUs: n * 1e6,
    });
    expect(mainThreadBetween(reading(1), reading(3))).toEqual({
      activeUs: 0.5,
      mainCpuUs: 2,
      offloaded: 0.75,
      preempted: true,
    });
    expect(() => mainThreadBetween(reading(1), { info: '', cpuUs: 0, waitedUs: 0 })).toThrow('INFO has no');
  });

  it('is compared with itself without threads, and with Valkey in the same setting', () => {
    const side = (id: string, threaded: boolean, activeUs: number) => ({
      id,
      threads: threaded ? 2 : 1,
      samples: [{ ...EMPTY_SAMPLE, activeUs, mainCpuUs: 9, offloaded: 1, preempted: threaded }],
    });
    const rows = threadRows('GET', [
      side('kvasir', false, 2),
      side('valkey', false, 4),
      side('kvasir', true, 0.5),
      side('valkey', true, 0.4),
    ]);
    expect(rows[0]).toMatchObject({ '÷ Valkey': '▲ 0.50', 'busy µs/req': '2.00' });
    expect(rows[2]).toMatchObject({
      'busy µs/req': '0.500 ~',
      '÷ no threads': '0.25',
      '÷ Valkey': '▼ 1.25',
      'estimated ceiling, M req/s': '2.00',
    });
  });
});

describe('the curve of I/O threads', () => {
  it('shares a core with the load only on a host with two', () => {
    expect(planCores(1, [])).toEqual({ counts: [1, 2], ioCores: [1], loadCores: [1] });
    expect(planCores(1, [2])).toEqual({ counts: [1, 2], ioCores: [2], loadCores: [1] });
    expect(planCores(1, [2, 3, 4, 5, 6, 7, 8, 9])).toEqual({
      counts: [1, 2, 3, 4, 5],
      ioCores: [2, 3, 4, 5],
      loadCores: [1, 6, 7, 8, 9],
    });
  });

  it('is drawn in proportion', () => {
    const svg = plotThreads('', ['Kvasir'], [1, 2, 4], [{ title: 'GET', values: [[1, 2, 4]] }]);
    expect(svg).toContain('points="70,156 245,116 420,36"');
  });
});
