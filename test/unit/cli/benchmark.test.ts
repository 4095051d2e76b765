/** The decisions of `kvasir benchmark` that need no server. */
import { expect, test } from 'vitest';
import { dangerOf } from '../../../src/cli/benchmark/guard.js';
import { newNaming } from '../../../src/cli/benchmark/keys.js';
import { figureOf, generatorNotes, summarize } from '../../../src/cli/benchmark/results.js';
import { formatResults } from '../../../src/cli/benchmark/table.js';
import type { Primary } from '../../../src/cli/benchmark/target.js';
import { openAddon } from '../../../src/native/addon.js';

const MB = 2 ** 20;
const plan = {
  commands: ['GET' as const],
  pipeline: [1],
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
    [18e4, 20e4, 25e4].map((rate) => sample(rate, 0.99)),
    [1e5, 1e5, 1e5].map((rate) => sample(rate, 0.5)),
  ];
  const loads = [summarize({ command: 'GET', pipeline: 1 }, rounds)];
  const servers = ['a:1', 'b:1'].map((address) => ({ address, product: 'Kvasir 1', settings: {} }));
  const bytesPerKey = figureOf('lower', [[50], [100]]);
  const notes = generatorNotes(servers, loads);
  const text = formatResults({ plan, servers, loads, bytesPerKey, notes }).replace(/ +/g, ' ');
  expect(text).toContain('| GET, depth 1 | requests/s | 200,000 | 100,000 | 2.00 | 1.80 to 2.50 | win |');
  expect(text).toContain('| | CPU µs/request | 5.00 | 10.0 | 0.50 | 0.40 to 0.56 | win |');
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
  [{ maxclients: 10, connected_clients: 4 }, 'room for 1 client'],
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
  const found = dangerOf({ info: before, db: 3 } as unknown as Primary, info, plan, plan);
  expect(found).toEqual(danger && expect.stringContaining(danger));
});

test('every slot has a tag', () => {
  const slots = Array.from(newNaming(1).tags, (tag) => openAddon().keySlot(tag));
  expect(slots).toEqual([...Array(16_384).keys()]);
});
