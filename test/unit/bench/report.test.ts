import { describe, expect, it } from 'vitest';
import { fillSeconds, numbered } from '../../../bench/lib/load/dataset.js';
import { benchmarkCommand, parseBenchmarkOutput } from '../../../bench/lib/load/valkey-benchmark.js';
import { svgChart } from '../../../bench/lib/report/chart.js';
import { comparisonTable } from '../../../bench/lib/report/comparison.js';
import { alignedTable, significant } from '../../../bench/lib/report/format.js';
import { markdownReport, textReport } from '../../../bench/lib/report/page.js';
import { type BenchResults, EMPTY_SAMPLE, type Sample } from '../../../bench/lib/report/results.js';
import { compare, median, medianSample } from '../../../bench/lib/report/stats.js';
import { allScenarios, selectScenarios } from '../../../bench/lib/scenarios/catalog.js';
import { deadlines, lateness } from '../../../bench/lib/scenarios/expiry.js';
import { CHART_ROWS, headlineName } from '../../../bench/lib/scenarios/headlines.js';
import { expectedSeconds } from '../../../bench/lib/scenarios/measure.js';
import { commandStats, infoField } from '../../../bench/lib/servers/resp.js';

const sample = (cpuUs: number, throughput = 1e6 / cpuUs, waited = 0): Sample => ({
  ...EMPTY_SAMPLE,
  cpuUs,
  throughput,
  p50Us: 100,
  p99Us: 200,
  p999Us: 300,
  maxUs: 400,
  waited,
  busy: 0.9,
  residentMb: 70,
});

const about = {
  name: 'get-c50-p1',
  section: 'Without pipelining',
  title: 'GET, 50 clients',
  metric: 'throughput',
  load: 'kvasir-load',
  rate: null,
} as const;

const TITLES = ['Without pipelining', 'Memory per key'];

function fixedResults(): BenchResults {
  return {
    format: 2,
    date: '2026-01-02',
    host: { cpu: 'Test <CPU>', cores: 2, memoryGb: 8, kernel: '6.1', node: '20.0.0', loadAverage: 0.1 },
    servers: [
      { id: 'kvasir', path: '/k', version: 'Kvasir server v=9.1.2' },
      { id: 'valkey', path: '/v', version: 'Valkey server v=9.1.2 sha=0:0' },
    ],
    settings: {
      rounds: 3,
      seconds: 2,
      warmup: 1,
      expirySeconds: 60,
      keys: 1000,
      valueSize: 64,
      serverCore: 0,
      loadCore: 1,
    },
    scenarios: [
      compare(
        about,
        new Map([
          ['kvasir', [sample(8), sample(8.1), sample(7.9)]],
          ['valkey', [sample(10), sample(10.1), sample(9.9)]],
        ]),
      ),
      compare(
        {
          ...about,
          name: 'memory',
          section: 'Memory per key',
          title: '1 M | keys',
          metric: 'bytesPerKey',
        },
        new Map([
          ['kvasir', [{ ...EMPTY_SAMPLE, bytesPerKey: 90 }]],
          ['valkey', [{ ...EMPTY_SAMPLE, bytesPerKey: 60 }]],
        ]),
      ),
    ],
  };
}

describe('statistics', () => {
  it('takes medians of odd and even lists, field by field', () => {
    expect(median([3, 1, 2])).toBe(2);
    expect(median([4, 1, 3, 2])).toBe(2.5);
    expect(() => median([])).toThrow('median of nothing');
    const m = medianSample([sample(1, 30), sample(2, 20), sample(9, 10)]);
    expect(m.cpuUs).toBe(2);
    expect(m.throughput).toBe(20);
    expect(m.bytesPerKey).toBeNull();
  });

  it('compares with the faster of several builds, and gives the range of the rounds', () => {
    const result = compare(
      about,
      new Map([
        ['kvasir', [sample(4), sample(5), sample(8)]],
        ['redis', [sample(1), sample(1), sample(1)]],
        ['valkey', [sample(20), sample(20), sample(20)]],
        ['valkey2', [sample(10), sample(10), sample(10)]],
      ]),
    );
    expect(result.valkeyId).toBe('valkey2');
    expect(result.ratio).toBe(2);
    expect([result.ratioMin, result.ratioMax]).toEqual([1.25, 2.5]);
    expect(Object.keys(result.others)).toEqual(['valkey']);
    expect(result.spread).toBeCloseTo(0.625);
    expect(result.noisy).toBe(true);
  });

  it('calls a disturbed server noisy even if its samples agree', () => {
    const quiet = [sample(1), sample(1)];
    const disturbed = [sample(1, 1, 0.2), sample(1, 1, 0.2)];
    const judge = (kvasir: Sample[]) =>
      compare(about, new Map(Object.entries({ kvasir, valkey: quiet }))).noisy;
    expect(judge(quiet)).toBe(false);
    expect(judge(disturbed)).toBe(true);
  });

  it('refuses a scenario without a usable figure', () => {
    const sides = new Map([
      ['kvasir', [EMPTY_SAMPLE]],
      ['valkey', [sample(1)]],
    ]);
    expect(() => compare(about, sides)).toThrow('throughput');
    expect(() => compare(about, new Map([['kvasir', [sample(1)]]]))).toThrow('nothing');
  });
});

describe('reports', () => {
  it('prints three significant figures', () => {
    expect([0.1234, 1.234, 12.34, 123.4, 12345.6, null].map(significant)).toEqual([
      '0.123',
      '1.23',
      '12.3',
      '123',
      '12346',
      '–',
    ]);
  });

  it('keeps a row whose rounds disagree, as a tie', () => {
    const rounds = (...rates: number[]) => rates.map((rate) => sample(1, rate));
    const sides = { kvasir: rounds(69, 78, 121), valkey: rounds(100, 100, 100) };
    const table = comparisonTable([compare(about, new Map(Object.entries(sides)))]);
    expect(table).toContain('| GET, 50 clients | 0.78 |');
    expect(table).not.toContain('loses');
  });

  it('aligns columns under their headings, and drops empty ones', () => {
    const table = alignedTable([
      { a: 'x', empty: '', number: '1' },
      { a: 'longer', empty: '', number: '22' },
    ]);
    expect(table.split('\n')).toEqual(['a       number', 'x            1', 'longer      22']);
  });

  it('leads a row with the ratios of throughput and p99', () => {
    const lines = textReport(fixedResults()).split('\n');
    const cells = (text: string) => lines.find((l) => l.includes(text))!.replace(/ {2,}/g, '; ');
    expect(cells('GET, 50')).toBe(
      'GET, 50 clients; ▲ 1.25; 1.00; 125 / 100; 200 / 200; 8.00 / 10.0; 70.0 / 70.0; 90.0 / 90.0; 1.25..1.25',
    );
    expect(cells('B/key')).toBe('1 M | keys; B/key; 90.0 / 60.0; ▼ 1.50; 1.50..1.50');
  });

  it('marks and lists the losses to each peer, whatever the CPU time', () => {
    const table = (valkey: Sample, redis: Sample) =>
      comparisonTable([
        compare(
          about,
          new Map(Object.entries({ kvasir: [sample(1, 900)], valkey: [valkey], redis: [redis] })),
        ),
      ]);
    const lost = table(sample(5, 1000), { ...sample(5, 450), p99Us: 100 });
    expect(lost).toContain('| GET, 50 clients | ▼ 0.90 | 1.00 | ▲ 2.00 | ▼ 2.00 |');
    expect(lost.split('\n').slice(-2)).toEqual([
      '- GET, 50 clients, to Valkey: req/s 900 against 1000',
      '- GET, 50 clients, to Redis: p99 µs 200 against 100',
    ]);
    expect(table(sample(0.5, 900), sample(0.5, 800))).not.toMatch(/▼|loses/);
  });

  it('writes Markdown tables whose cells cannot break them', () => {
    const markdown = markdownReport(fixedResults(), TITLES);
    const row = markdown.split('\n').find((l) => l.includes('B/key'))!;
    expect(row).toContain('1 M \\| keys');
    const header = markdown.split('\n').findLast((l) => l.startsWith('| Scenario'))!;
    const bars = (line: string) => line.replaceAll('\\|', '').split('|').length;
    expect(bars(row)).toBe(bars(header));
  });

  it('replaces the sections that were measured again, keeps the others, and drops retired ones', () => {
    const first = fixedResults();
    const page = markdownReport(first, TITLES);
    expect(markdownReport(first, TITLES, `${page}\n## Retired\n\nold\n`)).toBe(page);
    const second = { ...first, date: '2026-03-04', scenarios: first.scenarios.slice(0, 1) };
    expect(markdownReport(second, TITLES, page)).toBe(page.replace('2026-01-02', '2026-03-04'));
  });

  it('draws bars in proportion to throughput, for a run with all headline scenarios', () => {
    expect(svgChart(fixedResults())).toBeNull();
    const sides = new Map(
      Object.entries({ kvasir: [sample(1, 3000)], valkey: [sample(1, 2000)], redis: [sample(1, 1000)] }),
    );
    const scenarios = CHART_ROWS.map((row) =>
      compare({ ...about, name: headlineName(row, 'kvasir-load') }, sides),
    );
    const svg = svgChart({ ...fixedResults(), scenarios })!;
    const bars = [...svg.matchAll(/<rect x=.* width="([\d.]+)"/g)].map((m) => Number(m[1]));
    expect(bars).toHaveLength(3 * scenarios.length);
    expect(bars[0]! / bars[1]!).toBeCloseTo(1.5, 2);
    expect(svg).toContain('Test &lt;CPU&gt;');
  });
});

describe('scenarios', () => {
  const all = allScenarios({
    keys: 1000,
    valueSize: 64,
    savedKeys: 1000,
    loadSeconds: 2,
  });
  const select = (selection: { only?: string; section?: string; full?: boolean }) =>
    selectScenarios(all, { full: false, ...selection });

  it('have unique names and cover the whole grid', () => {
    expect(new Set(all.map((s) => s.name)).size).toBe(all.length);
    for (const command of ['set', 'get', 'incr', 'mset', 'mixed']) {
      for (const clients of [50, 1000]) {
        for (const depth of [1, 16, 32, 64]) {
          expect(all.some((s) => s.name === `${command}-c${clients}-p${depth}`)).toBe(true);
        }
      }
    }
  });

  it('measure the common commands by default, at both depths', () => {
    const standard = select({}).map((s) => s.name);
    const commands = [
      'lpush',
      'lpop',
      'lrange-100',
      'lrange-600',
      'sadd',
      'sismember',
      'hset',
      'hget',
      'hgetall',
    ]
      .concat(['zadd', 'zrange-100', 'zrangebyscore-100', 'zrank', 'xadd', 'xrange-100', 'xreadgroup'])
      .concat(['publish', 'multi-10']);
    for (const command of commands) {
      for (const depth of [1, 32]) expect(standard).toContain(`${command}-p${depth}`);
    }
    for (const command of [
      'bitcount-64k',
      'bitcount-1m',
      'bitcount-256m',
      'pfcount-1',
      'pfcount-10',
      'pfmerge-10',
    ]) {
      expect(standard).toContain(command);
      expect(standard).toContain(`${command}-avx2`);
    }
    for (const type of ['list', 'hash', 'set', 'zset', 'stream']) {
      for (const size of ['10', '128', '1000', '1m']) expect(standard).toContain(`memory-${type}-${size}`);
    }
    expect(standard).toContain('field-expiry-1-lateness');
    expect(standard).toContain('field-expiry-1-p999');
  });

  it('run by default in less than 30 minutes, and 14 more for the headlines', () => {
    const standard = select({});
    expect(standard.filter((s) => s.kind === 'memory')).toHaveLength(26);
    expect(select({ full: true })).toHaveLength(all.length);
    const defaults = { rounds: 5, seconds: 1, warmup: 0.25, expirySeconds: 60 };
    const full = allScenarios({
      keys: 1e6,
      valueSize: 64,
      savedKeys: 5e6,
      loadSeconds: 1.25,
    });
    const seconds = expectedSeconds(selectScenarios(full, { full: false }), defaults, 2, true);
    const headlines = expectedSeconds(
      selectScenarios(full, { section: 'headlines', full: false }),
      defaults,
      2,
      true,
    );
    expect(headlines).toBeLessThan(14 * 60);
    expect(seconds - headlines).toBeLessThan(30 * 60);
    expect(
      expectedSeconds(selectScenarios(full, { full: false }), { ...defaults, rounds: 10 }, 2, true),
    ).toBeGreaterThan(seconds * 1.5);
  });

  it('are selected by names and patterns, in their own order', () => {
    const names = select({ only: 'p99-*, get-c50-p1' }).map((s) => s.name);
    expect(names).toEqual(['get-c50-p1', 'p99-get', 'p99-set']);
    expect(() => select({ only: 'get.c50.p1' })).toThrow('no scenario');
  });

  it('are selected by section prefix, standard ones or all', () => {
    const sets = select({ section: 'sets' });
    expect(sets.length).toBeGreaterThan(3);
    expect(sets.every((s) => s.section.startsWith('Sets') && s.standard)).toBe(true);
    expect(select({ section: 'sets', full: true }).length).toBeGreaterThan(sets.length);
    expect(new Set(select({ section: 'pub, SORTED' }).map((s) => s.section)).size).toBe(2);
    expect(() => select({ section: 'graphs' })).toThrow('no section');
  });

  it('declare as many keys as their commands can create', () => {
    for (const s of all) {
      if (s.kind === 'fragmentation') continue;
      const words = s.dataset.steps.flatMap((step) => (typeof step.send === 'string' ? [] : step.send));
      expect(words.every((w) => w !== '')).toBe(true);
      // Counts the keys that the steps create: one per key number below a step's keyspace, plus each key with
      // a fixed name.
      const keys = s.dataset.steps.reduce((sum, step) => {
        if (typeof step.send === 'string') return sum + step.keyspace;
        const commands = step.send.join(' ').split(' ; ');
        if (/^(SCRIPT|GET) /.test(commands[0]!)) return sum;
        return (
          sum +
          commands.reduce(
            (n, c) =>
              n +
              (c.split(' ')[c.startsWith('XGROUP') ? 2 : 1]!.includes('__rand_int__') ? step.keyspace : 1),
            0,
          )
        );
      }, 0);
      expect([s.name, keys]).toEqual([s.name, s.dataset.keys]);
    }
  });

  it('give both load generators the same headlines', () => {
    const rows = (generator: string) =>
      select({ section: `headlines with ${generator}` }).map((s) => ({
        ...s,
        name: '',
        section: '',
        headline: '',
      }));
    expect(rows('kvasir-load')).toHaveLength(12);
    expect(rows('kvasir-load')).toEqual(rows('valkey-benchmark'));
    expect(select({ only: CHART_ROWS.map((row) => headlineName(row, 'kvasir-load')).join() })).toHaveLength(
      4,
    );
  });
});

describe('datasets', () => {
  it('number words to equal width', () => {
    expect(numbered(11, (n, i) => [n, String(i * 2)]).slice(-4)).toEqual(['09', '18', '10', '20']);
  });

  it('take longer to fill the more there is', () => {
    const step = { send: 'set', requests: 1e6, keyspace: 1e6, valueSize: 64 };
    const one = fillSeconds({ name: '', keys: 1e6, steps: [step] });
    expect(one).toBeGreaterThan(0.5);
    expect(fillSeconds({ name: '', keys: 2e6, steps: [step, step] })).toBeCloseTo(2 * one);
  });
});

describe('lateness of expiry', () => {
  it('spreads deadlines evenly, twenty fields to each', () => {
    const due = deadlines(1000, 5000, 100);
    expect(due).toHaveLength(50);
    expect([due[0], due[1], due.at(-1)]).toEqual([5002, 5004, 5100]);
  });

  it('assumes that fields expire in deadline order', () => {
    const due = [1000, 1010]; // 20 fields each
    const late = lateness(40, due, [
      [999_000, 999_100, 40],
      [1_000_900, 1_001_000, 30], // ten are 1 ms late
      [1_004_900, 1_005_000, 20], // ten are 5 ms late
      [1_011_900, 1_012_000, 0], // twenty are 2 ms late
    ]);
    expect(late).toEqual({ p50Us: 2000, p99Us: 5000, p999Us: 5000, maxUs: 5000 });
  });

  it('counts a field that never expired as late until the last probe', () => {
    const late = lateness(20, [1000], [[1_500_000, 1_500_000, 1]]);
    expect(late.maxUs).toBe(500_000);
    expect(() => lateness(20, [1000], [])).toThrow('never counted');
  });

  it('does not give negative lateness to fields that expired early', () => {
    expect(lateness(20, [1000], [[900_000, 900_000, 0]]).maxUs).toBe(0);
  });
});

describe('valkey-benchmark', () => {
  it('gets the templates of every mix that it can send', () => {
    expect(benchmarkCommand('set')).toEqual(['SET', 'key:__rand_int__', '__data__']);
    expect(benchmarkCommand('mset:3')).toHaveLength(7);
    expect(benchmarkCommand('mixed:80/20')).toBeNull();
    expect(benchmarkCommand(['LPOP', 'l'])).toBeNull();
  });

  it('is read from its final report', () => {
    const text = [
      '  100000 requests completed in 0.17 seconds',
      '98.438% <= 1.695 milliseconds (cumulative count 98464)',
      '99.902% <= 3.159 milliseconds (cumulative count 99904)',
      '100.000% <= 3.551 milliseconds (cumulative count 100000)',
      'Summary:',
      '  throughput summary: 588235.31 requests per second',
      '  latency summary (msec):',
      '          avg       min       p50       p95       p99       max',
      '        1.200     0.376     1.191     1.599     1.735     3.551',
    ].join('\n');
    const figures = parseBenchmarkOutput(text);
    expect(figures.requests).toBe(100_000);
    expect(figures.throughput).toBe(588_235.31);
    expect([figures.p50Us, figures.p99Us, figures.p999Us, figures.maxUs]).toEqual([1191, 1735, 3159, 3551]);
    const withTail = text.replace(/max(\n.*) 3\.551$/, 'p99.9 max$1 3.159 3.551');
    expect(withTail).not.toBe(text);
    expect(parseBenchmarkOutput(withTail)).toEqual(figures);
    expect(() => parseBenchmarkOutput('')).toThrow('not understood');
  });
});

it('reads INFO fields by their whole name', () => {
  expect(infoField('# Server\r\nxprocess_id:1\r\nprocess_id:42\r\n', 'process_id')).toBe('42');
  expect(infoField('a:1\r\n', 'b')).toBeUndefined();
});

it('reads calls and time of a command', () => {
  const info =
    '# Commandstats\r\ncmdstat_get:calls=5,usec=12,usec_per_call=2.40,rejected_calls=0,failed_calls=0\r\n';
  expect(commandStats(info, 'get')).toEqual({ calls: 5, usec: 12 });
  expect(commandStats(info, 'set')).toEqual({ calls: 0, usec: 0 });
});
