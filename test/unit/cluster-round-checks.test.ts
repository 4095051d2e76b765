/**
 * The checks of test/torture/cluster-rounds detect lost and wrong data, and accept only the losses that
 * docs/reference/guarantees.md allows.
 */
import { describe, expect, test } from 'vitest';
import { type Event, Excuses, eventsInLog, type Witness } from '../torture/cluster-rounds/excuses.js';
import { History, type SlotData, type Write } from '../torture/cluster-rounds/history.js';

const PRIMARY = { host: 0, shard: 0 };
const REPLICA = { host: 3, shard: 0 };
const OTHER_SHARD = { host: 4, shard: 1 };
const UNCONFIRMED: Witness = { node: PRIMARY, sentAt: 100, confirmed: false };
const CONFIRMED: Witness = { ...UNCONFIRMED, confirmed: true };

describe('the history', () => {
  /** The log was a, b, with both acknowledged. a is a push, b a transfer, c refused, and d and e unknown. */
  function history(): History {
    const result = new History('slot');
    const writes: Write[] = [
      { value: 'a', sentAt: 1, acknowledgedAt: 2, outcome: 'acknowledged', pushes: true },
      {
        value: 'b',
        sentAt: 3,
        acknowledgedAt: 4,
        outcome: 'acknowledged',
        transfer: { from: 0, to: 1, amount: 5 },
      },
      { value: 'c', sentAt: 5, outcome: 'refused' },
      { value: 'd', sentAt: 1, outcome: 'unknown' },
      { value: 'e', sentAt: 1, outcome: 'unknown' },
    ];
    for (const write of writes) result.writes.set(write.value, write);
    for (const [start, value] of ['a', 'b'].entries())
      result.sightings.push({ ...UNCONFIRMED, start, values: [value] });
    return result;
  }
  const INTACT: SlotData = { log: ['a', 'b'], queue: ['a'], balances: [-5, 5, 0] };
  const lossesOf = (subject: History, data: Partial<SlotData>) =>
    subject.check({ ...INTACT, ...data }).map(({ kind, what }) => `${kind} ${what}`);

  test('a write without a reply may or may not have run', () => {
    expect(lossesOf(history(), {})).toEqual([]);
    expect(lossesOf(history(), { log: ['a', 'b', 'd'] })).toEqual([]);
  });

  test.each<[Partial<SlotData>, string]>([
    [{ log: ['a', 'b', 'b'] }, 'twice'],
    [{ log: ['a', 'b', 'c'] }, 'refused, but has run'],
    [{ log: ['a', 'b', 'z'] }, 'never written'],
    [{ log: ['b', 'a'] }, 'sent after its reply'],
    [{ log: ['a', 'd', 'b'] }, 'has moved'],
    [{ balances: [-5, 0, 0] }, 'half applied'],
    [{ queue: ['a', 'a'] }, 'the queue is'],
    [{ queue: [] }, 'no client got'],
  ])('rejects %j', (data, message) => {
    expect(() => lossesOf(history(), data)).toThrow(message);
  });

  test('reports acknowledged writes and seen writes that are gone', () => {
    const subject = history();
    subject.sightings.push({ ...UNCONFIRMED, start: 1, values: ['b', 'd'] });
    expect(lossesOf(subject, { log: ['a', 'e'], balances: [0, 0, 0] })).toEqual([
      'acknowledged slot: b',
      'seen slot: d',
    ]);
    expect(lossesOf(subject, { log: ['a'], balances: [0, 0, 0] })).toEqual(['seen slot: e']);
  });

  test('reports a pop that was undone or repeated', () => {
    const subject = history();
    const pop = { ...UNCONFIRMED, value: 'a' };
    subject.pops.push(pop);
    expect(lossesOf(subject, {})).toEqual(['acknowledged slot: the pop of a']);
    subject.pops.push(pop, pop);
    expect(lossesOf(subject, { queue: [] })).toEqual([
      'acknowledged slot: the pop of a, which was delivered again',
    ]);
  });
});

describe('excuses', () => {
  const at = (time: number, kind: Event['kind'], place: typeof PRIMARY): Event => ({ kind, ...place, time });
  const election = at(200, 'elected', REPLICA);
  const handover = at(200, 'handed-over', REPLICA);
  const crash = at(200, 'lost-copy', PRIMARY);

  test.each<[string, Event[], 'none' | 'unconfirmed' | 'all']>([
    ['nothing', [], 'none'],
    [
      'a partition without a failover',
      [at(50, 'cut-off', PRIMARY), at(90, 'marked-failed', PRIMARY)],
      'none',
    ],
    ['a plain failover', [handover], 'none'],
    [
      'a plain failover that the primary gave up',
      [handover, at(150, 'handover-timed-out', PRIMARY)],
      'unconfirmed',
    ],
    ['an election', [election], 'unconfirmed'],
    ['an election in another shard', [at(200, 'elected', OTHER_SHARD)], 'none'],
    ['an earlier election of the node that replied', [at(50, 'elected', PRIMARY)], 'none'],
    ['a crash of the primary', [crash], 'unconfirmed'],
    ['an earlier crash of the primary', [at(50, 'lost-copy', PRIMARY)], 'none'],
    ['a crash of a replica', [at(200, 'lost-copy', REPLICA)], 'none'],
    ['the election of a replica that crashed', [at(150, 'lost-copy', REPLICA), election], 'all'],
    ['a crash of a primary whose replica has failed', [at(150, 'marked-failed', REPLICA), crash], 'all'],
  ])('%s', (_, events, allowed) => {
    const excuses = new Excuses(events, [PRIMARY.host]);
    const excused = [UNCONFIRMED, CONFIRMED].map(
      (witness) => excuses.find(witness, new Set([0])) !== undefined,
    );
    expect(excused).toEqual([allowed !== 'none', allowed === 'all']);
  });

  test('the log tells a plain failover from a forced one', () => {
    const log = [
      'All primary replication stream processed, manual failover can start.',
      "Failover election won: I'm the new primary.",
      "Forced failover user request accepted (user request from 'id=1').",
      "Failover election won: I'm the new primary.",
    ].map((text) => `7:S 26 Dec 2026 01:02:03.456 * ${text}\n`);
    const time = new Date(2026, 11, 26, 1, 2, 3, 456).getTime();
    expect(eventsInLog(log.join(''), REPLICA, [])).toEqual([
      at(time, 'handed-over', REPLICA),
      at(time, 'elected', REPLICA),
    ]);
  });
});
