/** Runs fixed seeds of slot migrations under random faults, and checks that the simulator detects injected bugs. */
import { afterEach, describe, expect, test, vi } from 'vitest';
import { ImportJob } from '../../src/cluster/migration/import.js';
import type { KeyedData } from './keyed-data.js';
import { Keyspace } from './keyspace.js';
import { Ledger } from './ledger.js';
import { migrationSettings, runMigrations } from './migration-scenario.js';
import { Simulation } from './simulation.js';
import { SlotExport } from './slot-export.js';
import { Writers } from './writers.js';

afterEach(() => {
  vi.restoreAllMocks();
});

describe('slots that migrate under random faults', { timeout: 180_000 }, () => {
  test('have one owner each in the end, with every acknowledged write', () => {
    const outcomes = [1, 3, 28, 249].map((seed) => runMigrations(seed, 30_000, 0.3));
    for (const { seed, violation, acknowledged } of outcomes) {
      expect(violation, `seed ${seed}`).toBeNull();
      expect(acknowledged, `seed ${seed}`).toBeGreaterThan(100);
    }
    // With some seeds, the faults make every migration fail.
    expect(outcomes.filter(({ handovers }) => handovers > 0).length).toBeGreaterThan(2);
  });

  test.each([16, 23, 64, 192, 209, 252, 5489, 6437, 7404, 7450, 8534, 8594, 8778, 8937])(
    'survive a minute of faults, seed %i',
    (seed) => {
      expect(runMigrations(seed, 60_000, 0.3).violation).toBeNull();
    },
  );

  test.each([10797, 10881, 12366])('survive fewer faults during handovers, seed %i', (seed) => {
    expect(runMigrations(seed, 60_000).violation).toBeNull();
  });

  test('give the same outcome for the same seed', () => {
    expect(runMigrations(5, 10_000)).toEqual(runMigrations(5, 10_000));
  });
});

describe('the migration simulator detects', { timeout: 180_000 }, () => {
  /** The first violation among a few seeds. */
  function violation(faultProbability: number): string | null {
    for (const seed of [1, 3, 4, 5, 6]) {
      const outcome = runMigrations(seed, 30_000, faultProbability);
      if (outcome.violation !== null) return outcome.violation;
    }
    return null;
  }

  test('a write pause that does not block writes', () => {
    vi.spyOn(SlotExport.prototype, 'closeGate').mockImplementation(() => {});
    expect(violation(0)).toMatch(/^node \d+ writes to slot \d+, which it is handing over/);
  });

  test('changes that are not sent after the snapshot', () => {
    vi.spyOn(SlotExport.prototype, 'changed').mockImplementation(() => {});
    expect(violation(0)).toMatch(/^key k\d+ of slot \d+ was \w+, and should have been \w+/);
  });

  test('a target that keeps the keys of a failed migration', () => {
    vi.spyOn(ImportJob.prototype, 'finish').mockImplementation(function (this: ImportJob, state) {
      this.state = state;
      this.client = 0;
    });
    expect(violation(0.3)).toMatch(/still hides slots|keeps keys of slot|does not come to rest/);
  });

  test('a replica that differs from its primary', () => {
    const apply = Keyspace.prototype.apply;
    let changes = 0;
    vi.spyOn(Keyspace.prototype, 'apply').mockImplementation(function (this: Keyspace, change) {
      const wrong = change.kind === 'set' && change.value !== null && ++changes % 50 === 0;
      apply.call(this, wrong ? { ...change, value: -1 } : change);
    });
    expect(violation(0)).toMatch(/should have been|should be|differs from/);
  });
});

test('the ledger finds acknowledged writes, and reports missing ones', () => {
  const simulation = new Simulation(migrationSettings(1));
  simulation.until(() => simulation.covered() && simulation.agreed(), 30_000);
  const ledger = new Ledger(simulation);
  const writers = new Writers(simulation, ledger, simulation.random, [100, 9000], 3);
  simulation.run(5000);
  writers.stop();
  simulation.run(2000);
  expect(ledger.acknowledged).toBeGreaterThan(50);
  const owner = (slot: number) => simulation.nodes.find((node) => node.bus!.myself.slots.has(slot))!;
  expect(ledger.findViolation(owner)).toBeNull();
  for (const slot of [100, 9000]) (owner(slot).data as KeyedData).keyspace.slots.delete(slot);
  expect(ledger.findViolation(owner)).toMatch(/^key k\d+ of slot (100|9000) is null/);
});
