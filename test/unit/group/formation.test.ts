/** Whose data a new group starts from, and which node may give up its data to join one. */
import { describe, expect, test } from 'vitest';
import { type Answer, chooseFounder, refuseJoining } from '../../../src/group/formation.js';
import { digestOf, holdingsOf } from '../../../src/group/holdings.js';
import type { Holdings } from '../../../src/group/standing.js';
import { Topology } from '../controller/topology.js';
import { answer, data, EMPTY, follows } from './standings.js';

const SERVING = { isServing: true };
const GIVEN_UP = { isGivenUp: true };
const WITNESS = { isWitness: true };
const DIFFERENT = /different data/;

function outcome(answers: readonly Answer[]): string {
  const chosen = chooseFounder(answers);
  return 'peer' in chosen ? chosen.peer.host : chosen.reason;
}

describe('the founder', () => {
  test.each<[string, Holdings, Holdings, RegExp]>([
    ['has data, if one node has', EMPTY, data('h', 0), /^b$/],
    ['is further along in a history', data('h', 5), data('h', 6), /^b$/],
    ['is either of two with equal data', data('h', 5, { digest: 'd' }), data('i', 5, { digest: 'd' }), /^a$/],
    ['is none of two histories', data('h', 5), data('i', 6), DIFFERENT],
    ['is not behind a node that it would replace', data('h', 5, SERVING), data('h', 6), DIFFERENT],
    ['is none of two that take writes', data('h', 5, SERVING), data('h', 5, SERVING), DIFFERENT],
    ['does not replace an empty node that takes writes', data('h', 5), { ...EMPTY, ...SERVING }, DIFFERENT],
    ['is a replica that is ahead of its primary', data('h', 5), data('h', 6, follows('a')), /^b$/],
    ['is none of two different replicas', data('h', 5, follows('b')), data('i', 6, follows('a')), DIFFERENT],
    [
      'is not a primary that may lack writes of its replica',
      data('h', 5),
      data('i', 6, follows('a')),
      DIFFERENT,
    ],
    [
      'is a primary whose replica was given up',
      data('h', 5),
      data('i', 6, { ...follows('a'), ...GIVEN_UP }),
      /^a$/,
    ],
    [
      'is a primary that replaces the data of its replica',
      data('h', 5, SERVING),
      data('i', 6, follows('a')),
      /^a$/,
    ],
    [
      'is a primary whose replica has equal data',
      data('h', 0, { digest: 'd' }),
      data('i', 6, { ...follows('a'), digest: 'd' }),
      /^a$/,
    ],
    ['is not empty, whatever was given up', EMPTY, data('h', 5, { ...follows('a'), ...GIVEN_UP }), /^b$/],
    [
      'is none of two that were given up for each other',
      data('h', 5, { ...follows('b'), ...GIVEN_UP }),
      data('i', 6, { ...follows('a'), ...GIVEN_UP }),
      DIFFERENT,
    ],
    [
      'has succeeded the server that a peer replicates',
      data('h', 5, SERVING),
      data('h', 6, follows('x')),
      /^a$/,
    ],
    [
      'has not succeeded it at an earlier offset',
      data('i', 9, { ...SERVING, includes: [{ id: 'h', offset: 5 }] }),
      data('h', 6, follows('x')),
      /not a peer/,
    ],
    ['waits while a peer replicates another server', EMPTY, data('h', 5, follows('x')), /not a peer/],
  ])('%s', (_, a, b, expected) => {
    expect(outcome([answer('a', a), answer('b', b)])).toMatch(expected);
  });

  test("does not replace the only copy of an emptied primary's data", () => {
    const replica = answer('b', data('h', 5, follows('a')));
    expect(outcome([answer('a'), replica, answer('c', data('i', 1))])).toMatch(DIFFERENT);
  });

  test('takes writes at the head of a chain of replicas', () => {
    const replicas = [answer('b', data('i', 9, follows('a'))), answer('c', data('j', 9, follows('b')))];
    expect(outcome([answer('a', data('h', 5, SERVING)), ...replicas])).toBe('a');
  });

  test('is the same in any order of the peers', () => {
    expect([outcome([answer('a'), answer('b')]), outcome([answer('b'), answer('a')])]).toEqual(['a', 'a']);
  });

  test('is no witness, and waits while a witness has data', () => {
    expect(outcome([answer('a', EMPTY, WITNESS), answer('b')])).toBe('b');
    expect(outcome([answer('a', data('h', 5), WITNESS), answer('b')])).toMatch(/witness a.* has data/);
  });
});

test.each<[string, Holdings, boolean]>([
  ['no data', EMPTY, true],
  ["an earlier part of the group's history", data('h', 4), true],
  ["a replica's copy of that history", data('h', 4, follows('x')), true],
  ['a later part', data('h', 6), false],
  ["a replica's copy that went on after the group's branched off", data('g', 4, follows('x')), false],
  ['data that a member is about to replace', data('i', 4, follows('a')), true],
  ['another history', data('i', 4), false],
  ["a replica's copy of another history", data('i', 4, follows('x')), false],
  ['data that it still takes writes for', data('h', 4, SERVING), false],
])('whether a node joins with %s', (_, ours, joins) => {
  const includes = [
    { id: 'h', offset: 5 },
    { id: 'g', offset: 3 },
  ];
  const member = answer('a', data('h', 5, { includes }), { image: Topology.of('a').state.image });
  expect(refuseJoining('b', ours, [member]) === null).toBe(joins);
});

test('a node with data does not join on the word of a member that is not in sync', () => {
  const topology = Topology.of('ca');
  topology.ask('c', topology.setInSync('c'));
  const member = answer('a', data('h', 5), { image: topology.state.image });
  expect(refuseJoining('b', data('h', 4), [member])?.reason).toMatch(/waiting for a data node/);
});

test('a node with data does not join on the word of a witness', () => {
  const refusal = refuseJoining('b', data('h', 4, follows('a')), [answer('a', EMPTY, WITNESS)]);
  expect(refusal?.reason).toMatch(/waiting for a data node/);
});

describe("a node's holdings", () => {
  /** A server without keys. */
  const nativeWith = (libraries: string[] = [], index = '') => ({
    cluster: { hasKeys: () => false, indexVersion: () => '0'.repeat(16) + index },
    debug: { digest: () => '' },
    info: { hasSearchIndexes: () => index !== '' },
    scripts: { libraries: () => libraries },
  });

  function holdings(replicaSide: object, isAsLoaded = false, native = nativeWith()) {
    const history = { id: 'h', offset: 9, secondId: 'g', secondOffset: 6 };
    const replication = { history, replicaSide: { primary: null, phase: 'none', ...replicaSide } };
    return holdingsOf(native as never, replication as never, isAsLoaded);
  }

  test('count functions and index definitions as data', () => {
    const servers = [nativeWith(), nativeWith(['library']), nativeWith([], 'one'), nativeWith([], 'other')];
    expect(servers.map((native) => holdings({}, false, native).hasData)).toEqual([false, true, true, true]);
    expect(new Set(servers.map((native) => digestOf(native as never, 1))).size).toBe(servers.length);
  });

  test('are at the position of the loaded file only until a client writes', () => {
    expect([holdings({}, true).position, holdings({}).position]).toEqual([
      { id: 'g', offset: 5 },
      { id: 'h', offset: 9 },
    ]);
  });

  test.each([
    ['has diverged', { phase: 'connected', diverged: true }],
    ['has never synchronized', { phase: 'connect', cached: false }],
  ])('have no position on a replica that %s', (_, fields) => {
    expect(holdings({ primary: follows('a').follows, ...fields })).toMatchObject({
      position: null,
      includes: [],
    });
  });
});
