/** Tracking an atomic migration to its end, against a source with scripted replies. */
import { describe, expect, test } from 'vitest';
import { ReplyError } from '../../../src/base/reply-reader.js';
import { slotSet } from '../../../src/client/cluster/node-state.js';
import type { Member } from '../../../src/client/cluster/view.js';
import type { Argument, Connection, Value } from '../../../src/client/connection.js';
import { NodeError } from '../../../src/client/errors.js';
import { migratesAtomically, moveAtomically } from '../../../src/client/moves/atomic.js';
import { node } from './plans.js';

const RANGES = '5-7 9-9';
const SLOTS = slotSet([5, 6, 7, 9]);

/** A node that replies to CLUSTER GETSLOTMIGRATIONS with each of `answers` in turn, and reports that it owns `slots`. */
function member(name: string, answers: Value[], sent: string[] = [], slots = ''): Member {
  const request = async (args: readonly Argument[]): Promise<Value> => {
    if (args[1] === 'GETSLOTMIGRATIONS') return answers.shift()!;
    if (args[1] === 'NODES') return `${name} 127.0.0.1:1@2 myself,master - 0 0 1 connected ${slots}\n`;
    sent.push(args.join(' '));
    return 'OK';
  };
  const connection = { name, request, ask: request } as unknown as Connection;
  return { ...node(name), address: { host: name, port: 1 }, busPort: 2, connection, lines: [] };
}

interface Job {
  readonly name?: string;
  readonly operation?: string;
  readonly target?: string;
  readonly ranges?: string;
  readonly state: string;
  readonly message?: string;
  readonly remaining?: number;
}

function job({
  name = 'new',
  operation = 'EXPORT',
  target = 'target',
  ranges = RANGES,
  ...rest
}: Job): Value {
  const { state, message = '', remaining = 0 } = rest;
  return [
    ...['name', name, 'operation', operation, 'slot_ranges', ranges, 'target_node', target],
    ...['source_node', 'source', 'create_time', 1, 'state', state, 'message', message],
    ...['cow_size', 0, 'remaining_repl_size', remaining],
  ];
}

/** @param answers the source's replies to CLUSTER GETSLOTMIGRATIONS */
async function move(...answers: Value[]): Promise<{ sent: string[]; states: string[] }> {
  return await moveTo(member('target', []), answers);
}

async function moveTo(target: Member, answers: Value[]): Promise<{ sent: string[]; states: string[] }> {
  const sent: string[] = [];
  const states: string[] = [];
  await moveAtomically(member('source', answers, sent), target, SLOTS, (state) => states.push(state));
  return { sent, states };
}

describe('a migration', () => {
  test('is started once, and its progress is reported until it succeeds', async () => {
    const { sent, states } = await move(
      [],
      [job({ state: 'snapshotting', remaining: 3 * 2 ** 20 })],
      [job({ state: 'replicating' })],
      [job({ state: 'success' })],
    );
    expect(sent).toEqual(['CLUSTER MIGRATESLOTS SLOTSRANGE 5 7 9 9 NODE target']);
    expect(states).toEqual(['snapshotting, 3.0 MB to send', 'replicating']);
  });

  test('is not confused with another one', async () => {
    const others = [
      job({ name: 'old', state: 'success' }),
      job({ state: 'success', operation: 'IMPORT' }),
      job({ state: 'success', target: 'somebody' }),
      job({ state: 'success', ranges: '5-7' }),
    ];
    const { states } = await move(
      [others[0]!],
      [...others, job({ state: 'connecting' })],
      [...others, job({ state: 'success' })],
    );
    expect(states).toEqual(['connecting']);
  });

  test.each([
    [
      { state: 'failed', message: 'Timed out' },
      'source: the migration of slots 5-7 9-9 to target has failed: Timed out',
    ],
    [{ state: 'cancelled' }, 'source: the migration of slots 5-7 9-9 to target was cancelled'],
  ])('that ends as %j is an error', async (end, message) => {
    await expect(move([], [job({ state: 'connecting' })], [job(end)])).rejects.toThrow(
      new NodeError('source', message.slice('source: '.length)),
    );
  });

  test('that the source no longer lists has succeeded if the target owns every slot, and is an error otherwise', async () => {
    const some = member('target', [], [], '5-7 10');
    await expect(moveTo(some, [[], []])).rejects.toThrow('source: the migration is no longer listed');
    const all = member('target', [], [], '0-7 9');
    expect((await moveTo(all, [[], []])).states).toEqual([]);
  });
});

test.each([
  ["ERR unknown subcommand 'GETSLOTMIGRATIONS'. Try CLUSTER HELP.", false],
  ["ERR Unknown subcommand or wrong number of arguments for 'GETSLOTMIGRATIONS'.", false],
])('a node that replies %j does not support atomic migration', async (reply, supported) => {
  expect(await migratesAtomically(member('old', [new ReplyError(reply)]))).toBe(supported);
});

test('NOPERM is an error, not a lack of support', async () => {
  const asked = migratesAtomically(member('strict', [new ReplyError('NOPERM no permissions')]));
  await expect(asked).rejects.toThrow('strict: NOPERM no permissions');
  expect(await migratesAtomically(member('able', [[]]))).toBe(true);
});
