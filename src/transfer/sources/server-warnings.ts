/** What an import from a running server does not carry over, and what it does to that server. */

import { printable } from '../../base/printable.js';
import { ReplyError } from '../../base/reply-reader.js';
import { NO_WHOLE_DATABASE } from '../../base/whole-databases.js';
import { megabytes, readRoom } from '../../client/room.js';
import { builtInModule } from '../../commands/modules.js';
import { CommandTable, KNOWN_GROUPS } from '../../commands/registry.js';
import { CLOCK_TOLERANCE_MS, type Deployment } from '../server/deployment.js';
import { readIndexes } from '../server/indexes.js';
import { UNCHECKED_RULES } from '../server/series.js';
import { infoFields, type Reply, type Shard, text } from '../server/shard.js';

/** Applications notice when these differ. */
const COMPARED_SETTINGS = [
  'appendonly',
  'maxmemory',
  'maxmemory-policy',
  'noeviction-databases',
  'notify-keyspace-events',
];
/** Redis logs the creation of a key without these, so the target applies its own. */
const CREATION_SETTINGS = [
  'cf-bucket-size',
  'cf-expansion-factor',
  'cf-initial-size',
  'cf-max-iterations',
  'ts-compaction-policy',
  'ts-duplicate-policy',
  'ts-ignore-max-time-diff',
  'ts-ignore-max-val-diff',
  'ts-retention-policy',
];
const QUERIES_BY_LABEL = ['ts.mget', 'ts.mrange', 'ts.mrevrange', 'ts.queryindex'];

/** @param used The commands that the source's clients have used. */
function* seriesWarnings(
  source: Deployment,
  target: Deployment | null,
  used: readonly string[],
  shardsAnyKeys: boolean,
): Generator<string> {
  if (source.info.valkey_version === undefined && used.some((name) => /^ts\.(in|de)crby$/.test(name)))
    yield 'Redis replicates TS.INCRBY and TS.DECRBY without its clock. Unless clients give a TIMESTAMP, the increments during the import get the time at which they reach the target.';
  if (target === null || !shardsAnyKeys) return;
  // The check reads no values from such a source.
  if (source.readsTouchKeys && used.some((name) => name.startsWith('ts.'))) yield UNCHECKED_RULES;
  const refused = QUERIES_BY_LABEL.filter((name) => used.includes(name));
  if (refused.length > 0)
    yield `Clients of the source have used commands that a Kvasir cluster refuses: ${refused.join(', ').toUpperCase()}.`;
}

const UNIT_MS: Readonly<Record<string, number>> = { m: 1, s: 1000, M: 60_000, h: 3_600_000, d: 86_400_000 };

/** Redis reports numbers and durations in its own spelling. */
function normalized(name: string, value: string): string {
  if (name === 'ts-ignore-max-val-diff') return String(Number(value));
  if (name !== 'ts-compaction-policy') return value;
  return value.replace(/(\d+)([msMhd])/g, (_, count, unit) => String(count * UNIT_MS[unit]!)).toLowerCase();
}

/** A server's first replica starts its replication backlog, which counts against maxmemory. */
async function* backlogWarning(shard: Shard): AsyncGenerator<string> {
  const { repl_backlog_active, repl_backlog_size } = await shard.info('replication');
  const room = repl_backlog_active === '0' ? await readRoom(shard) : null;
  if (room === null || !(Number(repl_backlog_size) > room.free.memory)) return;
  const consequence = room.evicts === 'none' ? 'refuse writes' : 'evict keys';
  yield `The import starts a replication backlog of ${megabytes(Number(repl_backlog_size))} on ${shard.name}, which has ${megabytes(room.free.memory)} left. As that fills, the source may ${consequence}. Lower its repl-backlog-size, raise its maxmemory, or add --scan.`;
}

/** Hosted servers forbid some of these commands, so none of them is required. */
export async function* serverWarnings(
  source: Deployment,
  target: Deployment | null,
  scans: boolean,
): AsyncGenerator<string> {
  const from = source.shards[0]!;
  const to = target?.shards[0];
  const commands = new CommandTable(KNOWN_GROUPS);
  const stats = await source.each(async (shard) =>
    Object.keys(infoFields(await shard.request(['INFO', 'commandstats']))),
  );
  const used = [...new Set(stats.flat())].flatMap((field) => /^cmdstat_(.+)/.exec(field)?.[1] ?? []);
  const missing = used.filter((name) => commands.lookup(name) === undefined);
  if (missing.length > 0)
    yield `Clients of the source have used commands that Kvasir lacks: ${missing
      .map((name) => name.toUpperCase())
      .sort()
      .join(', ')}.`;
  // Whole databases take every command of a standalone server.
  const shardsAnyKeys =
    target?.clustered === true &&
    (target.firstWhole === NO_WHOLE_DATABASE ||
      [...(await source.occupiedDatabases())].some((db) => target.isSharded(db)));
  yield* seriesWarnings(source, target, used, shardsAnyKeys);

  if (source.readsTouchKeys)
    yield 'The source refuses CLIENT NO-TOUCH. A copy by SCAN makes its keys recently used; a copy by replication does not, but takes a second snapshot to verify.';

  for (const shard of source.shards) {
    if (!scans) yield* backlogWarning(shard);
    const failed = Number(infoFields(await shard.request(['INFO', 'stats'])).unexpected_error_replies);
    if (failed > 0)
      yield `Commands from the AOF or a primary that failed on ${shard.name}: ${failed}. Its log says what is missing.`;
  }

  // Every Valkey 9.1 has lua built in.
  const modules = (await from.list(['MODULE', 'LIST']))
    .map((fields) => text((fields as Reply[])[1]))
    .filter((name) => name !== 'lua' && !builtInModule(name));
  if (modules.length > 0)
    yield `Modules and their indexes do not carry over: ${printable(modules.join(', '))}.`;

  const indexes = await from.request(['FT._LIST']);
  if (Array.isArray(indexes) && indexes.length > 0) {
    const names = printable(indexes.map(text).join(', '));
    if (await target?.lacksCommand('FT.CREATE'))
      yield `The target lacks FT.CREATE, so these search indexes are left out: ${names}.`;
    else if (source.confinement === null)
      yield `A copy by SCAN would leave out these search indexes: ${names}. A snapshot brings them.`;
    else if ((await readIndexes(from)) === null)
      yield `These search indexes are left out: ${names}. An import of the source's RDB file brings them.`;
  }

  const functions = await from.request(['FUNCTION', 'LIST']);
  if (functions instanceof ReplyError && source.version >= 7 && source.confinement === null)
    yield `The source refuses FUNCTION LIST, so a copy by SCAN has no function libraries: ${functions.message}`;

  const known = ['default', ...((await to?.list(['ACL', 'USERS'])) ?? []).map(text)];
  const users = (await from.list(['ACL', 'USERS'])).map(text).filter((user) => !known.includes(user));
  if (users.length > 0)
    yield `ACL users are not copied: ${printable(users.join(', '))}. Create them on the target.`;

  if (shardsAnyKeys && !source.clustered)
    yield 'The target is a cluster. A command such as RENAME with keys in different slots stops the import.';
  if (target === null || to === undefined) return;
  const aheadMs = target.clockOffsetMs - source.clockOffsetMs;
  if (Math.abs(aheadMs) > CLOCK_TOLERANCE_MS)
    yield `Keys will expire ${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? 'early' : 'late'} on the target, because its clock differs from the source's.`;
  for (const name of [...COMPARED_SETTINGS, ...CREATION_SETTINGS]) {
    const [theirs, ours] = [await from.setting(name), await to.setting(name)];
    if (name === 'ts-compaction-policy' && theirs && shardsAnyKeys)
      yield 'In a cluster, ts-compaction-policy needs a hash tag in the key of each new series.';
    if (theirs === undefined || ours === undefined || normalized(name, theirs) === normalized(name, ours))
      continue;
    const advice = CREATION_SETTINGS.includes(name)
      ? ' Make them equal, or new keys will differ, which can stop the import.'
      : '';
    yield `${name} is '${theirs}' on the source and '${ours}' on the target.${advice}`;
  }
}
