/** Commands and messages that meet an entry about the same slots or nodes. */
import { expect, test } from 'vitest';
import type { Envelope } from '../../../src/controller/node/messages.js';
import type { Host } from './host.js';
import { depose, hold } from './script.js';
import { Simulation } from './simulation.js';

const SLOT = 100;

/** The first shard has the slot. Its primary does not lead the controller, nor does that of the second. */
function cluster() {
  const simulation = new Simulation(1, {});
  const groups = simulation.form(3, 1);
  const [source, target] = [groups[0]![0]!, groups[1]![0]!];
  depose(simulation, source, target);
  const append = (host: Host) => {
    const reply = simulation.ledger.send(host, SLOT, 'append');
    simulation.until('the reply', () => reply.answered);
  };
  return { simulation, source, target, replica: groups[0]![1]!, append };
}

const asks = ({ message }: Envelope, type: string) =>
  message.type === 'request' && message.change.type === type;

test('a target keeps its import when an abort arrives together with the entry that completes the move', () => {
  const { simulation, source, target, append } = cluster();
  append(source);
  const completions: (() => void)[] = [];
  simulation.filter = (_, envelope, deliver) =>
    asks(envelope, 'close-move') || (asks(envelope, 'complete-move') && completions.push(deliver))
      ? 'taken'
      : 'pass';
  const argv = ['CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', `${SLOT}`, `${SLOT}`, 'NODE', target.id];
  source.server.deliver(() => source.server.migrations.migrate(argv, 'test'));
  simulation.until('the request', () => completions.length > 0);
  const entries = hold(simulation, (envelope, to) => to === target || asks(envelope, 'close-move'));
  completions[0]!();
  simulation.until('the handover', () => source.node.store.state.moves.size === 0);
  simulation.run(100);
  const { name } = target.server.migrations.jobs[0]!;
  const abort = source.node.peers.envelope(target.id, { type: 'abort-migration', name, reason: 'cancelled' });
  const connection = { inbound: true, peerIp: source.ip, localIp: target.ip };
  target.server.freeze();
  entries.release();
  target.server.deliver(() => target.node.received(connection, abort));
  target.server.thaw('together');
  simulation.verify();
  expect(target.server.lists.get(SLOT)).toHaveLength(1);
});

test('a slot that its owner gives away with SETSLOT NODE is migrating until the entry', () => {
  const { simulation, source, target } = cluster();
  const { migrating } = source.server.plane.topology.view.table;
  simulation.filter = (_, envelope) => (asks(envelope, 'command') ? 'taken' : 'pass');
  const outcome = source.order((commands) =>
    commands.setSlot(SLOT, { action: 'node', id: target.id }, false),
  );
  simulation.run(500);
  expect(migrating.get(SLOT)?.id).toBe(target.id);
  simulation.filter = null;
  expect(simulation.outcomeOf(outcome)).toBeNull();
  expect([migrating.size, source.server.serves(SLOT)]).toEqual([0, false]);
});

test('the only node with all writes of a shard is forgotten only after a takeover', () => {
  const { simulation, source, target, replica, append } = cluster();
  simulation.separate([source], [replica]);
  append(source);
  source.crash();
  simulation.run(5000);
  const forget = () => simulation.outcomeOf(target.order((commands) => commands.forget(source.id, 'test')));
  expect(forget()).toMatch(/Only this node may have all acknowledged writes/);
  simulation.outcomeOf(replica.order((commands) => commands.failover('takeover', 'test', false)));
  simulation.run(100);
  expect(forget()).toBeNull();
});

test('two clusters that serve all slots do not merge, although they have reported no keys', () => {
  const simulation = new Simulation(1, {});
  const [first] = simulation.form(1, 1)[0]!;
  const others = simulation.hosts.splice(0);
  const [second] = simulation.form(1, 1)[0]!;
  simulation.hosts.push(...others);
  simulation.meet(first!, second!);
  simulation.run(3000);
  expect(simulation.hosts.map(({ node }) => node.store.state.nodes.size)).toEqual([2, 2, 2, 2]);
});

test('a source whose handover stays undecided stops serving the slots, and no others', () => {
  const { simulation, source, target, append } = cluster();
  append(source);
  simulation.filter = (_, envelope) =>
    asks(envelope, 'close-move') || asks(envelope, 'complete-move') ? 'taken' : 'pass';
  const argv = ['CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', `${SLOT}`, `${SLOT}`, 'NODE', target.id];
  source.server.deliver(() => source.server.migrations.migrate(argv, 'test'));
  simulation.until('the end of the pause', () => source.server.migrations.jobs[0]!.ended);
  expect([SLOT, SLOT + 1].map((slot) => source.server.serves(slot))).toEqual([false, true]);
  simulation.filter = null;
  simulation.verify();
  append(source);
});
