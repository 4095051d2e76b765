/**
 * Injects one fault at the moment when a migration's source allows the target to take the slot (the grant),
 * while the target is cut off from the source's shard.
 */
import { afterEach, describe, expect, test, vi } from 'vitest';
import { Claims } from '../../src/cluster/gossip/slots/claims.js';
import { OwnSlots } from '../../src/cluster/gossip/slots/own-slots.js';
import type { KeyedData } from './keyed-data.js';
import { Ledger } from './ledger.js';
import { migrationSettings } from './migration-scenario.js';
import { migrate } from './migration-world.js';
import type { SimNode } from './node.js';
import { Simulation, Violation } from './simulation.js';
import { Writers } from './writers.js';

const SLOT = 100;

afterEach(() => {
  vi.restoreAllMocks();
});

function start() {
  const simulation = new Simulation({
    ...migrationSettings(1),
    replicas: 2,
    bus: { nodeTimeout: 2000, allowReplicaMigration: false, manualFailoverTimeout: 1000 },
    keys: { pauseTimeout: 2000, replicationTimeout: 10_000, maxFailoverBytes: 0 },
  });
  const { nodes } = simulation;
  simulation.until(() => simulation.covered() && simulation.agreed(), 30_000);
  const ledger = new Ledger(simulation);
  const writers = new Writers(simulation, ledger, simulation.random, [SLOT], 8);
  simulation.run(2000);
  const owner = (slot: number) => nodes.find((node) => node.bus!.myself.slots.has(slot))!;
  const [source, target] = [owner(SLOT), owner(9000)];
  const replicas = nodes.filter((node) => node.bus!.myself.primary?.id === source.id);
  const migrations = (node: typeof source) => (node.data as KeyedData).migrations!;
  const begin = () => source.turn(() => migrate(source.data as KeyedData, [[SLOT, SLOT]], target.id));
  const finish = () => {
    simulation.network.heal();
    if (source.bus === null) source.start();
    simulation.run(10_000);
    writers.stop();
    simulation.run(3000);
    expect(simulation.agreed()).toBe(true);
    const lost = ledger.findViolation(owner);
    if (lost !== null) throw new Violation(lost);
  };
  return { simulation, ledger, source, target, replicas, migrations, begin, finish };
}

type Scene = ReturnType<typeof start>;

const FAULTS = {
  cancel: ({ source, migrations }: Scene) => source.turn(() => migrations(source).cancel('test')),
  timeout: () => {},
  force: ({ replicas }: Scene) => replicas[0]!.turn((bus) => bus.commands.failover('force', 'test')),
  takeover: ({ replicas }: Scene) => replicas[0]!.turn((bus) => bus.commands.failover('takeover', 'test')),
  crash: ({ source }: Scene) => source.kill(true),
  restart: ({ source }: Scene) => {
    source.kill(true);
    source.start();
  },
};

/** The target takes the slot after the fault, and cannot notify the source's shard. */
function interrupt(fault: keyof typeof FAULTS): Ledger {
  const scene = start();
  const { simulation, source, target, replicas, migrations } = scene;
  migrations(target).debug.preventFailover = true;
  scene.begin();
  simulation.until(() => migrations(target).jobs[0]?.state === 'failover-granted', 5000);
  for (const node of [source, ...replicas]) {
    simulation.network.cut(node, target);
    simulation.network.cut(target, node);
  }
  FAULTS[fault](scene);
  simulation.run(900);
  migrations(target).debug.preventFailover = false;
  simulation.run(8000);
  scene.finish();
  return scene.ledger;
}

describe('a migration that is interrupted after the grant', () => {
  test.each(Object.keys(FAULTS) as (keyof typeof FAULTS)[])('loses no write: %s', (fault) => {
    const { handovers, excuses } = interrupt(fault);
    expect(handovers).toBe(1);
    expect(excuses).toEqual({ doomed: 0, handover: 0, files: 0, empty: 0, stale: 0 });
  });

  test('loses writes if the replicas are not told of the offer', () => {
    const { writeClaims } = OwnSlots.prototype;
    vi.spyOn(OwnSlots.prototype, 'writeClaims').mockImplementation(function (this: OwnSlots, target, at) {
      writeClaims.call(this, target, at, 'other-node');
    });
    expect(() => interrupt('force')).toThrow(Violation);
  });

  test('counts the loss when a replica that was cut off before the offer takes over', () => {
    const scene = start();
    const { simulation, ledger, replicas } = scene;
    for (const node of simulation.nodes) {
      simulation.network.cut(node, replicas[0]!);
      simulation.network.cut(replicas[0]!, node);
    }
    scene.begin();
    simulation.until(() => ledger.handovers === 1, 20_000);
    simulation.run(1000);
    FAULTS.takeover(scene);
    scene.finish();
    expect(ledger.excuses.stale).toBeGreaterThan(0);
  });
});

test("the ledger counts the promotion of a target's replica that still follows a former primary", () => {
  const { simulation, ledger, target, begin, finish } = start();
  const replicas = simulation.nodes.filter((node) => node.bus!.myself.primary?.id === target.id);
  const [former, unaware] = replicas as [SimNode, SimNode];
  const cutOff = (node: SimNode) => {
    simulation.network.cut(node, unaware);
    simulation.network.cut(unaware, node);
  };
  const promote = (node: SimNode) => {
    node.turn((bus) => bus.commands.failover('takeover', 'test'));
    simulation.run(8000);
  };
  cutOff(target);
  promote(former);
  simulation.nodes.forEach(cutOff);
  promote(target);
  begin();
  simulation.until(() => ledger.handovers === 1, 20_000);
  simulation.run(1000);
  expect([unaware.bus!.myself.primary?.id, ledger.excuses.handover]).toEqual([former.id, 0]);
  promote(unaware);
  finish();
  expect(ledger.excuses.handover).toBeGreaterThan(0);
});

describe('a replica that was down when its primary gained a slot, and is promoted while the slot is offered', () => {
  function ownsSlotAfterPromotion(): boolean {
    // Simulates a full sync: it does not tell the replica that its primary took the slot.
    vi.spyOn(Claims.prototype, 'applyPrimaryClaim').mockReturnValue();
    const { simulation, ledger, source, target, migrations, begin } = start();
    const replica = simulation.nodes.find((node) => node.bus!.myself.primary?.id === target.id)!;
    replica.kill(false);
    begin();
    simulation.until(() => ledger.handovers === 1, 20_000);
    simulation.run(200);
    migrations(source).debug.preventFailover = true;
    target.turn(() => migrate(target.data as KeyedData, [[SLOT, SLOT]], source.id));
    simulation.until(() => migrations(target).jobs[0]?.state === 'failover-granted', 5000);
    replica.start();
    simulation.run(1000);
    replica.turn((bus) => bus.commands.failover('takeover', 'test'));
    return replica.bus!.myself.slots.has(SLOT) && (replica.data as KeyedData).keyspace.count(SLOT) > 0;
  }

  test('inherits the slot and its keys', () => {
    expect(ownsSlotAfterPromotion()).toBe(true);
  });

  test('loses them without the list of withheld slots', () => {
    vi.spyOn(Claims.prototype, 'withheld').mockReturnValue();
    expect(ownsSlotAfterPromotion()).toBe(false);
  });
});
