/** Atomic slot migration: starts it on the source, and polls the source until it ends. */

import { parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { sleep } from '../../base/timers.js';
import { hasRecentFixes } from '../../base/valkey-versions.js';
import { ranges, type SlotSet } from '../../cluster/view/slot-set.js';
import { databases } from '../cluster/keys.js';
import { type Member, readMember } from '../cluster/view.js';
import type { Value } from '../connection.js';
import { NodeError } from '../errors.js';
import type { AskedServer } from '../room.js';

const POLL_MS = 100;

export interface Migration {
  readonly name: string;
  readonly operation: string;
  readonly slotRanges: string;
  readonly source: string;
  readonly target: string;
  /** Unix seconds. */
  readonly createdAt: number;
  readonly state: string;
  readonly message: string;
  /** Bytes that are still to be sent. */
  readonly remaining: number;
}

/** Whether the node supports atomic migration (Valkey 9.0 and later). @throws NodeError if the node refuses the query */
export async function migratesAtomically({ connection }: Member): Promise<boolean> {
  const reply = await connection.request(['CLUSTER', 'GETSLOTMIGRATIONS']);
  if (!(reply instanceof ReplyError)) return true;
  if (/unknown (sub)?command/i.test(reply.message)) return false;
  throw new NodeError(connection.name, reply.message);
}

/**
 * Whether an atomic migration may put writes into the wrong database. Before 9.0.7 and 9.1.3, a Valkey target passes the source's SELECTs on to its
 * replicas, and then forgets them. Such a source omits the SELECT after its snapshot, which only Kvasir makes up for.
 */
export async function mixesUpDatabases(from: Member, to: Member): Promise<boolean> {
  if ((await databases(from.connection)) === 1) return false;
  const target = await identify(to);
  if (target === 'kvasir') return false;
  const hasReplica = to.lines.some(({ primaryId }) => primaryId === to.id);
  return (await identify(from)) === 'faulty-valkey' || (target === 'faulty-valkey' && hasReplica);
}

async function identify({ connection }: Member): Promise<'kvasir' | 'fixed-valkey' | 'faulty-valkey'> {
  const info = parseInfo(String(await connection.request(['INFO', 'server'])));
  if (info.kvasir_version !== undefined) return 'kvasir';
  return hasRecentFixes(info.valkey_version ?? '') ? 'fixed-valkey' : 'faulty-valkey';
}

/**
 * Resolves when the target owns the slots.
 * @param onState called with the source's migration state after each poll
 * @throws NodeError also if the migration fails or is cancelled
 */
export async function moveAtomically(
  from: Member,
  to: Member,
  slots: SlotSet,
  onState: (state: string) => void,
): Promise<void> {
  const { connection } = from;
  const before = new Set((await migrations(from)).map(({ name }) => name));
  const parts = ranges(slots);
  await connection.ask(['CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', ...parts.flat(), 'NODE', to.id]);
  const wanted = parts.map(([first, last]) => `${first}-${last}`).join(' ');
  for (;;) {
    const ours = (await migrations(from)).find(
      ({ name, operation, target, slotRanges }) =>
        !before.has(name) && operation === 'EXPORT' && target === to.id && slotRanges === wanted,
    );
    if (ours === undefined) {
      // A source that gives away its last slot becomes a replica of the new owner, and drops its migration records with its data.
      const { slots: owned } = await readMember(to.connection);
      if ([...slots].every((slot) => owned.has(slot))) return;
      throw new NodeError(
        from.name,
        'the migration is no longer listed, and the target does not own the slots',
      );
    }
    const { state, message, remaining } = ours;
    if (state === 'success') return;
    if (state === 'failed' || state === 'cancelled') {
      const end = state === 'failed' ? 'has failed' : 'was cancelled';
      const why = message === '' ? '' : `: ${message}`;
      throw new NodeError(from.name, `the migration of slots ${wanted} to ${to.name} ${end}${why}`);
    }
    onState(remaining > 0 ? `${state}, ${(remaining / 2 ** 20).toFixed(1)} MB to send` : state);
    await sleep(POLL_MS);
  }
}

export async function migrations({ connection }: Pick<Member, 'connection'>): Promise<Migration[]> {
  const reply = await connection.ask(['CLUSTER', 'GETSLOTMIGRATIONS']);
  return (Array.isArray(reply) ? reply : []).map(parseMigration);
}

/** The running and recent ones. Null if the node lacks or forbids the command. */
export async function listMigrations(node: Pick<AskedServer, 'request'>): Promise<Migration[] | null> {
  const reply = await node.request(['CLUSTER', 'GETSLOTMIGRATIONS']);
  return Array.isArray(reply) ? reply.map(parseMigration) : null;
}

/** Whether it is an export that has not ended. */
export const isRunning = ({ operation, state }: Migration): boolean =>
  operation === 'EXPORT' && !['success', 'failed', 'cancelled'].includes(state);

export async function runningMigrations(primaries: readonly Member[]): Promise<Migration[]> {
  const lists = await Promise.all(primaries.map(({ connection }) => listMigrations(connection)));
  return lists.flatMap((list) => list ?? []).filter(isRunning);
}

/** `entry` is a map, which RESP2 sends as a flat array of names and values. */
function parseMigration(entry: Value): Migration {
  const fields = new Map<string, string>();
  const words = Array.isArray(entry) ? entry : [];
  for (let i = 0; i + 1 < words.length; i += 2) fields.set(String(words[i]), String(words[i + 1]));
  const field = (name: string) => fields.get(name) ?? '';
  return {
    name: field('name'),
    operation: field('operation'),
    slotRanges: field('slot_ranges'),
    source: field('source_node'),
    target: field('target_node'),
    createdAt: Number(field('create_time')),
    state: field('state'),
    message: field('message'),
    remaining: Number(field('remaining_repl_size') || 0),
  };
}
