/** `kvasir cluster import`: a standalone server sends its keys to their primaries with MIGRATE. */

import { parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { SLOTS } from '../../base/slots.js';
import type { Address } from '../../client/address.js';
import { databases, keysByDatabase } from '../../client/cluster/keys.js';
import { counted } from '../../client/cluster/node-state.js';
import { ClusterView } from '../../client/cluster/view.js';
import type { Requester, Value } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { isClusterNode, readInfo, requireDataServer } from '../../client/info.js';
import { ReconnectingConnection } from '../../client/reconnecting.js';
import { describeFit, fits, needIn, ROUGH, readNeed, readRoom } from '../../client/room.js';
import {
  type AccessOptions,
  accessOf,
  optionsOfSide,
  withAskedPassword,
  withoutCredentials,
} from '../access.js';
import { libraryName } from '../import/library.js';
import { requireNoImportBetween } from '../import/other-imports.js';
import type { UndoCopy } from '../undo/copy.js';
import { reportingInterruption } from '../undo/deletions.js';
import { checkUndoOptions, type UndoOptions } from '../undo/options.js';
import { PATIENCE_MS, Replicas } from '../undo/replicas.js';
import { requireHealthy } from './command-check.js';
import type { Context } from './context.js';
import { KeyImport } from './import-keys.js';
import type { MigrateOptions } from './import-target.js';
import { saveCopies } from './import-undo.js';
import { hidesRules } from './linked-series.js';

export interface ImportOptions extends AccessOptions, MigrateOptions, UndoOptions {
  readonly from: Address;
}

export const IMPORT_HELP = `
Without --copy, every key that has moved is deleted from the source. In contrast, \`kvasir import\`
leaves the source unchanged, verifies the copy and follows changes.
`;

/** Without this, MIGRATE COPY marks every key as recently used. Older servers refuse it. */
const NO_TOUCH = ['CLIENT', 'NO-TOUCH', 'ON'];

/** Returns false if a key was not imported. Such a key stays on the source. */
export async function runImport(context: Context, seed: Address, options: ImportOptions): Promise<boolean> {
  // Without --copy, it deletes from the source.
  checkUndoOptions({ ...options, flush: !options.copy });
  // The source shares the cluster's TLS options, but never gets its password.
  const own = await withAskedPassword(optionsOfSide(options, 'from'), 'Password of the source: ');
  const access = accessOf({ ...withoutCredentials(options), ...own, host: options.from.host }, 'from');
  const source = await ReconnectingConnection.open(options.from, access);
  try {
    const info = await readInfo(source).catch((error: unknown) => {
      const needsPassword = error instanceof NodeError && /\bNOAUTH /.test(error.detail);
      throw needsPassword
        ? new ToolError(`${error.message}\nGive the source's password with --from-password.`)
        : error;
    });
    requireDataServer(source.name, info);
    source.verify = async (reopened) => {
      // A SCAN cursor is valid only in the process that returned it. Another process would omit keys.
      if ((await readInfo(reopened)).run_id !== info.run_id)
        throw new NodeError(source.name, 'it has restarted or failed over. Repeat the import.');
      await reopened.request(NO_TOUCH);
    };
    if (await isClusterNode(source)) {
      throw new NodeError(source.name, 'the source must be a standalone server');
    }
    return await ClusterView.use(seed, context.access, (view) =>
      importKeys(context, seed, view, source, options),
    );
  } finally {
    source.close();
  }
}

async function importKeys(
  context: Context,
  seed: Address,
  view: ClusterView,
  source: Requester,
  options: ImportOptions,
): Promise<boolean> {
  const { report } = context;
  requireHealthy(context, view);
  if (!options.copy)
    await requireNoImportBetween(
      [source],
      view.primaries.map(({ connection }) => connection),
    );
  await warnOfLibraries(context, view, source);
  if (await hidesRules(source))
    report.warning('The source forbids TYPE and TS.INFO, so any time series lose their compaction rules.');
  await reportRoom(context, view, source);
  const counts = await keysByDatabase(source);
  const refusals = await refusedDatabases(view, counts.keys());
  const moving = [...counts].reduce((sum, [db, keys]) => sum + (refusals.has(db) ? 0 : keys), 0);
  if (!options.copy && moving > 0) {
    report.warning(
      `This deletes ${counted(moving, 'key')} from ${source.name}. To keep the source as it is, add --copy or use kvasir import.`,
    );
    // Ask only on a terminal, because scripts written for valkey-cli expect no question.
    const ask = process.stdin.isTTY && !context.yes && !context.dryRun;
    if (ask && !(await report.confirm(`Move the keys and delete them from ${source.name}?`))) return false;
  }
  let skipped = 0;
  for (const [db, keys] of counts) {
    if (refusals.has(db)) {
      report.warning(`Skipping database ${db}: ${refusals.get(db)}.`);
      skipped += keys;
      counts.delete(db);
    } else if (context.dryRun)
      report.step(
        `${options.copy ? 'Copying' : 'Moving'} ${counted(keys, 'key')} of database ${db} from ${source.name}`,
      );
  }
  if (context.dryRun) return true;
  await source.request(NO_TOUCH);
  const primaries = view.primaries.map(({ connection }) => connection);
  const replicas = await Replicas.of(primaries, context.access);
  const evictedBefore = await Promise.all([evictedKeys(primaries), evictedKeys([source])]);
  const hidesEvictions = (await statistics(primaries)).some((reply) => reply instanceof ReplyError);
  // A key is deleted once the primary has it, so a failover or an eviction could leave it on neither side.
  const savesSource =
    !options.copy &&
    (replicas.exist || hidesEvictions || (options.undoDir !== undefined && !options.replace));
  const { cluster: undo, source: moved } =
    moving > 0
      ? await saveCopies(context, { seed, primaries }, savesSource ? source : null, options)
      : { cluster: null, source: null };
  const keys = await KeyImport.of(view, source, counts, { ...options, hasUndo: undo !== null }, report);
  const lag = await transfer(context, keys, { undo, moved, replicas }, options);
  const { imported } = keys;
  skipped += keys.skipped;
  const evicted = (await evictedKeys(primaries)) - evictedBefore[0];
  const evictedOnSource = (await evictedKeys([source])) - evictedBefore[1];
  if (evictedOnSource > 0)
    report.warning(
      `The source has evicted ${counted(evictedOnSource, 'key')} meanwhile, which the cluster may lack.`,
    );
  if (evicted > 0)
    report.warning(
      `The cluster has evicted ${counted(evicted, 'key')} meanwhile, which may include its own. Raise its maxmemory.`,
    );
  if (lag !== null) report.warning(lag);
  const doubts = [
    lag === null ? replicas.describeFailed() : 'The cluster may lack moved keys.',
    evicted + evictedOnSource > 0 && 'It may have the evicted keys.',
    hidesEvictions && 'The cluster forbids INFO, so it may have evicted moved keys unnoticed.',
  ];
  moved?.release(doubts.find(Boolean) || null, report);
  undo?.release(
    skipped === 0 ? lag && 'The cluster may lack imported keys.' : 'Some keys were skipped.',
    report,
  );
  if (skipped === 0) report.ok(`${counted(imported, 'key')} imported.`);
  else report.error(`${counted(imported, 'key')} imported, ${skipped} skipped.`);
  return skipped === 0;
}

interface Safeguards {
  readonly undo: UndoCopy | null;
  /** The copy of the source. */
  readonly moved: UndoCopy | null;
  readonly replicas: Replicas;
}

/** Returns a sentence on the replicas that lack keys, or null. @throws ToolError, which says what was deleted */
async function transfer(
  { report, waitMs }: Context,
  keys: KeyImport,
  { undo, moved, replicas }: Safeguards,
  { copy }: ImportOptions,
): Promise<string | null> {
  let lag: string | null = null;
  /** It removes a copy of the source that is of no use. */
  const state = (remedy = 'Run it again to continue.'): string => {
    if (keys.isSourceWhole) moved?.remove();
    const advice = [
      moved && (keys.isSourceWhole ? 'The copy of the source is not needed, and was removed.' : moved.advice),
      undo?.advice,
    ];
    return [`The import is incomplete. ${remedy}`, keys.describeDeletions(false), ...advice]
      .filter(Boolean)
      .join('\n');
  };
  try {
    await reportingInterruption(
      () => state(),
      async () => {
        await keys.send();
        await keys.confirm();
        if (!copy) await undo?.withdrawFullUndo(report);
        await keys.deleteCopied();
        if (undo !== null || moved !== null) lag = await replicas.findLag(Math.min(waitMs, PATIENCE_MS));
      },
    );
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    const remedy = error.message.includes('DUMP payload version')
      ? "The cluster cannot read this source's values. Use kvasir import, which converts them."
      : undefined;
    throw new ToolError(`${error.message}\n${state(remedy)}`);
  }
  if (keys.describeDeletions(true) !== '') report.line(keys.describeDeletions(true));
  return lag;
}

/** Only warns, because it assumes that the keys spread evenly over the slots. */
async function reportRoom({ report }: Context, view: ClusterView, source: Requester): Promise<void> {
  const keys = await readNeed(source);
  for (const { connection, slots } of view.primaries) {
    const room = await readRoom(connection).catch((error: unknown) => {
      if (error instanceof NodeError) return null;
      throw error;
    });
    if (room === null) continue;
    const { bytes, tierable, logged } = needIn(room, keys);
    const share = slots.count / SLOTS;
    const need = {
      bytes: bytes * share,
      tierable: tierable && tierable * share,
      logged: logged * share,
      ...ROUGH,
    };
    report[fits(need, room, room.free) === 'yes' ? 'line' : 'warning'](describeFit(need, room, room.free));
  }
}

/** MIGRATE carries only keys. Names the source's function libraries that some primary lacks, or has with other code. */
async function warnOfLibraries({ report }: Context, view: ClusterView, source: Requester): Promise<void> {
  const libraries = await listLibraries(source);
  if (libraries.length === 0) return;
  const loaded = await Promise.all(view.primaries.map(({ connection }) => listLibraries(connection)));
  const missing = libraries.filter((library) => !loaded.every((others) => others.includes(library)));
  if (missing.length > 0)
    report.warning(
      `Function libraries are not imported: ${missing.map(libraryName).sort().join(', ')}. Load them on every primary, or use kvasir import.`,
    );
}

/** The code of each function library; none if the server lacks or forbids FUNCTION LIST. */
async function listLibraries(server: Requester): Promise<string[]> {
  const reply = await server.request(['FUNCTION', 'LIST', 'WITHCODE']);
  return Array.isArray(reply) ? reply.map((fields) => String((fields as Value[]).at(-1))) : [];
}

/** The reason for each database that a primary refuses. Valkey's MIGRATE would put such a key into another one. */
async function refusedDatabases(view: ClusterView, used: Iterable<number>): Promise<Map<number, string>> {
  const available = await databases(view.members[0]!.connection);
  const owners = view.primaries.filter(({ slots }) => slots.count > 0);
  const reasons = new Map<number, string>();
  for (const db of used) {
    if (db >= available) reasons.set(db, `cluster-databases is ${available}`);
    else if (db > 0)
      for (const { name, connection } of owners) {
        const reply = await connection.request(['SELECT', db]);
        if (reply instanceof ReplyError) reasons.set(db, `${name} answers "${reply.message}"`);
        else await connection.ask(['SELECT', 0]);
      }
  }
  return reasons;
}

const statistics = (servers: readonly Requester[]): Promise<Value[]> =>
  Promise.all(servers.map((server) => server.request(['INFO', 'stats'])));

/** A server that forbids INFO counts as 0. */
async function evictedKeys(servers: readonly Requester[]): Promise<number> {
  const replies = await statistics(servers);
  return replies.reduce<number>((sum, reply) => sum + Number(parseInfo(String(reply)).evicted_keys ?? 0), 0);
}
