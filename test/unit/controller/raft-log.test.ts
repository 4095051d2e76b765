/** Raft's log: matching, commits, changes of voters, snapshots, and what is saved. */
import { describe, expect, test } from 'vitest';
import { logOf, RaftGroup } from './raft-group.js';

function append(prevIndex: number, prevTerm: number, terms: number[], commit = 0, matched = 0) {
  const entries = terms.map((term, i) => ({ index: prevIndex + i + 1, term, data: null, voters: null }));
  return { type: 'append', prevIndex, prevTerm, entries, commit, matched } as const;
}

const appended = (ok: boolean, index: number) => ({ type: 'appended', ok, index }) as const;
const snapshot = (index: number, term: number) =>
  ({ type: 'snapshot', base: { index, term, voters: [...'abc'] } }) as const;
const follower = (...terms: number[]) => new RaftGroup('abc', { b: logOf('abc', ...terms) });

/** `a` leads term 3 with this log and its own first entry, and no append has arrived. */
function newLeader(...terms: number[]): RaftGroup {
  const group = new RaftGroup('abc', { a: { ...logOf('abc', ...terms), vote: { term: 2, votedFor: null } } });
  group.isLost = ({ body }) => body.type === 'append';
  group.timeOut('a');
  return group;
}

describe('log matching', () => {
  test.each([
    ['is empty', []],
    ['is shorter', [1, 1]],
    ['has a longer tail of an old term', [1, 1, 1, 1, 1, 1, 1]],
    ['has entries of other terms', [1, 2, 2, 3]],
    ['differs in the last entry', [1, 1, 4, 4]],
  ])("a log that %s becomes the leader's, on disk too", (_, terms) => {
    const group = new RaftGroup('abc', { a: logOf('abc', 1, 1, 4, 5), b: logOf('abc', ...terms) });
    group.timeOut('a');
    group.start('b');
    expect(group.terms('b')).toEqual([1, 1, 4, 5, 6]);
  });

  test('a follower far behind catches up over several messages', () => {
    const group = RaftGroup.led('abc');
    group.isolate('b');
    for (let i = 0; i < 200; i++) group.propose('a', `${i}`);
    group.isolate('');
    group.heartbeat('a');
    expect(group.server('b').committedAfter(0)).toEqual(group.server('a').committedAfter(0));
    expect(group.server('b').commitIndex).toBe(201);
  });

  test('a server that is not a voter yet forgets a silent leader', () => {
    const group = new RaftGroup('abc');
    group.start('d');
    group.ask('a', 'd', 1, append(0, 0, []));
    expect(group.server('d').leader).toBe('a');
    group.timeOut('d');
    expect(group.server('d').leader).toBeNull();
  });

  test('a delayed append does not shorten the log', () => {
    const group = follower(1, 1, 1);
    expect(group.ask('a', 'b', 1, append(0, 0, [1]))).toEqual([appended(true, 1)]);
    expect(group.terms('b')).toEqual([1, 1, 1]);
  });

  test('a follower with a shorter log than it has acknowledged stops taking part', () => {
    const group = RaftGroup.led('abc');
    const old = group.disks.get('b')!;
    group.propose('a', 'acknowledged');
    group.start('b', old);
    group.heartbeat('a');
    expect(group.server('b').rolledBack).toBe(true);
    expect(group.ask('c', 'b', 9, { type: 'vote', kind: 'transfer', lastIndex: 1, lastTerm: 1 })).toEqual([]);
  });
});

describe('commits', () => {
  test('an entry is committed once a majority has it', () => {
    const group = RaftGroup.led('abcde');
    group.isolate('ab');
    group.propose('a', 'x');
    expect([group.server('a').committedAfter(1), group.server('a').isReady]).toEqual([[], false]);
    group.isolate('abc');
    group.heartbeat('a');
    expect(group.server('a').committedAfter(1)).toMatchObject([{ data: 'x' }]);
  });

  test("an entry of an earlier term is committed only with one of the leader's own", () => {
    const group = newLeader(1, 2);
    group.ask('b', 'a', 3, appended(true, 2));
    expect(group.server('a').commitIndex).toBe(0);
    group.ask('b', 'a', 3, appended(true, 3));
    expect(group.server('a').commitIndex).toBe(3);
  });

  test.each([
    ['from an earlier term', 'b', 2, appended(true, 2)],
    ['that is a refusal', 'b', 3, appended(false, 2)],
    ['from a stranger', 'x', 3, appended(true, 2)],
    ['beyond the log', 'b', 3, appended(true, 3)],
  ])('an acknowledgement %s commits nothing', (_, from, term, body) => {
    const group = newLeader(1);
    group.ask(from, 'a', term, body);
    expect(group.server('a').commitIndex).toBe(0);
  });

  test('a follower commits only entries that it knows to match', () => {
    const group = follower(1, 1, 1);
    group.ask('a', 'b', 2, append(1, 1, [], 3));
    expect(group.server('b').commitIndex).toBe(1);
  });

  test("a follower's commit index does not go back with that of a new leader", () => {
    const group = follower(1, 1);
    group.ask('a', 'b', 1, append(2, 1, [], 2));
    group.ask('c', 'b', 2, append(2, 1, [2], 0));
    expect(group.server('b').commitIndex).toBe(2);
  });
});

describe('changes of voters', () => {
  test.each(['abcde', 'abd', 'abc', 'bc'])('abc do not become %s in one step', (voters) => {
    const raft = RaftGroup.led('abc').server('a');
    expect(() => raft.changeVoters([...voters])).toThrow(/one other voter/);
  });

  test("a change waits for an entry of the leader's own term", () => {
    const group = newLeader();
    expect(() => group.server('a').changeVoters([...'ab'])).toThrow(/first entry/);
    group.ask('b', 'a', 3, appended(true, 1));
    group.server('a').changeVoters([...'ab']);
    expect(group.server('a').voters).toEqual([...'ab']);
  });

  test('a change waits for the previous one', () => {
    const raft = RaftGroup.led('abc').server('a');
    raft.changeVoters([...'abcd']);
    expect(() => raft.changeVoters([...'abcde'])).toThrow(/previous change/);
  });

  test('a change needs a majority of the new voters', () => {
    const group = RaftGroup.led('abc');
    group.start('d');
    group.isolate('ab');
    group.server('a').changeVoters([...'abcd']);
    group.deliver();
    expect(group.server('a').commitIndex).toBe(1);
    group.isolate('c');
    group.heartbeat('a');
    expect([group.server('a').commitIndex, group.server('d').voters]).toEqual([2, [...'abcd']]);
  });

  test('a removed voter no longer counts', () => {
    const group = RaftGroup.led('abc');
    group.isolate('b');
    group.server('a').changeVoters([...'ab']);
    group.ask('c', 'a', 1, appended(true, 2));
    expect(group.server('a').commitIndex).toBe(1);
  });

  test('a change that is overwritten is undone', () => {
    const group = RaftGroup.led('abc');
    group.isolate('a');
    group.server('a').changeVoters([...'ab']);
    group.timeOut('b');
    group.isolate('');
    group.heartbeat('b');
    expect([group.terms('a'), group.server('a').voters]).toEqual([[1, 2], [...'abc']]);
  });
});

describe('snapshots', () => {
  test('a follower behind the compacted log gets its base with the voters, and saves it', () => {
    const group = RaftGroup.led('abcd');
    group.isolate('b');
    group.server('a').changeVoters([...'abc']);
    group.propose('a', 'compacted');
    group.server('a').compact(3);
    group.propose('a', 'kept');
    group.isolate('');
    group.heartbeat('a');
    group.start('b');
    expect(group.server('b').image).toMatchObject({
      base: { index: 3, term: 1, voters: [...'abc'] },
      entries: [{ index: 4, data: 'kept' }],
    });
    expect(group.server('b').committedAfter(2)).toBeNull();
  });

  test('a snapshot keeps the entries after a matching one', () => {
    const group = follower(1, 1, 1);
    expect(group.ask('a', 'b', 1, snapshot(2, 1))).toEqual([appended(true, 2)]);
    expect([group.server('b').lastIndex, group.server('b').commitIndex]).toEqual([3, 2]);
  });

  test('a snapshot replaces a log that conflicts with it', () => {
    const group = follower(1, 1, 1);
    group.ask('a', 'b', 2, snapshot(2, 2));
    expect(group.server('b').image).toMatchObject({ base: { index: 2, term: 2 }, entries: [] });
  });

  test.each([
    ['snapshot', snapshot(2, 1)],
    ['append', append(1, 1, [1, 1])],
  ])('a delayed %s from before the base changes nothing', (_, body) => {
    const group = follower();
    group.ask('a', 'b', 1, snapshot(5, 1));
    expect(group.ask('a', 'b', 1, body)).toMatchObject([{ ok: true }]);
    expect([group.server('b').lastIndex, group.server('b').commitIndex]).toEqual([5, 5]);
  });

  test('only committed entries are compacted', () => {
    const group = RaftGroup.led('abc');
    group.isolate('a');
    group.propose('a', 'uncommitted');
    group.server('a').compact(2);
    expect(group.server('a').baseIndex).toBe(1);
  });
});

describe('what the host must save before it answers', () => {
  test('a new term, and the entries from the first one that was replaced', () => {
    const raft = follower(1, 1, 1).server('b');
    raft.step({ from: 'a', to: 'b', term: 2, body: append(0, 0, [1, 2]) });
    expect(raft.unsaved).toMatchObject({ kind: 'tail', vote: { term: 2 }, entries: [{ index: 2, term: 2 }] });
    raft.beginSave();
    expect(raft.unsaved).toBeNull();
  });

  test('a save confirms neither later entries nor those that have replaced its own', () => {
    const raft = follower(1).server('b');
    const acknowledged = () => raft.takeMessages().map(({ body }) => body.type === 'appended' && body.index);
    raft.step({ from: 'a', to: 'b', term: 1, body: append(1, 1, [1]) });
    raft.beginSave();
    raft.step({ from: 'a', to: 'b', term: 1, body: append(2, 1, [1]) });
    raft.step({ from: 'a', to: 'b', term: 1, body: append(3, 1, []) });
    expect(acknowledged()).toEqual([1]);
    raft.confirmSave();
    expect(acknowledged()).toEqual([2]);
    raft.beginSave();
    raft.step({ from: 'c', to: 'b', term: 2, body: append(2, 1, [2]) });
    raft.confirmSave();
    expect(acknowledged()).toEqual([]);
    raft.beginSave();
    raft.confirmSave();
    expect(acknowledged()).toEqual([3]);
  });

  test('a vote leaves only after the save that has it', () => {
    const raft = follower(1).server('b');
    raft.beginSave();
    raft.step({
      from: 'a',
      to: 'b',
      term: 2,
      body: { type: 'vote', kind: 'normal', lastIndex: 1, lastTerm: 1 },
    });
    raft.confirmSave();
    expect(raft.takeMessages()).toEqual([]);
    raft.beginSave();
    raft.confirmSave();
    expect(raft.takeMessages()).toMatchObject([{ to: 'a', body: { type: 'voted', granted: true } }]);
  });

  test('a leader counts itself only for the entries that it has saved', () => {
    const raft = RaftGroup.led('abc').server('a');
    raft.propose('x');
    raft.beginSave();
    raft.step({ from: 'b', to: 'a', term: 1, body: { type: 'appended', ok: true, index: 2 } });
    expect(raft.commitIndex).toBe(1);
    raft.confirmSave();
    expect(raft.commitIndex).toBe(2);
  });

  test('nothing for a heartbeat', () => {
    const raft = follower(1).server('b');
    raft.step({ from: 'a', to: 'b', term: 1, body: append(1, 1, [], 1) });
    expect([raft.unsaved, raft.commitIndex]).toEqual([null, 1]);
  });

  test('a committed entry survives a restart of all servers and the loss of the leader', () => {
    const group = RaftGroup.led('abc');
    group.isolate('c');
    group.propose('a', 'committed');
    for (const key of 'abc') group.start(key);
    group.isolate('a');
    group.timeOut('c');
    expect(group.leaders).toBe('');
    group.timeOut('b');
    expect(group.server('b').committedAfter(1)).toMatchObject([{ data: 'committed' }, { data: null }]);
  });
});
