/** What a node saves before it votes, acknowledges or applies an entry, and what its leader decides on. */
import { expect, test } from 'vitest';
import { decodeSaved } from '../../../src/controller/file-format.js';
import { copyOf } from './data.js';
import type { Host } from './host.js';
import { asks, cluster, hold, restart } from './script.js';
import type { Simulation } from './simulation.js';

const LAST_SLOT = 16383;
const unassign = (host: Host) => host.order((commands) => commands.delSlots([LAST_SLOT]));
const assign = (host: Host) => host.order((commands) => commands.addSlots([LAST_SLOT]));

function threeVoters() {
  const { simulation } = cluster(3, 0);
  const leader = simulation.leader!;
  const [first, second] = simulation.hosts.filter((host) => host !== leader) as [Host, Host];
  return { simulation, leader, first, second };
}

test('each vote and acknowledgement is in the synced part of the file', () => {
  const { simulation, leader } = threeVoters();
  const seen = new Set<string>();
  simulation.filter = (_, { from, message }) => {
    if (message.type !== 'raft') return 'pass';
    const { controller, controllerSynced } = simulation.hostOf(from).directory;
    const { vote, base, entries } = decodeSaved(Buffer.concat(controller!.slice(0, controllerSynced)))!.saved
      .log;
    const { body, term, to } = message.raft;
    if (body.type === 'voted' && body.granted && !body.pre) expect(vote).toEqual({ term, votedFor: to });
    else if (body.type === 'appended' && body.ok)
      expect(base.index + entries.length).toBeGreaterThanOrEqual(body.index);
    else return 'pass';
    seen.add(body.type);
    return 'pass';
  };
  restart(leader);
  simulation.run(100);
  simulation.verify();
  expect([...seen].sort()).toEqual(['appended', 'voted']);
});

test('a voter that cannot save an entry does not acknowledge it', () => {
  const { simulation, leader, first, second } = threeVoters();
  simulation.run(2000);
  const { index } = simulation.state!;
  simulation.separate([first]);
  second.isDiskFull = true;
  unassign(leader);
  simulation.run(500);
  expect([second.node.store.raft.lastIndex, simulation.state!.index]).toEqual([index + 1, index]);
});

test('a leader that cannot save an entry steps down at once', () => {
  const { simulation, leader } = threeVoters();
  simulation.run(2000);
  leader.isDiskFull = true;
  unassign(leader);
  simulation.until('the failed save', () => leader.node.store.isFailing);
  expect(leader.node.store.raft.isLeader).toBe(false);
});

test('a sole voter that cannot save an entry neither applies nor sends it', () => {
  const { simulation, primary } = cluster(1, 1);
  simulation.run(2000);
  const { index } = simulation.state!;
  primary.isDiskFull = true;
  unassign(primary);
  simulation.run(500);
  expect(simulation.state!.index).toBe(index);
});

test('a sole voter does not learn an unsaved entry from the answer to its own heartbeat', () => {
  const { simulation, primary, replica } = cluster(1, 1);
  simulation.run(2000);
  const { index } = simulation.state!;
  const request = hold(simulation, (envelope) => asks(envelope, 'command'));
  unassign(replica);
  request.arrival();
  primary.isDiskFull = true;
  primary.server.freeze();
  request.release();
  primary.server.deliver(() => primary.node.session.hurry());
  primary.server.thaw('together');
  const { raft, state } = primary.node.store;
  expect([raft.lastIndex, state.index]).toEqual([index + 1, index]);
});

/** Counts the host's requests for votes. With `drops`, all of Raft's messages are lost. */
function countCampaigns(simulation: Simulation, { node }: Host, drops: boolean) {
  const seen = { requests: 0 };
  simulation.filter = (_, { message, process }) => {
    if (message.type !== 'raft') return 'pass';
    if (process === node.store.process && message.raft.body.type === 'vote') seen.requests++;
    return drops ? 'taken' : 'pass';
  };
  return seen;
}

test('a voter whose log is behind its state does not campaign', () => {
  const { simulation, leader, first } = threeVoters();
  simulation.run(2000);
  hold(simulation, ({ message }, to) => to === first && message.type === 'raft');
  simulation.outcomeOf(unassign(leader));
  const { store } = first.node;
  simulation.until('the update', () => store.state.index > store.raft.lastIndex);
  const seen = countCampaigns(simulation, first, true);
  simulation.run(3 * simulation.settings.nodeTimeout);
  expect(seen.requests).toBe(0);
});

test('a copy of a voter does not campaign while a leader answers', () => {
  const { simulation, first } = threeVoters();
  simulation.run(2000);
  const twin = simulation.addHost();
  twin.directory = copyOf(first.directory);
  twin.start();
  simulation.until('the leader', () => twin.node.session.isConnected);
  const seen = countCampaigns(simulation, twin, false);
  simulation.run(3 * simulation.settings.nodeTimeout);
  const { raft, state } = twin.node.store;
  expect([seen.requests, raft.lastIndex]).toEqual([0, state.index]);
});

test('the leader decides nothing while an entry is not committed', () => {
  const { simulation, leader, first, second } = threeVoters();
  simulation.outcomeOf(unassign(leader));
  simulation.run(50);
  const answers = hold(
    simulation,
    ({ message }) => message.type === 'raft' && message.raft.body.type === 'appended',
  );
  const outcomes = [first, second].map((host) => {
    const outcome = assign(host);
    simulation.run(100);
    return outcome;
  });
  answers.release();
  expect(outcomes.map((outcome) => simulation.outcomeOf(outcome))).toEqual([
    null,
    `Slot ${LAST_SLOT} is already busy`,
  ]);
});

test('a voter whose file was rolled back continues as another voter', () => {
  const { simulation, leader, first } = threeVoters();
  const [old, { key }] = [copyOf(first.directory), first.node.store.raft];
  simulation.outcomeOf(unassign(leader));
  simulation.run(50);
  first.crash();
  first.directory = old;
  first.start();
  simulation.run(100);
  simulation.verify();
  expect(simulation.state!.voters).not.toContain(key);
});

test.each(['a damaged line', "another node's content"])(
  'a voter whose file has %s continues as another voter',
  (fault) => {
    const { simulation, leader, first, second } = threeVoters();
    const { id } = first;
    const { key } = first.node.store.raft;
    for (const change of [unassign, assign]) simulation.outcomeOf(change(leader));
    simulation.run(50);
    first.crash();
    if (fault === 'a damaged line') first.directory.controller![1] = Buffer.from('damaged\n');
    else first.directory.controller = copyOf(second.directory).controller;
    first.start();
    expect([first.node.store.id, first.node.store.raft.key === key]).toEqual([id, false]);
    simulation.verify();
  },
);

test('a voter behind the compacted log takes the state of the snapshot', () => {
  const { simulation, leader, first } = threeVoters();
  first.crash();
  for (let i = 0; i < 130; i++) for (const change of [unassign, assign]) simulation.outcomeOf(change(leader));
  const { index } = simulation.state!;
  hold(simulation, ({ message }, to) => to === first && message.type !== 'raft');
  first.start();
  simulation.until('the snapshot', () => first.node.store.state.index >= index, 5000);
  expect(first.node.store.raft.baseIndex).toBe(leader.node.store.raft.baseIndex);
});

test('a leader that has stalled does not take the others for failed', () => {
  const { simulation, primary } = cluster(1, 1);
  simulation.run(2000);
  const { index } = simulation.state!;
  hold(simulation, () => true);
  primary.server.freeze();
  simulation.run(2 * simulation.settings.nodeTimeout);
  primary.server.thaw();
  expect(simulation.state!.index).toBe(index);
});

test('a node that accepts no connections does not become a voter', () => {
  const { simulation, leader } = threeVoters();
  const { voters } = simulation.state!;
  const added = [simulation.addHost(), simulation.addHost()];
  for (const host of added) {
    simulation.network.firewalled.add(host.ip);
    host.start();
    simulation.until('the start', () => host.server.isLoaded);
    simulation.meet(host, leader);
  }
  simulation.until('the meetings', () => simulation.state!.nodes.size === 5);
  simulation.run(20_000);
  expect(simulation.state!.voters).toEqual(voters);
  simulation.network.heal();
  simulation.untilSettled();
});

test('a voter that accepts no more connections is replaced', () => {
  const { simulation } = cluster(4, 0);
  const isVoter = (host: Host) => simulation.state!.voters.includes(host.node.store.raft.key);
  const voter = simulation.hosts.find((host) => isVoter(host) && host !== simulation.leader)!;
  simulation.network.firewalled.add(voter.ip);
  for (const socket of voter.server.sockets) socket.reset();
  simulation.until('the replacement', () => !isVoter(voter) && simulation.state!.voters.length === 3);
  expect(simulation.state!.nodes.get(voter.id)!.health).toBe('up');
});

test('a leader that is deposed ignores the messages for the leader that follow in the same turn', () => {
  const { simulation, leader, first } = threeVoters();
  simulation.run(5000);
  const { peers, store } = first.node;
  const body = { type: 'appended', ok: false, index: 0 } as const;
  const raft = { from: store.raft.key, to: leader.node.store.raft.key, term: store.raft.term + 1, body };
  const connection = { inbound: true, peerIp: first.ip, localIp: leader.ip };
  leader.server.deliver(() => {
    leader.node.received(connection, peers.envelope('', { type: 'raft', raft, image: null }));
    leader.node.received(connection, peers.envelope('', { type: 'cut-off', leader: leader.id }));
  });
  simulation.verify();
  expect(simulation.leader!.node.store.raft.term).toBeGreaterThan(raft.term);
});

test('former voters do not elect an old copy of the leader', () => {
  const { simulation } = cluster(4, 1);
  simulation.run(3000);
  const leader = simulation.leader!;
  const isVoter = ({ id }: Host) => simulation.state!.voters.some((key) => key.startsWith(id));
  const former = simulation.hosts.filter((host) => host !== leader && isVoter(host)).slice(0, 2);
  const backup = copyOf(leader.directory);
  for (const host of former) host.crash();
  simulation.until('their replacement', () => !former.some(isVoter) && simulation.state!.voters.length === 5);
  for (const host of former) host.start();
  simulation.untilSettled();
  expect([simulation.leader, former.some(isVoter)]).toEqual([leader, false]);
  const twin = simulation.addHost();
  twin.directory = backup;
  twin.start();
  simulation.run(10_000);
  expect([twin.node.store.raft.term, twin.stance]).toEqual([leader.node.store.raft.term, 'waiting']);
});
