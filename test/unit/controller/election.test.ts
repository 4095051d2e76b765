/** Which node the controller makes a shard's primary. */
import { describe, expect, test } from 'vitest';
import { elect, needsFailover, type Report, type Waited } from '../../../src/controller/metadata/election.js';
import { endTerm } from '../../../src/controller/metadata/shard-rules.js';
import type { NodeRecord } from '../../../src/controller/metadata/state.js';
import { Topology } from './topology.js';

/** By node. A number is the offset of a complete copy from term 1. */
type Reports = Record<string, number | Partial<Report>>;

function reporter(topology: Topology, reports: Reports) {
  return ({ id }: NodeRecord): Report | undefined => {
    const report = reports[id];
    const usual = { stoppedIn: topology.shardOf(id).term, term: 1, offset: 0, complete: true };
    return report === undefined
      ? undefined
      : { ...usual, ...(typeof report === 'number' ? { offset: report } : report) };
  };
}

function outcome(topology: Topology, reports: Reports, waited: Waited = 'brief'): string {
  topology.edit((draft) => elect(draft, topology.shardOf('a'), reporter(topology, reports), waited));
  return topology.roles('a');
}

/** `a` was the primary of this set, and is gone. */
function orphaned(inSync = 'abc'): Topology {
  const topology = Topology.of('abc');
  topology.ask('a', topology.setInSync(inSync));
  topology.setHealth('a', 'gone');
  return topology;
}

function leaderless(inSync = 'abc'): Topology {
  const topology = orphaned(inSync);
  topology.edit((draft) => endTerm(draft, 'A'));
  return topology;
}

function restarted(inSync = 'abc'): Topology {
  const topology = orphaned(inSync);
  topology.restart('abc');
  return topology;
}

const incomplete = (offset: number) => ({ offset, complete: false });

test.each<[string, Topology | null, Reports, boolean]>([
  ['a member could take over', null, { b: 5 }, true],
  ['only a node outside the set reports', null, { c: 5 }, false],
  ['the only member is incomplete', null, { b: incomplete(5) }, false],
  ['the primary is up', Topology.of('abc'), { b: 5 }, false],
])('whether a term ends when %s', (_, given, reports, ends) => {
  const topology = given ?? orphaned('ab');
  expect(
    topology.edit((draft) => needsFailover(draft, topology.shardOf('a'), reporter(topology, reports))),
  ).toBe(ends);
});

describe('with members that are up', () => {
  test('the highest offset wins, and the silent member becomes a candidate', () => {
    expect(outcome(leaderless(), { b: 5, c: 6 })).toBe('c [bc] (a)');
  });

  test('a node outside the set does not win with a higher offset', () => {
    expect(outcome(leaderless('ab'), { b: 5, c: 6 })).toBe('b [b] (a)');
  });

  test('a member that has diverged does not win', () => {
    expect(outcome(leaderless(), { b: 5, c: incomplete(6) })).toBe('b [b] (ac)');
  });

  test('a report from before the member stopped replicating does not count', () => {
    expect(outcome(leaderless(), { b: { stoppedIn: 0 }, c: { stoppedIn: 1 } })).toBe('- [abc] ()');
  });

  test('a member that is up gets a moment to report', () => {
    expect(outcome(leaderless(), { b: 5 }, 'no')).toBe('- [abc] ()');
    expect(outcome(leaderless(), { b: 5 })).toBe('b [b] (ac)');
  });

  test.each(['leaving', 'noFailover'])(
    'a member with %s is passed over, and leaves the set if it is ahead',
    (flag) => {
      const topology = leaderless();
      topology.describe('c', { [flag]: true });
      expect(outcome(topology, { b: 5, c: 6 })).toBe('b [b] (ac)');
    },
  );

  test('the priority decides between equal offsets', () => {
    const topology = leaderless();
    topology.describe('b', { priority: 1 });
    expect(outcome(topology, { b: 5, c: 5 })).toBe('c [bc] (a)');
  });
});

describe('after all have restarted', () => {
  test('the newest copy wins, once all candidates have reported', () => {
    const topology = restarted();
    expect(outcome(topology, { a: 5, b: 5 })).toBe('- [] (abc)');
    expect(outcome(topology, { a: 5, b: 5, c: 6 })).toBe('c [c] (ab)');
  });

  test('after the timeout a complete candidate wins, and no other node', () => {
    expect(outcome(restarted('ab'), { b: 5 }, 'timeout')).toBe('b [b] (a)');
    expect(outcome(restarted('ab'), { b: incomplete(5), c: 4 }, 'timeout')).toBe('- [] (ab)');
  });

  test('a later term beats a higher offset', () => {
    expect(outcome(restarted('ab'), { a: 9, b: { term: 2, offset: 5 } })).toBe('b [b] (a)');
  });

  test('a copy that is further along in the same term beats files that only look complete', () => {
    expect(outcome(restarted('ab'), { a: 5, b: incomplete(6) })).toBe('b [b] (a)');
  });

  test('an incomplete copy does not beat a complete one with the same offset, or with none', () => {
    expect(outcome(restarted('ab'), { a: incomplete(5), b: 5 })).toBe('b [b] (a)');
    expect(outcome(restarted('ab'), { a: incomplete(5), b: 0 })).toBe('b [b] (a)');
  });

  test('a newer copy that may not lead holds up an older one until the timeout', () => {
    const topology = restarted('ab');
    topology.describe('b', { noFailover: true });
    for (const b of [6, incomplete(6)]) expect(outcome(topology, { a: 5, b })).toBe('- [] (ab)');
    expect(outcome(topology, { a: 5, b: 6 }, 'timeout')).toBe('a [a] (b)');
  });

  test('without a complete copy, the highest offset of all nodes wins', () => {
    const topology = restarted('ab');
    const reports = { a: incomplete(1), b: incomplete(2) };
    expect(outcome(topology, reports, 'timeout')).toBe('- [] (ab)');
    topology.describe('c', { leaving: true });
    expect(outcome(topology, { ...reports, c: 3 }, 'timeout')).toBe('- [] (ab)');
    topology.describe('c', { leaving: false });
    expect(outcome(topology, { ...reports, c: 3 })).toBe('c [c] (ab)');
  });
});

test('without a complete copy, a later term beats the longer log of a deposed primary', () => {
  const topology = restarted();
  outcome(topology, { a: incomplete(9), b: { ...incomplete(7), term: 2 }, c: { ...incomplete(0), term: 3 } });
  expect(topology.shardOf('a').primary).toBe('b');
});

test('without a complete copy, offsets decide if a copy does not know its term', () => {
  const topology = restarted();
  outcome(topology, { a: { ...incomplete(9), term: 0 }, b: { ...incomplete(7), term: 2 }, c: incomplete(0) });
  expect(topology.shardOf('a').primary).toBe('a');
});

test('without a complete copy, one that knows its term wins a tie', () => {
  const topology = restarted();
  outcome(topology, { a: { ...incomplete(7), term: 0 }, b: incomplete(7), c: incomplete(0) });
  expect(topology.shardOf('a').primary).toBe('b');
});
