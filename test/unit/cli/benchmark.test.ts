/** The decisions of `kvasir benchmark` that need no server. */
import { expect, test } from 'vitest';
import { dangerOf } from '../../../src/cli/benchmark/guard.js';
import { newNaming } from '../../../src/cli/benchmark/keys.js';
import { figureOf, generatorNotes, summarize } from '../../../src/cli/benchmark/results.js';
import { inRoundOrder, verdictOf } from '../../../src/cli/benchmark/statistics.js';
import { formatResults } from '../../../src/cli/benchmark/table.js';
import type { Primary } from '../../../src/cli/benchmark/target.js';
import { BYTES, COUNT, MILLISECONDS, quantity } from '../../../src/cli/benchmark/units.js';
import { openAddon } from '../../../src/native/addon.js';
import { Random } from '../../simulation/random.js';

const MB = 2 ** 20;
const plan = {
  commands: ['GET' as const],
  workloads: [],
  pipeline: [1],
  rate: null,
  clients: 2,
  threads: 1,
  keys: 1000,
  valueSize: 1000,
  rounds: 3,
  seconds: 1,
};

test.each([
  [[200], [100], null],
  [[200, 200], [100, 100], null],
  [[200, 210, 190], [100, 100, 100], 'win'],
  [[200, 210, 90], [100, 100, 100], 'tie'],
  [[104, 104, 104], [100, 100, 100], 'tie'],
  [[50, 50, 50], [100, 100, 100], 'loss'],
])('rates of %j against %j have the verdict %s', (ours, theirs, verdict) => {
  expect(figureOf('higher', [ours, theirs]).comparison?.verdict).toBe(verdict);
});

/** The share of 4,000 comparisons that are no tie. All scatters are standard deviations of the figures' logarithms. */
function shareOfVerdicts(rounds: number, host: (typeof HOSTS)[keyof typeof HOSTS], ratio = 1): number {
  const random = new Random(rounds);
  const normal = () => Math.sqrt(-2 * Math.log(1 - random.next())) * Math.cos(2 * Math.PI * random.next());
  const noise = () => host.round * normal() + (random.next() < host.stalls ? 2 * random.next() : 0);
  let verdicts = 0;
  for (let trial = 0; trial < 4000; trial++) {
    const sides = [Math.log(ratio), 0].map((level) => ({
      level: level + host.process * normal(),
      values: [] as number[],
    }));
    let speed = 0;
    for (let round = 0; round < rounds; round++)
      for (const { level, values } of inRoundOrder(sides, round)) {
        speed += host.drift * normal();
        values.push(Math.exp(level + speed + noise()));
      }
    if (verdictOf('higher', sides[0]!.values, sides[1]!.values) !== 'tie') verdicts++;
  }
  return verdicts / 4000;
}

/** `process` lasts for all rounds of one server, as its memory layout does. `drift` adds up on the host. */
const HOSTS = {
  quiet: { round: 0.01, process: 0.015, drift: 0, stalls: 0 },
  ordinary: { round: 0.05, process: 0.03, drift: 0.02, stalls: 0 },
  shared: { round: 0.2, process: 0.05, drift: 0.1, stalls: 0.05 },
  'tail latencies': { round: 0.7, process: 0.1, drift: 0.1, stalls: 0.2 },
};

test.each(Object.entries(HOSTS))(
  'of equal servers, at most one verdict in twenty is false: %s',
  (_, host) => {
    for (const rounds of [3, 4, 5, 7, 10])
      expect(shareOfVerdicts(rounds, host), `${rounds} rounds`).toBeLessThanOrEqual(0.05);
  },
);

test('five rounds find a real difference', () => {
  expect(shareOfVerdicts(5, HOSTS.quiet, 1.15)).toBeGreaterThan(0.9);
  expect(shareOfVerdicts(5, HOSTS.ordinary, 1.4)).toBeGreaterThan(0.9);
  expect(shareOfVerdicts(5, HOSTS.shared, 3)).toBeGreaterThan(0.5);
});

test.each([
  [BYTES, '4kb', 4096],
  [BYTES, '1.5 KB', 1536],
  [BYTES, '4k', 4000],
  [COUNT, '1.1k', 1100],
  [MILLISECONDS, '2s', 2000],
  ...['', '4gb', '1.5', '-1', '0', 'kb', '1constructor', '1e3', '2m'].map(
    (text) => [BYTES, text, null] as const,
  ),
] as const)('a quantity is read with its unit: %#', (units, text, value) => {
  const parse = () => quantity(units, 1, 1e6, 'a size')(text);
  if (value === null) expect(parse).toThrow('Expected a size.');
  else expect(parse()).toBe(value);
});

test('a figure that a round lacks has no median and no ratio', () => {
  expect(
    figureOf('lower', [
      [1, null],
      [1, 3],
    ]),
  ).toEqual({ medians: [null, 2], comparison: null });
});

test('the table has the ratio with its spread, and says where the generator was the limit', () => {
  const sample = (rate: number, generatorBusy: number) => ({
    rate,
    p50Us: 10,
    p99Us: 20,
    cpuUs: 1e6 / rate,
    generatorBusy,
    generatorWaited: 0,
  });
  const rounds = [
    [19e4, 20e4, 21e4].map((rate) => sample(rate, 0.99)),
    [1e5, 1e5, 1e5].map((rate) => sample(rate, 0.5)),
  ];
  const loads = [summarize({ command: 'GET', pipeline: 1 }, rounds)];
  const servers = ['a:1', 'b:1'].map((address) => ({ address, product: 'Kvasir 1', settings: {} }));
  const bytesPerKey = figureOf('lower', [[50], [100]]);
  const notes = generatorNotes(servers, loads, null);
  const text = formatResults({ plan, servers, loads, bytesPerKey, bytesPerItem: {}, notes }).replace(
    / +/g,
    ' ',
  );
  expect(text).toContain('| GET, depth 1 | requests/s | 200,000 | 100,000 | 2.00 | 1.90 to 2.10 | win |');
  expect(text).toContain('| | CPU µs/request | 5.00 | 10.0 | 0.50 | 0.48 to 0.53 | win |');
  expect(text).toContain('| Memory | bytes/key | 50.0 | 100 | 0.50 | | |');
  expect(notes).toEqual([expect.stringContaining('the limit, so a:1 may be faster in: GET, depth 1.')]);
});

test.each([
  [{}, null],
  [{ maxmemory: 20 * MB }, null],
  [{ maxmemory: 12 * MB }, 'left below 90% of its maxmemory'],
  [{ maxmemory: 11 * MB }, 'reached 90% of its maxmemory'],
  [{ maxmemory: 20 * MB, repl_backlog_active: 1, repl_backlog_size: 10 * MB }, 'its maxmemory'],
  [{ total_system_memory: 12 * MB }, "host's other memory"],
  [{ dbstats_3: `bytes=0,maxmemory=${MB}` }, 'limit of database 3'],
  [{ dbstats_4: `bytes=0,maxmemory=${MB}` }, null],
  [{ evicted_keys: 8 }, 'evicted 1 key'],
  [{ evicted_clients: 2 }, 'evicted 2 clients'],
  [{ connected_slaves: 0 }, 'lost a replica'],
  [{ maxclients: 13, connected_clients: 4 }, 'room for 1 client beside maxclients-reserved'],
  [{ maxclients: 13, connected_clients: 4, connected_priority_clients: 1 }, null],
  [{ rejected_connections: 1 }, 'refused a connection'],
  [{ mem_cluster_links: 20 * MB }, 'bus cannot keep up'],
  [{ client_output_buffer_limit_disconnections: 1 }, 'closed a client'],
  [{ mem_clients_slaves: 20 * MB }, 'replicas cannot keep up'],
  [{ mem_clients_normal: 5 * MB }, null],
  [{ mem_clients_normal: 9 * MB }, 'other clients cannot keep up'],
  [{ run_id: 'b' }, 'restarted'],
  [{ role: 'slave' }, 'no longer a primary'],
])('the danger after %j is %s', (change, danger) => {
  const before = {
    run_id: 'a',
    role: 'master',
    used_memory: `${10 * MB}`,
    evicted_keys: '7',
    connected_slaves: '1',
  };
  const info = {
    ...before,
    ...Object.fromEntries(Object.entries(change).map(([name, value]) => [name, `${value}`])),
  };
  const found = dangerOf({ info: before, db: 3, reservedClients: 3 } as unknown as Primary, info, plan, {
    bytes: 1.4e6,
    clients: 2,
  });
  expect(found).toEqual(danger && expect.stringContaining(danger));
});

test('every slot has a tag', () => {
  const slots = Array.from(newNaming(1).tags, (tag) => openAddon().hashSlot(tag));
  expect(slots).toEqual([...Array(16_384).keys()]);
});
