/** Raft's elections: votes, pre-votes, check-quorum and leadership transfer. */
import { describe, expect, test } from 'vitest';
import type { VoteKind } from '../../../src/controller/raft/types.js';
import { ELECTION_TIMEOUT, logOf, RaftGroup } from './raft-group.js';

const vote = (lastIndex = 0, lastTerm = 0, kind: VoteKind = 'normal') =>
  ({ type: 'vote', kind, lastIndex, lastTerm }) as const;
const voted = (granted: boolean, pre = false) => ({ type: 'voted', pre, granted }) as const;

/** `a` has won the pre-vote for term 1, and has no vote but its own. */
function withCandidate(voters: string): RaftGroup {
  const group = new RaftGroup(voters);
  group.isLost = ({ body }) => body.type === 'vote' && body.kind === 'normal';
  group.timeOut('a');
  return group;
}

describe('votes', () => {
  test.each([
    ['a', 'a', 'a'],
    ['abc', 'ab', 'a'],
    ['abc', 'a', ''],
    ['abcd', 'ab', ''],
    ['abcde', 'abc', 'a'],
    ['abcde', 'ab', ''],
  ])('of the voters %s, the part %s elects "%s"', (voters, part, leader) => {
    const group = new RaftGroup(voters);
    group.isolate(part);
    group.timeOut('a');
    expect(group.leaders).toBe(leader);
  });

  test.each([
    ['an equal log', 2, 2, true],
    ['a longer log', 3, 2, true],
    ['a shorter log with a later term', 1, 3, true],
    ['a shorter log', 1, 2, false],
    ['a longer log with an earlier term', 9, 1, false],
  ])('a candidate with %s', (_, lastIndex, lastTerm, granted) => {
    const group = new RaftGroup('abc', { b: logOf('abc', 2, 2) });
    expect(group.ask('a', 'b', 4, vote(lastIndex, lastTerm, 'pre'))).toEqual([voted(granted, true)]);
    expect(group.ask('a', 'b', 4, vote(lastIndex, lastTerm))).toEqual([voted(granted)]);
  });

  test('a server votes once in a term, also across a restart', () => {
    const group = new RaftGroup('abc');
    expect(group.ask('a', 'b', 1, vote())).toEqual([voted(true)]);
    group.start('b');
    expect(group.ask('c', 'b', 1, vote())).toEqual([voted(false)]);
    expect(group.ask('a', 'b', 1, vote())).toEqual([voted(true)]);
    expect(group.ask('c', 'b', 2, vote())).toEqual([voted(true)]);
  });

  test('a candidate has voted for itself', () => {
    const group = withCandidate('abc');
    group.start('a');
    expect(group.ask('b', 'a', 1, vote())).toEqual([voted(false)]);
  });

  test('a candidate counts each voter once, and no refusal or stranger', () => {
    const group = withCandidate('abcde');
    for (const from of 'bbxy') group.ask(from, 'a', 1, voted(true));
    group.ask('c', 'a', 1, voted(false));
    expect(group.leaders).toBe('');
    group.ask('d', 'a', 1, voted(true));
    expect(group.leaders).toBe('a');
  });

  test('a message for another voter key is ignored', () => {
    const raft = new RaftGroup('abc').server('b');
    raft.step({ from: 'a', to: 'c', term: 1, body: vote() });
    expect([raft.term, raft.takeMessages()]).toEqual([0, []]);
  });

  test('a server that is no voter, or that its host holds back, does not campaign', () => {
    const group = new RaftGroup('abc');
    group.start('x', logOf('abc'));
    group.timeOut('x');
    expect(group.ask('a', 'x', 0, { type: 'campaign' })).toEqual([]);
    group.mayCampaign = false;
    group.timeOut('a');
    expect(group.sent).toEqual([]);
  });
});

describe('pre-vote', () => {
  test('a server that is cut off keeps its term, and does not depose the leader on its return', () => {
    const group = RaftGroup.led('abc');
    group.isolate('c');
    for (let i = 0; i < 3; i++) {
      group.heartbeat('a');
      group.timeOut('c');
    }
    group.isolate('');
    group.heartbeat('a');
    expect([group.leaders, group.server('c').term, group.server('c').leader]).toEqual(['a', 1, 'a']);
  });

  test('granting one changes nothing', () => {
    const group = new RaftGroup('abc');
    for (const from of 'ac') expect(group.ask(from, 'b', 1, vote(0, 0, 'pre'))).toEqual([voted(true, true)]);
    expect(group.server('b').image.vote).toEqual({ term: 0, votedFor: null });
  });

  test('a late pre-vote is no vote', () => {
    const group = withCandidate('abc');
    for (const term of [1, 2]) group.ask('c', 'a', term, voted(true, true));
    expect([group.leaders, group.server('a').term]).toEqual(['', 1]);
  });

  test('a pre-vote for an earlier round does not start an election', () => {
    const group = withCandidate('abc');
    group.isolate('a');
    group.timeOut('a');
    group.ask('c', 'a', 1, voted(true, true));
    expect(group.server('a').term).toBe(1);
  });

  test('a refusal tells a server with the newest log and an old term of the current one', () => {
    const ahead = { ...logOf('abc', 1), vote: { term: 5, votedFor: null } };
    const group = new RaftGroup('abc', { a: logOf('abc', 1, 1), b: ahead });
    group.isolate('c');
    group.timeOut('a');
    group.timeOut('a');
    expect([group.leaders, group.server('a').term]).toEqual(['a', 6]);
  });
});

describe('check-quorum', () => {
  test('a leader steps down without a majority, and stays with one', () => {
    const group = RaftGroup.led('abc');
    for (const [isolated, leaders] of [
      ['c', 'a'],
      ['a', ''],
    ] as const) {
      group.isolate(isolated);
      for (let i = 0; i < 7; i++) group.heartbeat('a');
      expect(group.leaders).toBe(leaders);
    }
  });

  test('a server ignores candidates while it hears a leader', () => {
    const group = RaftGroup.led('abc');
    for (const to of 'ab')
      for (const kind of ['pre', 'normal'] as const)
        expect(group.ask('c', to, 9, vote(9, 9, kind))).toEqual([]);
    expect(group.leaders).toBe('a');
    group.now += ELECTION_TIMEOUT;
    expect(group.ask('c', 'b', 9, vote(9, 9))).toEqual([voted(true)]);
  });

  test('a leader that is known to be dead is replaced before the election timeout', () => {
    const group = RaftGroup.led('abc');
    group.isolate('a');
    for (const key of 'bc') group.server(key).leaderDied();
    group.heartbeat('b');
    expect(group.server('b').isLeader).toBe(true);
  });

  test('a deposed leader changes no log, and learns the term from the refusal', () => {
    const group = RaftGroup.led('abc');
    group.isolate('a');
    group.timeOut('b');
    group.isolate('');
    group.propose('a', 'late');
    expect([group.leaders, group.terms('c'), group.server('a').commitIndex]).toEqual(['b', [1, 2], 1]);
  });
});

describe('transfer', () => {
  test('the target is elected at once, although the others hear the leader', () => {
    const group = RaftGroup.led('abc');
    group.server('a').transferTo('b');
    group.deliver();
    expect([group.leaders, group.server('c').leader, group.server('b').term]).toEqual(['b', 'b', 2]);
  });

  test('a target that lags gets the log first', () => {
    const group = RaftGroup.led('abc');
    group.isolate('b');
    group.propose('a', 'missed');
    group.isolate('');
    group.server('a').transferTo('b');
    group.deliver();
    expect([group.leaders, group.terms('b')]).toEqual(['b', [1, 1, 2]]);
  });

  test('the leader takes no proposal meanwhile, and gives up after the election timeout', () => {
    const group = RaftGroup.led('abc');
    group.isolate('b');
    group.server('a').transferTo('b');
    group.heartbeat('a');
    expect(group.server('a').isReady).toBe(false);
    group.heartbeat('a');
    group.heartbeat('a');
    expect(group.server('a').isReady).toBe(true);
  });

  test.each(['a', 'x'])('%s, which is no other voter, is no target', (to) => {
    const raft = RaftGroup.led('abc').server('a');
    raft.transferTo(to);
    expect([raft.isReady, raft.takeMessages()]).toEqual([true, []]);
  });
});
