/** `kvasir backup restore`: replays each piece by itself into an RDB file, and installs or imports the result. */

import {
  chmodSync,
  constants,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { readManifest } from '../../backup/archive/chain-reader.js';
import { ALL_SLOTS, firstWholeOf } from '../../backup/archive/manifest.js';
import { recordedTier } from '../../backup/archive/tier-settings.js';
import type { Piece } from '../../backup/archive/timeline.js';
import { fromUtf8 } from '../../base/bytes.js';
import { counted } from '../../base/counted.js';
import { globMatch } from '../../base/glob.js';
import { type Slots, subtract } from '../../base/slots.js';
import { syncDirectory, syncFile } from '../../base/sync-directory.js';
import { isWholeDatabase, slotOfWholeDatabase } from '../../base/whole-databases.js';
import { ToolError } from '../../client/errors.js';
import { keySlot } from '../../client/key-slot.js';
import { SlotSet } from '../../cluster/view/slot-set.js';
import type { DataRecord } from '../../native/import.js';
import { markOfSnapshot, recordName } from '../../persistence/choice/facts.js';
import { covers, formatRecord } from '../../persistence/choice/record.js';
import { unixTime } from '../../persistence/effects.js';
import type { Policy } from '../../transfer/policy.js';
import { planRestore } from '../../transfer/restore.js';
import { isUndoCopy } from '../../transfer/save/shard-copy.js';
import { Deployment } from '../../transfer/server/deployment.js';
import { describeKey } from '../../transfer/server/key-state.js';
import { libraryConflict, libraryName } from '../../transfer/server/library.js';
import { RdbFile, type RdbSelection } from '../../transfer/sources/rdb-file.js';
import { Writer } from '../../transfer/write/writer.js';
import { type AccessOptions, endpointOf, parseServerWithDatabase, withAskedPassword } from '../access.js';
import { runUntilSignal } from '../interruption.js';
import type { Report } from '../report.js';
import {
  checkUndoOptions,
  checkUrlDatabase,
  confinementOf,
  policyOf,
  type TransferOptions,
} from '../transfer-options.js';
import { howToContinue } from './advice.js';
import {
  createAof,
  downloadSnapshot,
  type FileNames,
  fileNames,
  type ReplayContext,
  replay,
} from './replay.js';
import {
  countKeys,
  footprintOf,
  type ScratchServer,
  withScratchDirectory,
  withScratchServer,
} from './scratch.js';
import { type Footprint, placeMergedTier, temporaryParent } from './scratch-tier.js';
import {
  flushedDatabases,
  formatSlots,
  onlyDeployment,
  openArchive,
  requireNamedFlush,
  type SelectOptions,
  selectPieces,
} from './select.js';
import { findPrimary } from './target.js';

export interface RestoreOptions extends Omit<SelectOptions, 'db'>, AccessOptions, TransferOptions {
  readonly dir?: string;
  readonly match?: readonly string[];
  readonly dryRun?: boolean;
  readonly tierDir?: string;
  readonly config?: string;
}

const DRY_RUN = 'This was a dry run. Nothing was written.';
const CONFLICT_REMEDY = '--keep-existing leaves them as they are, and --replace overwrites them.';
const NO_MATCH = 'No key matches at that time. Nothing was written.';
const NO_KEYS =
  'The backup has no keys at that time. If the server was flushed or started empty, choose an earlier time from "kvasir backup list" with --at.';

interface Job extends Omit<ReplayContext, 'scratch'> {
  readonly pieces: readonly Piece[];
  /** The IDs under which the deployment has written. */
  readonly writers: ReadonlySet<string>;
  readonly options: RestoreOptions;
}

export async function restore(
  source: string,
  target: string | undefined,
  options: RestoreOptions,
  report: Report,
): Promise<void> {
  const { dir, match, flush, replace, config } = options;
  if ((dir === undefined) === (target === undefined))
    throw new ToolError('Name either a running target, or a new directory with --dir.');
  if (dir !== undefined && (flush || replace || options.keepExisting))
    throw new ToolError(
      '--flush, --replace and --keep-existing are for a running target. --dir needs a new or empty directory.',
    );
  if (options.keepExisting && (flush || replace))
    throw new ToolError('--keep-existing contradicts --flush and --replace.');
  if (match !== undefined && flush)
    throw new ToolError('--flush would also delete the keys that --match leaves out. Use --replace.');
  checkUndoOptions(options);
  const archive = await openArchive(source, options);
  const chains = onlyDeployment(archive);
  const pieces = selectPieces(archive, chains, options, report);
  const wholeSlot = await slotOfRestoredDatabase(archive.store, pieces[0]!, options.db?.from);
  if (flush && options.chain !== undefined && subtract(wholeSlot ?? ALL_SLOTS, pieces[0]!.slots).length > 0)
    throw new ToolError(
      '--flush would also delete the keys of the other shards, which --chain leaves out. Use --replace.',
    );
  const unflushed = pieces.reduce(
    (left, { slots }) => subtract(left, slots),
    wholeSlot ?? pieces[0]!.span.assigned,
  );
  if (options.beforeFlush && unflushed.length > 0)
    report.warning(
      `Leaving out ${formatSlots(unflushed)}, which have no flush in that second. If "kvasir backup list" shows theirs at another time, repeat this with that time.`,
    );
  if (options.beforeFlush && (flush || dir !== undefined) && unflushed.length > 0)
    throw new ToolError(
      '--flush and --dir need all shards, but only some were flushed in that second. Use --at without --before-flush.',
    );
  if (options.beforeFlush && (flush || replace)) requireNamedFlush(pieces[0]!, options.at);
  const saved = pieces[0]!.chain.database;
  const job = {
    store: archive.store,
    pieces,
    writers: new Set(chains.map(({ id }) => id)),
    options: saved === undefined ? options : { db: { from: saved, to: saved }, ...options },
    config,
    tierDir: options.tierDir,
    report,
  };
  await (dir === undefined ? fillTarget(target!, job) : writeDirectory(dir, job));
}

/** The one slot that a restore of `db` needs. Null unless that database is whole in the backup. */
async function slotOfRestoredDatabase(
  store: Job['store'],
  { chain }: Piece,
  db: number | undefined,
): Promise<Slots | null> {
  if (db === undefined || !isWholeDatabase(firstWholeOf(await readManifest(store, chain.name)), db))
    return null;
  const slot = slotOfWholeDatabase(db);
  return [[slot, slot]];
}

async function fillTarget(name: string, job: Job): Promise<void> {
  const { options, report } = job;
  const { db, ...server } = parseServerWithDatabase(name);
  const overwrites = Boolean(options.flush || options.replace);
  if (server.host === undefined && overwrites)
    throw new ToolError('With --flush or --replace, the URL of the target must name its host.');
  if (db !== undefined) checkUrlDatabase('target', db, options.db);
  const { db: pair, ...given } = options;
  const confinement = confinementOf('target', pair);
  const endpoint = endpointOf(await withAskedPassword({ ...server, ...given }));
  // A wrong address or password shows before the download.
  await findPrimary(endpoint, confinement);
  const parent = await temporaryParent(job.store, job.pieces);
  await withScratchDirectory(parent, async (scratch) => {
    const { file, strays } = await replayAll(
      job,
      scratch,
      options.beforeFlush && !options.flush && pair === undefined ? flushedDatabases : undefined,
    );
    const fill = async (target: Deployment): Promise<void> => {
      const allowsEviction = pair === undefined && (options.flush || (await target.isEmpty()));
      const infos = await target.each((shard) => shard.info('backup'));
      const isOwnBackup = infos.some(({ backup_id: id = '' }) => job.writers.has(id));
      const selected =
        pair === undefined ? file.filter(await libraryFilter(target, job, isOwnBackup)) : file.confine(pair);
      const policy: Policy = {
        ...policyOf(options),
        onUnsupported: 'fail-last',
        undoDir: options.undoDir ?? parent,
        allowsEviction,
        // The undo must be able to empty a database again.
        allowsEmptySource: pair?.from === pair?.to && pair?.to === job.pieces[0]!.chain.database,
        conflictRemedy: CONFLICT_REMEDY,
      };
      const transfer = await planRestore(selected, target, policy, report);
      const { keys, expired, differing } = transfer.plan;
      if (keys === 0 && options.match !== undefined) throw new ToolError(NO_MATCH);
      if (keys === 0 && options.beforeFlush)
        throw new ToolError(
          'That flush deleted no keys. Use --at with the time of an earlier one, without --before-flush. Nothing was written.',
        );
      if (keys === expired && options.flush && job.pieces.some(({ span }) => span.end > 0))
        throw new ToolError(
          'The backup has no keys at that time, or only expired ones, so --flush would only empty the target. See "kvasir backup list". Nothing was written.',
        );
      if (keys === 0) report.warning(NO_KEYS);
      if (options.dryRun) return report.ok(DRY_RUN);
      const advice = (isFlushed: boolean): string =>
        howToContinue(job.pieces, options, { isOwnBackup, isFlushed });
      // A tool that is killed can give no advice.
      if (isOwnBackup) report.line(`If this is interrupted: ${advice(true)}`);
      const { isVerified, isReplicated } = await runUntilSignal(transfer, {
        advise: ({ isFlushed }) => `The restore is incomplete. ${advice(isFlushed)}`,
      });
      if (strays.size > 0)
        throw new ToolError(
          `Keys in slots that their node did not own: ${strays.size}, such as ${[...strays][0]}. They are not restored. Everything else is on the target.`,
        );
      report.ok(`The restore is complete${isVerified && isReplicated ? ' and verified' : ''}.`);
      if (options.keepExisting && differing > 0)
        report.warning(
          `Not restored, because the target has another value: ${counted(differing, 'key')}. A queue or counter among them may not match the restored keys; restore it with --replace --match while its clients are stopped.`,
        );
    };
    await findPrimary(endpoint, confinement)
      .then((primary) => Deployment.use(primary, fill, confinement))
      .finally(() => file.close());
  });
}

/**
 * A flush deletes no function library, so undoing it changes none. Another deployment gets those that it lacks, as does any
 * target with --keep-existing.
 */
async function libraryFilter(
  target: Deployment,
  { options, report }: Job,
  isOwnBackup: boolean,
): Promise<RdbSelection['keeps']> {
  if (!options.beforeFlush && !options.keepExisting) return () => true;
  const present = await target.libraries();
  const wasFlushed = options.beforeFlush && isOwnBackup;
  const reported = new Set(present);
  return ({ kind, data }) => {
    if (kind !== 'library') return true;
    const library = data.toString('latin1');
    if (!wasFlushed && libraryConflict(library, present) === null) return true;
    if (!reported.has(library))
      report.line(`Function library '${libraryName(library)}' has changed since, and is not restored.`);
    reported.add(library);
    return false;
  };
}

async function writeDirectory(dir: string, job: Job): Promise<void> {
  const { pieces, options, report } = job;
  const { time } = pieces[0]!;
  const manifests = await Promise.all(pieces.map(({ chain }) => readManifest(job.store, chain.name)));
  const chain = manifests[0]!;
  const names = fileNames(job.config);
  const existed = existsSync(dir);
  if (existed) requireEmpty(dir);
  const write = async (scratch: string): Promise<number> => {
    const install = (server: ScratchServer): number => {
      const keys = countKeys(server);
      if (keys === 0 && options.match !== undefined) throw new ToolError(NO_MATCH);
      if (keys === 0 && options.db !== undefined)
        throw new ToolError(`The backup has no keys in database ${options.db.from}. Nothing was written.`);
      if (keys === 0) report.warning(NO_KEYS);
      if (options.dryRun) return keys;
      report.step('Saving');
      installFiles(server.save(), scratch, dir, names);
      return keys;
    };
    if (chain.kind !== 'cluster' && options.match === undefined && options.db === undefined)
      return replay(pieces[0]!, { ...job, scratch }, install);
    const { file, footprints } = await replayAll(job, scratch);
    const databases = manifests.flatMap(({ settings }) => [
      settings.databases,
      settings['cluster-databases'],
    ]);
    const lines = [['databases', `${Math.max(...databases.map(Number), (options.db?.to ?? 0) + 1)}`]];
    report.step('Collecting the keys');
    const recorded = manifests.map(recordedTier).find((one) => one !== null);
    const tier = recorded ? placeMergedTier(recorded, footprints, { ...job, scratch }) : null;
    return withScratchServer({ directory: scratch, chain, lines, time, tier }, async (server) => {
      await Deployment.use(server.endpoint, async (target) => {
        const writer = new Writer(target, policyOf({}), { deletions: null, isFollowing: false, report });
        const selected = options.db === undefined ? file : file.confine(options.db);
        for await (const records of selected.records(true)) await writer.write(records);
        for (const { error } of writer.libraries.refusals.values()) throw error;
      });
      return install(server);
    }).finally(() => file.close());
  };
  if (options.dryRun)
    return report.ok(
      `${await withScratchDirectory(await temporaryParent(job.store, pieces), write)} keys can be restored to ${dir}. ${DRY_RUN}`,
    );
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  try {
    report.ok(`Restored ${await withScratchDirectory(dir, write)} keys to ${dir}.`);
  } catch (error) {
    if (!existed && readdirSync(dir).length === 0) rmdirSync(dir);
    throw error;
  }
  const settings = Object.entries(names).map((words) => words.join(' '));
  report.line(`A server finds them with ${settings.join(', ')}.`);
  report.line('Keys whose TTL has passed since then expire when a server loads them.');
  report.line(
    'A server there is a new deployment. Give it another backup-to, or choose with --deployment from now on.',
  );
}

function requireEmpty(dir: string, except = ''): void {
  const found = readdirSync(dir).find((name) => name !== 'lost+found' && name !== except);
  if (found !== undefined)
    throw new ToolError(`${dir} is not empty: it has ${found}. Move it aside, or name a new directory.`);
}

/** The RDB file is also the base of an AOF, so that Valkey too finds the data whatever `appendonly` says. */
function installFiles(rdb: string, scratch: string, dir: string, names: FileNames): void {
  const { base } = createAof(scratch, 'rdb', names);
  chmodSync(rdb, 0o600);
  // Not a link, through which a later `cp` to the snapshot would also overwrite the base.
  copyFileSync(rdb, base, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
  syncFile(Buffer.from(base));
  const record = formatRecord({
    date: unixTime(),
    isImplied: false,
    lines: [covers(markOfSnapshot(fromUtf8(rdb)))],
  });
  writeFileSync(join(dirname(base), recordName(names)), record, { mode: 0o600, flush: true });
  syncDirectory(Buffer.from(dirname(base)));
  requireEmpty(dir, basename(scratch));
  renameSync(dirname(base), join(dir, names.appenddirname));
  renameSync(rdb, join(dir, names.dbfilename));
  syncDirectory(Buffer.from(dir));
}

async function replayAll(
  job: Job,
  scratch: string,
  databasesOf: (piece: Piece) => readonly number[] | null = () => null,
): Promise<{ file: RdbFile; footprints: Footprint[]; strays: Set<string> }> {
  const patterns = job.options.match?.map((pattern) => fromUtf8(pattern));
  const libraries = new Map<string | undefined, string>();
  const footprints: Footprint[] = [];
  // In a backup, the owner's chain has such keys. An undo copy has them only there.
  const strays = new Set<string>();
  const selections: RdbSelection[] = [];
  for (const piece of job.pieces) {
    const context = { ...job, scratch };
    // The size of a merged directory's tier is taken from the loads.
    const skipsLoad = job.options.dir === undefined;
    const path =
      (skipsLoad ? await downloadSnapshot(piece, context) : null) ??
      (await replay(piece, context, (server) => {
        footprints.push(footprintOf(server));
        return server.save();
      }));
    const databases = databasesOf(piece);
    if (databases !== null) job.report.line(`Restoring only database ${databases.join(' and ')}.`);
    const slots = new SlotSet();
    for (const [first, last] of piece.slots) slots.addRange(first, last);
    const hasAllSlots = subtract(ALL_SLOTS, piece.slots).length === 0;
    const firstWhole = firstWholeOf(await readManifest(job.store, piece.chain.name));
    const ownsKey = (db: number, key: string) => hasAllSlots || slots.has(keySlot(firstWhole, db, key));
    const keeps = ({ kind, db, key, data }: DataRecord): boolean => {
      if (databases !== null && (kind === 'library' || !databases.includes(db))) return false;
      if (kind === 'key' || kind === 'unsupported-key') {
        if (patterns !== undefined && !patterns.some((pattern) => globMatch(pattern, key))) return false;
        if (ownsKey(db, key)) return true;
        if (isUndoCopy(piece.chain)) strays.add(describeKey({ db, key }));
        return false;
      }
      if (patterns !== undefined || kind === 'slot-import') return false;
      // Another shard has the indexes of a whole database only while that is moving.
      if (kind === 'index' && isWholeDatabase(firstWhole, db)) return ownsKey(db, '');
      if (kind !== 'library') return true;
      // Shards may have different versions of a library. The first piece is the newest.
      const library = data.toString('latin1');
      if (!libraries.has(libraryName(library))) libraries.set(libraryName(library), library);
      return libraries.get(libraryName(library)) === library;
    };
    selections.push({ path, keeps });
  }
  return { file: await RdbFile.select(selections), footprints, strays };
}
