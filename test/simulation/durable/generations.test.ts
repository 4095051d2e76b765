/** CLUSTER FAILOVER TAKEOVER with and without a majority, and meetings with other clusters. */
import { describe, expect, test } from 'vitest';
import type { Host } from './host.js';
import { cluster, commits, depose, failOver, hold, SLOT } from './script.js';
import { Simulation } from './simulation.js';

const generationOf = ({ node }: Host) => node.store.state.header.generation.number;
const takeOver = (simulation: Simulation, host: Host) =>
  expect(simulation.outcomeOf(failOver(host, 'takeover'))).toBeNull();

describe('a takeover', () => {
  test('with a leader is an ordinary entry', () => {
    const { simulation, replica } = cluster(3, 1);
    takeOver(simulation, replica);
    expect([replica.stance, generationOf(replica)]).toEqual(['primary', 0]);
  });

  test('waits for the election of a majority that answers', () => {
    const { simulation, replica } = cluster(3, 1, { nodeTimeout: 15_000 });
    depose(simulation, replica);
    simulation.leader!.losePower();
    simulation.run(10);
    takeOver(simulation, replica);
    expect(generationOf(replica)).toBe(0);
  });

  test('starts from the newest state that it can reach', () => {
    const { simulation, groups, replica } = cluster(3, 1);
    const informed = groups[1]![0]!;
    depose(simulation, replica, informed);
    hold(simulation, (_, to) => to === replica);
    simulation.outcomeOf(informed.order((commands) => commands.delSlots([0])));
    for (const host of simulation.hosts) if (host !== replica && host !== informed) host.losePower();
    simulation.run(50);
    // The informed node gives its state only when it is asked for it.
    hold(simulation, ({ message }, to) => to === informed && message.type === 'heartbeat');
    takeOver(simulation, replica);
    expect([generationOf(replica), replica.node.store.myShard!.slots[0]![0]]).toEqual([1, 1]);
  });

  test('works in every shard after the primaries are lost and the replicas have restarted', () => {
    const { simulation, groups } = cluster(3, 1);
    const replicas = groups.map(([, replica]) => replica!);
    for (const host of simulation.hosts) host.losePower();
    for (const host of replicas) host.start();
    simulation.separate([replicas[0]!]);
    simulation.run(100);
    takeOver(simulation, replicas[0]!);
    simulation.network.heal();
    simulation.until('the new generation', () => replicas.every((host) => generationOf(host) === 1));
    for (const host of replicas.slice(1)) takeOver(simulation, host);
    expect(replicas.map(({ stance }) => stance)).toEqual(['primary', 'primary', 'primary']);
  });

  test('elects nobody in a shard whose primary has not reported', () => {
    const { simulation, groups, replica } = cluster(3, 1);
    const [otherPrimary, otherReplica] = groups[1] as [Host, Host];
    depose(simulation, replica, otherReplica);
    simulation.separate([replica, otherReplica]);
    takeOver(simulation, replica);
    simulation.run(8000);
    expect([generationOf(otherReplica), otherReplica.stance, otherPrimary.stance]).toEqual([
      1,
      'replica',
      'primary',
    ]);
    expect(otherReplica.node.store.myShard).toMatchObject({ primary: otherPrimary.id, led: true });
  });

  test('does not undo a failover that the majority has made meanwhile in another shard', () => {
    const { simulation, append, groups, primary, replica } = cluster(3, 1);
    const founder = groups[1]![1]!;
    depose(simulation, founder);
    simulation.separate([founder]);
    takeOver(simulation, founder);
    failOver(replica, 'default');
    simulation.until('the switch', () => primary.stance === 'replica' && replica.server.serves(SLOT));
    append(replica);
    simulation.network.heal();
    simulation.until('rest', () => {
      expect([replica.stance, primary.stance]).toEqual(['primary', 'replica']);
      return simulation.unsettled === null;
    });
    simulation.verify();
  });

  test('stops a primary that was elected on the other side, which keeps its keys', () => {
    const { simulation, append, groups, replica } = cluster(1, 2);
    const elected = groups[0]![2]!;
    depose(simulation, replica);
    simulation.separate([replica]);
    takeOver(simulation, replica);
    simulation.outcomeOf(failOver(elected, 'force'));
    append(elected);
    simulation.network.heal();
    simulation.until('the new generation', () => generationOf(elected) === 1);
    expect([commits(simulation, elected, 3000), elected.stance]).toEqual([false, 'apart']);
    expect(elected.server.lists.get(SLOT)).toHaveLength(2);
  });
});

describe('a meeting', () => {
  function start(simulation: Simulation, wantsController: boolean): Host {
    const host = simulation.addHost();
    host.configure({ wantsController });
    host.start();
    simulation.run(200);
    return host;
  }

  test.each([
    ['a node with keys', 0],
    ['a cluster of several nodes', 1],
  ])('with gossip does not take the controller from %s', (_, replicas) => {
    const { simulation, groups } = cluster(1, replicas);
    const host = groups[0]!.at(-1)!;
    if (replicas > 0) host.server.lists.clear();
    simulation.meet(host, start(simulation, false));
    simulation.run(2000);
    expect(host.server.plane.controller).not.toBeNull();
    expect(simulation.lines.join('\n')).toContain('it does not follow the controller');
  });

  /** Lone nodes, the youngest first. */
  function strangers(count: number) {
    const simulation = new Simulation(1);
    return { simulation, hosts: Array.from({ length: count }, () => start(simulation, true)).reverse() };
  }

  test('of many older nodes goes straight to the oldest that has answered', () => {
    const { simulation, hosts } = strangers(6);
    const [youngest, ...others] = hosts as [Host, ...Host[]];
    const join = hold(simulation, ({ message }) => message.type === 'join');
    simulation.meet(youngest, others[0]!);
    join.arrival();
    for (const other of others.slice(1).reverse()) {
      simulation.meet(youngest, other);
      simulation.run(10);
    }
    join.release();
    simulation.until('the meetings', () => hosts.every(({ node }) => node.store.state.nodes.size === 6));
    expect(hosts.map(({ node }) => node.store.myself!.merges)).toEqual([2, 1, 1, 1, 1, 0]);
  });

  test('does not count towards the timeout of a command', () => {
    const { simulation, hosts } = strangers(3);
    const [youngest, middle, oldest] = hosts as [Host, Host, Host];
    simulation.filter = (_, { message }, deliver) => {
      if (message.type !== 'join') return 'pass';
      simulation.clock.after(3000, deliver);
      return 'taken';
    };
    simulation.meet(youngest, middle);
    simulation.run(100);
    simulation.meet(youngest, oldest);
    expect(simulation.outcomeOf(youngest.order((commands) => commands.addSlots([SLOT])))).toBeNull();
  });

  test('stops the cluster that has ended from taking writes, whose slots may go to the other one', () => {
    const { simulation, primary } = cluster(1, 0);
    const guest = start(simulation, true);
    simulation.outcomeOf(guest.order((commands) => commands.addSlots([SLOT])));
    const request = hold(simulation, ({ message }) => message.type === 'join');
    expect(guest.server.serves(SLOT)).toBe(true);
    simulation.meet(guest, primary);
    request.arrival();
    expect(guest.server.serves(SLOT)).toBe(false);
  });
});
