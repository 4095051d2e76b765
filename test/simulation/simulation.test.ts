/** Runs a few fixed seeds of the simulator. run.ts runs any number. */
import { describe, expect, test } from 'vitest';
import { saveCost } from './costs.js';
import { massacre } from './massacre.js';
import { Random } from './random.js';
import { withResult } from './record.js';
import { runSeed, Scenario, settingsOf } from './scenario.js';
import { Simulation, type SimulationSettings } from './simulation.js';
import { valkeyTraffic } from './traffic.js';

describe('the simulated cluster', { timeout: 180_000 }, () => {
  // Seed 37 splits the vote several times in a row.
  test.each([1, 2, 3, 37])('keeps its invariants with 30 nodes, seed %i', (seed) => {
    const outcome = runSeed(seed, 30, 20_000);
    expect(outcome.violation).toBeNull();
    expect(outcome.faults.length).toBeGreaterThan(3);
  });

  test('gives the same outcome for the same seed, and a different one for another', () => {
    const [first, again, other] = [7, 7, 8].map((seed) => runSeed(seed, 9, 20_000));
    expect(again).toEqual(first);
    expect(other!.messages).not.toBe(first!.messages);
  });

  test('loses half of the primaries of 20 shards at once and serves all slots again', () => {
    const said: string[] = [];
    const settings = { seed: 1, shards: 20, replicas: 1, nodeTimeout: 3000, settle: 3000, steady: 5000 };
    const outcome = massacre({ ...settings, say: (line) => said.push(line) });
    expect(outcome?.recovered).toBeGreaterThan(0);
    expect(outcome?.sinceSuspicion).toBeLessThan(outcome!.recovered!);
    expect(outcome?.bytes).toBeLessThan(1.1 * valkeyTraffic(40, 3000).bytes);
    expect(said.some((line) => line.startsWith('kills 9 of 20 primaries'))).toBe(true);
  });
});

describe('the simulator finds', () => {
  /** A cluster of nine nodes that has formed. */
  function formed(more: Partial<SimulationSettings> = {}): Simulation {
    const simulation = new Simulation({ ...settingsOf(1, 9), skew: 0, drift: 0, ...more });
    expect(simulation.until(() => simulation.covered() && simulation.agreed(), 30_000)).not.toBeNull();
    return simulation;
  }

  test('two primaries with one epoch', () => {
    const simulation = formed();
    const [a, b] = simulation.live.filter((node) => node.bus!.myself.isPrimary);
    simulation.check();
    b!.bus!.myself.configEpoch = a!.bus!.myself.configEpoch;
    expect(() => simulation.check()).toThrow(/^nodes \d+ and \d+ both have epoch \d+$/);
  });

  test('two primaries that both serve a slot for too long', () => {
    for (const [longestOverlap, wrong] of [
      [100, false],
      [-1, true],
    ] as const) {
      const simulation = formed({ longestOverlap });
      const [a, b] = simulation.live.filter((node) => node.bus!.myself.isPrimary);
      simulation.check();
      b!.bus!.myself.slots.add(a!.bus!.myself.slots.ranges()[0]![0]);
      if (wrong) expect(() => simulation.check()).toThrow(/ have both served the same slots for 0 ms$/);
      else simulation.check();
    }
  });

  test('nodes that disagree, and slots that no node serves', () => {
    const simulation = formed();
    const [victim, other] = simulation.live.filter((node) => node.bus!.myself.isPrimary);
    other!.bus!.table.find(victim!.bus!.myself.id)!.configEpoch += 100;
    expect(simulation.agreed()).toBe(false);
    expect(simulation.covered()).toBe(true);
    victim!.kill(false);
    expect(simulation.covered()).toBe(false);
  });

  test('a cluster that does not recover', () => {
    const simulation = new Simulation({
      ...settingsOf(2, 9),
      bus: { nodeTimeout: 2000, replicaNoFailover: true },
    });
    const outcome = new Scenario(simulation, 0).run();
    expect(outcome.violation).toMatch(/^not all slots are served again/);
  });

  test('a busy node reads and sends only when its work is done', () => {
    const simulation = formed({ delay: [1, 1] });
    const [a, b] = simulation.live;
    const received = () => b!.bus!.stats.received[4];
    for (const [before, busy] of [a!, b!].entries()) {
      busy.charge(200);
      a!.turn((bus) => bus.publish('c', '1', false));
      simulation.run(190);
      expect(received()).toBe(before);
      simulation.run(100);
      expect(received()).toBe(before + 1);
    }
  });

  test('a save of nodes.conf keeps a node busy', () => {
    const simulation = formed();
    const [node] = simulation.live;
    const { freeAt } = node!;
    node!.turn((bus) => bus.commands.saveConfig());
    expect(node!.freeAt - freeAt).toBeCloseTo(saveCost(9, true));
  });

  test('messages wait at a cut and arrive in order when it is healed', () => {
    const simulation = formed();
    const [a, b] = simulation.live;
    simulation.network.cut(a!, b!);
    const before = b!.bus!.stats.bytesReceived;
    a!.turn((bus) => {
      for (const text of ['1', '2', '3']) bus.publish('c', text, false);
    });
    const received = () => b!.bus!.stats.received[4];
    simulation.run(500);
    expect(received()).toBe(0);
    expect(b!.bus!.stats.bytesReceived).toBeGreaterThanOrEqual(before);
    simulation.network.heal();
    simulation.run(500);
    expect(received()).toBe(3);
  });
});

test('a recorded result replaces only the one with the same options', () => {
  const record = (page: string, options: string, line: string) => withResult(page, options, 'a day', [line]);
  const page = record(record(record('# Page\n', '--a', 'old'), '--a --b', 'other'), '--a', 'new');
  expect(page).toBe(record(record('# Page\n', '--a --b', 'other'), '--a', 'new'));
  expect(page).toMatch(/^# Page\n.*other.*new/s);
});

test('random numbers are spread evenly and differ from seed to seed', () => {
  const random = new Random(1);
  const counts = new Array<number>(10).fill(0);
  for (let i = 0; i < 100_000; i++) counts[random.below(10)]!++;
  for (const count of counts) expect(Math.abs(count - 10_000)).toBeLessThan(500);
  expect(new Set(Array.from({ length: 1000 }, (_, seed) => new Random(seed).next())).size).toBe(1000);
});
