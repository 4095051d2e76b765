/** Finds what the keys of a move have on their shard and would lack on the target: protection from eviction, users and functions. */
import { parseInfo, protectedDatabases } from '../../base/info-text.js';
import { printable } from '../../base/printable.js';
import { isWholeDatabase, NO_WHOLE_DATABASE } from '../../base/whole-databases.js';
import { type Definitions, readLibraries, readUsers } from '../cluster/differences.js';
import { formatSlots, type Move } from '../cluster/node-state.js';
import type { Member } from '../cluster/view.js';
import { databasesIn, readWholeLayout } from '../cluster/whole-databases.js';
import type { Requester } from '../connection.js';
import { NodeError } from '../errors.js';

interface Eviction {
  /** Those in `noeviction-databases`. */
  readonly listed: readonly number[];
  readonly policy: string;
}

async function readEviction(connection: Requester): Promise<Eviction> {
  const info = parseInfo(String(await connection.ask(['INFO', 'memory'])));
  return { listed: protectedDatabases(info), policy: info.maxmemory_policy ?? '' };
}

const [NO_KEYS, EXPIRING_KEYS, ALL_KEYS] = [0, 1, 2];

/** The keys of a database that can be evicted. A higher value includes the lower ones. */
function evictable({ listed, policy }: Eviction, db: number): number {
  if (policy === 'noeviction' || listed.includes(db)) return NO_KEYS;
  return policy.startsWith('volatile-') ? EXPIRING_KEYS : ALL_KEYS;
}

/** The users and roles that may reach one of the databases. A selector or a role can add databases to those of `db=`. */
function withAccess(definitions: Definitions, databases: readonly number[]): Definitions {
  return new Map(
    [...definitions].filter(([, rules]) => {
      if (/(^| )off( |$)/.test(rules)) return false;
      const own = / db=([\d,]+)/.exec(rules)?.[1]?.split(',').map(Number);
      return own === undefined || / (\(|roles?[=:])/.test(rules) || own.some((db) => databases.includes(db));
    }),
  );
}

/**
 * The application of a whole database does not notice a move, so the target must serve it as the source did, and any difference
 * is an obstacle. Other keys are on every shard already, and only get a warning.
 */
export async function compareShards(
  moves: readonly Move[],
  memberOf: (id: string) => Member,
): Promise<{ warnings: string[]; obstacles: string[] }> {
  const [warnings, obstacles] = [new Set<string>(), new Set<string>()];
  /** Reads both sides. Null if one refuses. */
  async function readBoth<T>(subject: string, { from, to }: Move, read: (node: Requester) => Promise<T>) {
    try {
      return [await read(memberOf(from.id).connection), await read(memberOf(to.id).connection)] as const;
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      warnings.add(`The ${subject} were not compared: ${error.message}`);
      return null;
    }
  }
  for (const move of moves) {
    const [from, to] = [move.from.name, move.to.name];
    const layout = await readWholeLayout([memberOf(move.from.id)]);
    const moved = databasesIn(layout, move);
    const unprotected = (databases: readonly number[]): string =>
      `${from} never evicts from database ${formatSlots(databases)}, but noeviction-databases does not protect that on ${to}. Give it the same setting first.`;

    const eviction = await readBoth('protected databases', move, readEviction);
    if (eviction !== null) {
      const [source, target] = eviction;
      const spread = source.listed.filter(
        (db) => !isWholeDatabase(layout?.firstWhole ?? NO_WHOLE_DATABASE, db) && !target.listed.includes(db),
      );
      if (spread.length > 0) warnings.add(unprotected(spread));
      const exposed = moved.filter((db) => evictable(target, db) > evictable(source, db));
      const kept = exposed.filter((db) => evictable(source, db) === NO_KEYS);
      if (kept.length > 0) obstacles.add(unprotected(kept));
      else if (exposed.length > 0)
        obstacles.add(
          `${from} evicts only keys with a TTL from database ${formatSlots(exposed)}, but ${to} evicts any key. Give it the same maxmemory-policy first.`,
        );
    }
    if (moved.length === 0) continue;

    const users = await readBoth('users', move, async (node) => withAccess(await readUsers(node), moved));
    const libraries = await readBoth('functions', move, readLibraries);
    const differing = ([source, target]: readonly [Definitions, Definitions], subjects: Iterable<string>) =>
      [...new Set(subjects)].filter((subject) => source.get(subject) !== target.get(subject));
    const subjects = [
      // A login that only the target has would gain access.
      ...(users ? differing(users, [...users[0].keys(), ...users[1].keys()]) : []),
      ...(libraries ? differing(libraries, libraries[0].keys()) : []),
    ];
    if (subjects.length > 0)
      obstacles.add(
        `The whole databases of ${from} would get other users or functions on ${to}: ${printable(subjects.join(', '))}. ` +
          'Make these equal on all nodes first, for example with "kvasir cluster call".',
      );
  }
  return { warnings: [...warnings], obstacles: [...obstacles] };
}
