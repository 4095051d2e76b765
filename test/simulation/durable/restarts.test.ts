/** Stops, crashes and reboots: what a node's files count for afterwards, and that its shard comes back without an operator. */
import { describe, expect, test } from 'vitest';
import { siteOf, voterExposures } from '../../../src/controller/metadata/domains.js';
import { nodeOfVoter } from '../../../src/controller/metadata/state.js';
import { copyOf, type Persistence } from './data.js';
import type { Host } from './host.js';
import {
  cluster,
  commits,
  depose,
  failOver,
  rebootUnsynced,
  restart,
  SLOT,
  stepUntil,
  stop,
} from './script.js';
import { Simulation } from './simulation.js';

const lengthOf = ({ server }: Host) => server.lists.get(SLOT)?.length ?? 0;
const fullSyncs = (...hosts: Host[]) =>
  hosts.reduce((sum, { server }) => sum + server.replication.fullSyncs, 0);

function shardWith(persistence: Persistence, shards = 1, replicas = 2) {
  const simulation = new Simulation(1, {});
  const nodes = simulation.form(shards, replicas, () => persistence)[0]!;
  expect(commits(simulation, nodes[0]!, 100)).toBe(true);
  return { simulation, nodes, primary: nodes[0]!, replica: nodes[1]! };
}

function loadedKind(simulation: Simulation, host: Host) {
  simulation.separate([host]);
  host.start();
  simulation.until('the load', () => host.server.isLoaded);
  return host.node.copy.kind;
}

test.each([
  ['always', 'losePower', 'complete'],
  ['everysec', 'crash', 'complete'],
  ['everysec', 'losePower', 'partial'],
  ['rdb', 'crash', 'partial'],
] as const)('files kept with %s are, after %s, %s', (persistence, end, kind) => {
  const { simulation, replica } = shardWith(persistence);
  replica[end]();
  expect(loadedKind(simulation, replica)).toBe(kind);
});

describe.each(['everysec', 'rdb'] as const)('a clean stop with %s', (persistence) => {
  test('lets a rolling restart under writes do without a full sync', () => {
    const { simulation, nodes } = shardWith(persistence);
    for (const host of nodes) {
      stop(simulation, host);
      host.losePower();
      expect(commits(simulation, nodes.find(({ stance }) => stance === 'primary')!, 100)).toBe(true);
      host.start();
      simulation.untilSettled();
    }
    expect(fullSyncs(...nodes)).toBe(0);
    simulation.verify();
  });

  test('gives the restarted primary a new ID, which its replica continues', () => {
    const { simulation, primary, replica } = shardWith(persistence, 1, 1);
    const { id } = primary.server.replication;
    stop(simulation, replica, primary);
    restart(primary, replica);
    simulation.verify();
    expect([fullSyncs(primary, replica), replica.server.replication.id === id]).toEqual([0, false]);
  });

  test('lets the replica take over alone, and the former primary continue later', () => {
    const { simulation, primary, replica } = shardWith(persistence, 3, 1);
    stop(simulation, replica, primary);
    replica.start();
    simulation.until('the election', () => replica.stance === 'primary');
    primary.start();
    simulation.verify();
    expect(fullSyncs(primary)).toBe(0);
  });

  test('is forgotten before the next write, which a power loss may take', () => {
    const { simulation, primary, replica } = shardWith(persistence);
    stop(simulation, replica);
    const { aof } = copyOf(replica.directory);
    replica.start();
    simulation.untilSettled();
    expect(commits(simulation, primary, 100)).toBe(true);
    replica.losePower();
    replica.directory.aof = aof;
    expect(loadedKind(simulation, replica)).toBe('partial');
  });

  test.each(['append', 'rewrite'] as const)('does not vouch for what another program does: %s', (how) => {
    const { simulation, primary, replica } = shardWith(persistence, 1, 1);
    stop(simulation, replica, primary);
    primary.runOtherProgram(SLOT, how);
    restart(primary, replica);
    simulation.verify();
    expect([replica.stance, fullSyncs(primary)]).toEqual(['primary', 1]);
  });
});

test('a primary takes no write while the record of its clean stop cannot be erased', () => {
  const { simulation, primary } = shardWith('rdb', 5, 0);
  stop(simulation, primary);
  primary.isDiskFull = true;
  primary.start();
  simulation.until('the election', () => primary.stance === 'primary');
  expect(commits(simulation, primary)).toBe(false);
  primary.isDiskFull = false;
  expect(commits(simulation, primary, 3000)).toBe(true);
});

test('a power loss at any disk call of a rewrite leaves a complete copy, and the replaced base is none', () => {
  const { simulation, primary } = shardWith('always', 1, 0);
  const { aof } = copyOf(primary.directory);
  const kinds = new Set();
  primary.onDiskCall = () => {
    const { directory } = primary;
    primary.directory = {
      ...directory,
      controller: directory.controller!.slice(0, directory.controllerSynced),
    };
    kinds.add(primary.recovered!.copy.kind);
    primary.directory = directory;
  };
  primary.server.files.rewriteSoon();
  simulation.until('the rewrite', () => primary.directory.aof!.id !== aof!.id);
  primary.directory.aof = aof;
  expect([[...kinds], primary.recovered!.copy.kind]).toEqual([['complete'], 'partial']);
});

test('a directory that the server has left holds no complete copy', () => {
  const { primary } = shardWith('always', 1, 0);
  primary.server.shard.leaveDirectory();
  expect(primary.recovered!.copy.kind).toBe('partial');
});

test.each(['runs on', 'crashes'])(
  'a received snapshot survives its primary, if the replica %s during the load',
  (fate) => {
    const { simulation, primary } = shardWith('rdb', 3, 1);
    const replica = simulation.hosts[3]!;
    Object.assign(replica, { syncLoadMs: 8000, loadMode: 'file' });
    replica.order((commands) => commands.replicate(primary.id));
    simulation.until('the snapshot', () => replica.server.shard.data.link() === 'loading');
    restart(primary, simulation.hosts[1]!, ...(fate === 'crashes' ? [replica] : []));
    simulation.verify();
    expect([replica.stance, lengthOf(replica)]).toEqual(['primary', 1]);
  },
);

describe('a member that has stopped', () => {
  test.each(['a write', 'five seconds'])('is a candidate until %s', (end) => {
    const { simulation, primary, replica } = cluster(1, 2);
    stop(simulation, replica);
    simulation.run(1000);
    expect(simulation.shardOf(primary)!.candidates).toEqual([replica.id]);
    if (end === 'a write') expect(commits(simulation, primary, 50)).toBe(true);
    else simulation.run(4200);
    expect(simulation.shardOf(primary)!.candidates).toEqual([]);
  });

  test('is a candidate also if it was the primary', () => {
    const { simulation, primary, replica } = cluster(1, 2);
    stop(simulation, primary);
    expect(simulation.shardOf(replica)!.candidates).toEqual([primary.id]);
  });

  test('lets the writers have it dropped before it takes the majority along', () => {
    const { simulation, groups, primary, replica } = cluster(1, 2);
    stop(simulation, replica);
    groups[0]![2]!.stop();
    for (let i = 0; i < 10; i++) expect(commits(simulation, primary, 600)).toBe(true);
  });
});

describe('a primary that stops together with its only replica', () => {
  /** Writes go on until the replica has gone. The primary outlasts it, as when it waits for a slow client. */
  function outlastReplica(persistence: Persistence) {
    const simulation = new Simulation(1, {});
    let hosts = 0;
    const [primary, replica] = simulation.form(3, 1, () => (hosts++ === 0 ? persistence : 'always'))[0]!;
    expect(commits(simulation, primary!, 100)).toBe(true);
    primary!.server.deliver(() => primary!.server.shard.departure.begin(false));
    replica!.stop();
    while (replica!.process !== null) commits(simulation, primary!, 0.5);
    expect(primary!.stance).toBe('primary');
    return { simulation, primary: primary!, replica: replica! };
  }

  test.each(['none', 'rdb'] as const)('loses no acknowledged write with persistence %s', (persistence) => {
    const { simulation, primary, replica } = outlastReplica(persistence);
    commits(simulation, primary, 100);
    stop(simulation, primary);
    for (const host of [primary, replica]) host.start();
    simulation.verify();
    expect(lengthOf(replica)).toBe(lengthOf(primary));
  });

  test('takes writes again if its stop is cancelled', () => {
    const { simulation, primary } = outlastReplica('none');
    expect(commits(simulation, primary)).toBe(false);
    primary.server.deliver(() => primary.server.shard.departure.cancel());
    expect(commits(simulation, primary)).toBe(true);
  });

  test('takes writes to the end with an AOF', () => {
    const { simulation, primary } = outlastReplica('always');
    expect(commits(simulation, primary)).toBe(true);
  });
});

test.each([
  ['none', false],
  ['rdb', false],
  ['everysec', true],
] as const)(
  'a primary with persistence %s that stops after its only replica takes writes: %s',
  (persistence, takes) => {
    const { simulation, primary, replica } = shardWith(persistence, 3, 1);
    stop(simulation, replica);
    expect(commits(simulation, primary)).toBe(true);
    primary.server.deliver(() => primary.server.shard.departure.begin(false));
    expect(commits(simulation, primary)).toBe(takes);
  },
);

test('a primary that stops first admits a replica that is connecting, and hands over to it', () => {
  const { simulation, append, primary, replica } = cluster(3, 1);
  stop(simulation, replica);
  append(primary);
  replica.start();
  stepUntil(simulation, 'the start entry', () => replica.stance === 'replica');
  replica.server.freeze();
  simulation.clock.after(300, () => replica.server.thaw());
  stop(simulation, primary);
  expect(replica.stance).toBe('primary');
});

describe('the voters', () => {
  const votes = (simulation: Simulation, host: Host) =>
    simulation.state!.voters.map(nodeOfVoter).includes(host.id);

  function onMachines(shards: number, replicas: number, machines: string) {
    const { simulation } = cluster(shards, replicas, { nodeTimeout: 60_000 });
    const hosts = simulation.hosts.toSorted(
      (a, b) => Number(votes(simulation, b)) - Number(votes(simulation, a)),
    );
    for (const [i, host] of hosts.entries()) host.configure({ machine: machines[i] });
    simulation.run(1000);
    const exposures = () => {
      const nodes = [...simulation.state!.nodes.values()];
      return voterExposures(
        nodes.filter(({ id }) => votes(simulation, simulation.hostOf(id))).map(siteOf),
        nodes.map(siteOf),
      );
    };
    return { simulation, hosts, exposures };
  }

  test.each([
    ['aaabbbccc', 3, 2, 5],
    ['aaaabc', 3, 1, 3],
  ])('on the machines %s survive the loss of any one', (machines, shards, replicas, count) => {
    const { simulation, exposures } = onMachines(shards, replicas, machines);
    expect([exposures(), simulation.state!.voters.length]).toEqual([[], count]);
  });

  test('hand their votes over when they stop together', () => {
    const { simulation, hosts } = onMachines(3, 2, 'abcdefghi');
    const stopping = hosts.slice(0, 3);
    for (const host of stopping) host.stop();
    simulation.until('the stops', () => stopping.every(({ process }) => process === null));
    expect(stopping.filter((host) => votes(simulation, host))).toEqual([]);
  });

  test('do not gather on the machine that stops last', () => {
    const { simulation, hosts, exposures } = onMachines(3, 2, 'aaabbbccc');
    stop(simulation, ...hosts.slice(0, 6));
    expect(exposures()).toEqual([]);
  });
});

test('TAKEOVER works on a leader that has yet to notice the loss of its majority', () => {
  const { simulation, groups, primary, replica } = cluster(1, 2);
  depose(simulation, primary, groups[0]![2]!);
  for (const host of [primary, groups[0]![2]!]) host.losePower();
  expect(simulation.outcomeOf(failOver(replica, 'takeover'))).toBeNull();
});

test('a MEET from before a reset does not undo it', () => {
  const { simulation, groups } = cluster(3, 1);
  const [other, host] = groups[1]!;
  const { id } = host;
  const outcome = host.order(
    (commands) => commands.meet(other.ip, 6379, 16379, 'test') ?? commands.reset(true, 'test'),
  );
  host.server.deliver(() => simulation.meet(other, host));
  expect([simulation.outcomeOf(outcome), host.id === id]).toEqual([null, false]);
});

describe('a node says what it waits for', () => {
  const address = ({ ip }: Host) => `${ip}:6379`;

  test('a majority', () => {
    const { simulation, primary, replica } = cluster(1, 2);
    for (const host of simulation.hosts) host.crash();
    replica.start();
    simulation.run(7000);
    expect(replica.node.waits.current).toEqual({
      type: 'majority',
      voters: expect.arrayContaining([address(primary)]),
    });
    expect(
      simulation.lines.filter((line) => /held up.*Start more than half.*TAKEOVER/.test(line)),
    ).toHaveLength(1);
  });

  test('a node that may have newer data', () => {
    const { simulation, primary, replica } = cluster(3, 1);
    primary.crash();
    rebootUnsynced(replica);
    replica.start();
    simulation.run(5000);
    expect(replica.node.waits.current).toEqual({
      type: 'copies',
      absent: [address(primary)],
      best: address(replica),
      isComplete: false,
    });
  });

  test('consent to promote it, and the command that it names ends the wait', () => {
    const { simulation, primary, replica } = cluster(3, 1);
    replica.configure({ replicaNoFailover: true });
    simulation.run(100);
    primary.crash();
    simulation.run(3000);
    expect(replica.server.plane.topology.durableStatus.controller!.wait!.advice).toMatch(
      /^Send it CLUSTER FAILOVER FORCE/,
    );
    expect([simulation.outcomeOf(failOver(replica, 'force')), replica.node.waits.current]).toEqual([
      null,
      null,
    ]);
  });

  test('replicas, below min-replicas-to-write', () => {
    const { simulation, primary, replica } = cluster(3, 1, { minReplicas: 1 });
    stop(simulation, replica);
    expect(primary.node.waits.current).toEqual({ type: 'replicas', absent: [address(replica)] });
  });
});

test.each([0, 6000])('an idle primary keeps serving when its replicas stop %d ms apart', (apart) => {
  const { simulation, nodes, primary } = shardWith('always');
  for (const host of nodes.slice(1)) {
    stop(simulation, host);
    simulation.run(apart);
  }
  expect(commits(simulation, primary)).toBe(true);
});
