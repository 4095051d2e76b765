import { expect, test } from 'vitest';
import { SLOTS } from '../../../src/base/slots.js';
import { Flag } from '../../../src/bus/wire/wire.js';
import { ClusterMapWriter } from '../../../src/cluster/map.js';
import type { ClusterView } from '../../../src/cluster/view/cluster-view.js';
import { ClusterNode } from '../../../src/cluster/view/node.js';
import { NodeTable } from '../../../src/cluster/view/node-table.js';
import type { NativeServer } from '../../../src/native/addon.js';
import type { ClusterMapState } from '../../../src/native/cluster.js';
import { Random } from '../../simulation/random.js';

/** Keeps what the core would. */
function newCore() {
  const core = { addresses: [] as string[], writes: 0, passed: 0, owners: '', served: '' };
  const setMap = ({ keptNodes, endpoints, owners, myself }: ClusterMapState) => {
    core.addresses = [...core.addresses.slice(0, keptNodes), ...endpoints.filter((_, i) => i % 4 === 0)];
    core.writes++;
    core.passed = endpoints.length / 4;
    core.owners = Array.from(owners, (at) => core.addresses[at]).join();
    core.served = owners.map((at) => Number(at === myself)).join('');
  };
  return { core, writer: new ClusterMapWriter({ cluster: { setMap } } as unknown as NativeServer) };
}

function largeView() {
  const table = new NodeTable(false);
  let port = 0;
  const add = () => {
    const node = new ClusterNode(`${++port}`.padStart(40, '0'), '', Flag.primary, 0);
    table.add(node);
    table.setAddress(node, '10.0.0.1', port, 0, port);
    return node;
  };
  const nodes = Array.from({ length: 256 }, add);
  for (const [i, node] of nodes.slice(0, 128).entries()) table.setOwners(128 * i, 128 * i + 127, node);
  const view = { table, myself: nodes[0]!, up: true } as ClusterView;
  const move = (node: ClusterNode) => table.setAddress(node, '10.0.0.2', ++port, 0, port);
  return { table, add, move, view };
}

test('a failover in a large cluster passes only the new owner to the core', () => {
  const { table, view } = largeView();
  const { core, writer } = newCore();
  writer.write(view, 'ip');
  table.setOwners(128, 255, table.nodes[200]!);
  writer.write(view, 'ip');
  expect(core.passed).toBe(1);
  expect(core.owners.split(',')[255]).toBe('10.0.0.1:201');
});

test('an unchanged map is not passed to the core', () => {
  const { table, view } = largeView();
  const { core, writer } = newCore();
  const writesAfter = (change: () => unknown) => {
    change();
    writer.write(view, 'ip');
    return core.writes;
  };
  expect([writesAfter(() => {}), writesAfter(() => {})]).toEqual([1, 1]);
  expect(writesAfter(() => table.migrating.set(1, table.nodes[1]!))).toBe(2);
  expect(writesAfter(() => table.closeSlots())).toBe(3);
  expect(writesAfter(() => Object.assign(view, { up: false }))).toBe(4);
});

test('a map that is kept between writes equals a new one', () => {
  const random = new Random(1);
  const { table, add, move, view } = largeView();
  const any = () => table.nodes[random.below(4) === 0 ? 0 : random.below(table.count)]!;
  const changes = [
    () => move(any()),
    () => table.setAnnounced(any(), { ...view.myself.announced, clientPort: 1 + random.below(9999) }),
    () => table.reclaimSlots(view.myself, Buffer.alloc(SLOTS / 8, random.below(256))),
    () => table.unclaim(random.below(128)),
    () => {
      table.delete(table.nodes[1 + random.below(table.count - 1)]!);
      add();
    },
    () => {
      const first = random.below(SLOTS - 300);
      table.setOwners(first, first + random.below(300), random.below(5) === 0 ? null : any());
    },
  ];
  const kept = newCore();
  for (let step = 0; step < 150; step++) {
    for (let i = 0; i < 4; i++) changes[random.below(changes.length)]!();
    const fresh = newCore();
    kept.writer.write(view, 'ip');
    fresh.writer.write(view, 'ip');
    expect([kept.core.owners, kept.core.served]).toEqual([fresh.core.owners, fresh.core.served]);
  }
});
