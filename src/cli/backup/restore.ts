/** `kvasir backup restore`: replays each piece by itself into an RDB file, and installs or imports the result. */
import {
  chmodSync,
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmdirSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { ALL_SLOTS } from '../../backup/archive/manifest.js';
import type { Piece } from '../../backup/archive/timeline.js';
import { fromUtf8 } from '../../base/bytes.js';
import { globMatch } from '../../base/glob.js';
import { subtract } from '../../base/slots.js';
import { syncDirectory } from '../../base/sync-directory.js';
import { ToolError } from '../../client/errors.js';
import { SlotSet } from '../../cluster/view/slot-set.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import { type AccessOptions, type Endpoint, endpointOf, parseServer, withAskedPassword } from '../access.js';
import type { Report } from '../cluster/screen.js';
import { readMembers } from '../group/status.js';
import { Deployment } from '../import/deployment.js';
import { Findings } from '../import/findings.js';
import { libraryName } from '../import/library.js';
import { preflight } from '../import/preflight.js';
import { RdbFile, type RdbSelection } from '../import/rdb-file.js';
import { Transfer } from '../import/transfer.js';
import { Writer } from '../import/writer.js';
import { createAof, type FileNames, fileNames, type ReplayContext, replay } from './replay.js';
import { countKeys, type ScratchServer, withScratchDirectory, withScratchServer } from './scratch.js';
import {
  flushedDatabases,
  onlyDeployment,
  openArchive,
  requireNamedFlush,
  type SelectOptions,
  selectPieces,
} from './select.js';
import { isUndoCopy, saveUndoCopy } from './undo.js';

export interface RestoreOptions extends SelectOptions, AccessOptions {
  readonly dir?: string;
  readonly match?: readonly string[];
  readonly replace?: boolean;
  readonly flush?: boolean;
  readonly undo?: boolean;
  readonly undoDir?: string;
  readonly config?: string;
}

const NO_MATCH = 'No key matches at that time. Nothing was written.';

interface Job extends Omit<ReplayContext, 'scratch'> {
  readonly pieces: readonly Piece[];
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
  if (dir !== undefined && (flush || replace))
    throw new ToolError(
      '--flush and --replace are for a running target. --dir needs a new or empty directory.',
    );
  if (match !== undefined && flush)
    throw new ToolError('--flush would also delete the keys that --match leaves out. Use --replace.');
  if (options.undoDir !== undefined && (options.undo === false || !(flush || replace)))
    throw new ToolError('--undo-dir is for a restore with --flush or --replace, and without --no-undo.');
  const archive = await openArchive(source, options);
  const chains = onlyDeployment(archive);
  const pieces = selectPieces(archive, chains, options, report);
  if (flush && options.chain !== undefined && subtract(ALL_SLOTS, pieces[0]!.slots).length > 0)
    throw new ToolError(
      '--flush would also delete the keys of the other shards, which --chain leaves out. Use --replace.',
    );
  const unflushed = pieces.reduce((left, { slots }) => subtract(left, slots), pieces[0]!.span.assigned);
  if (options.beforeFlush && (flush || dir !== undefined) && unflushed.length > 0)
    throw new ToolError(
      '--flush and --dir need all shards, but only some were flushed in that second. Use --at without --before-flush.',
    );
  if (options.beforeFlush && (flush || replace)) requireNamedFlush(pieces[0]!, options.at);
  const job = { store: archive.store, pieces, options, config, report };
  await (dir === undefined ? fillTarget(target!, job) : writeDirectory(dir, job));
}

async function fillTarget(name: string, job: Job): Promise<void> {
  const { options, report } = job;
  const { db, ...server } = parseServer(name);
  const overwrites = Boolean(options.flush || options.replace);
  if (server.host === undefined && overwrites)
    throw new ToolError('With --flush or --replace, the URL of the target must name its host.');
  if (db !== undefined)
    throw new ToolError('A restore covers all databases. Leave the database out of the URL.');
  const endpoint = endpointOf(await withAskedPassword({ ...server, ...options }));
  // A wrong address or password shows before the download.
  await findPrimary(endpoint);
  await withScratchDirectory(tmpdir(), async (scratch) => {
    const file = await replayAll(
      job,
      scratch,
      options.beforeFlush && !options.flush ? flushedDatabases : undefined,
    );
    const fill = async (target: Deployment): Promise<void> => {
      await target.addPrimariesWithoutSlots();
      const keys = await preflight(file, target, options, report);
      if (keys === 0 && options.match !== undefined) throw new ToolError(NO_MATCH);
      if (keys === 0 && options.beforeFlush)
        throw new ToolError(
          'That flush deleted no keys. Use --at with the time of an earlier one, without --before-flush. Nothing was written.',
        );
      if (keys === 0 && options.flush && !isUndoCopy(job.pieces[0]!.chain))
        throw new ToolError(
          'The backup has no keys at that time, so --flush would only empty the target. See "kvasir backup list". Nothing was written.',
        );
      if (overwrites && options.undo !== false)
        await saveUndoCopy(target, { parent: options.undoDir ?? tmpdir(), scratch }, report);
      await new Transfer(file, target, keys, { ...options, follow: false }, report).run(
        new AbortController().signal,
      );
    };
    await findPrimary(endpoint)
      .then((primary) => Deployment.use(primary, fill))
      .finally(() => file.close());
  });
}

/** Any member stands for its group. */
async function findPrimary(endpoint: Endpoint): Promise<Endpoint> {
  const isPrimaryOrNoMember = await Deployment.use(
    endpoint,
    async ({ info }) => info.group_name === undefined || info.role === 'master',
  );
  if (isPrimaryOrNoMember) return endpoint;
  const { group, endpoints } = await readMembers(endpoint);
  if (group.primary === null) throw new ToolError(`Cannot restore to the group: ${group.reason}.`);
  return endpoints.get(group.primary.id)!;
}

async function writeDirectory(dir: string, job: Job): Promise<void> {
  const { pieces, options, report } = job;
  const { chain, time } = pieces[0]!;
  const names = fileNames(job.config);
  const existed = existsSync(dir);
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  requireEmpty(dir);
  const write = async (scratch: string): Promise<number> => {
    const install = (server: ScratchServer): number => {
      const keys = countKeys(server);
      if (keys === 0 && options.match !== undefined) throw new ToolError(NO_MATCH);
      report.step('Saving');
      installFiles(server.save(), scratch, dir, names);
      return keys;
    };
    if (chain.kind !== 'cluster' && options.match === undefined)
      return replay(pieces[0]!, { ...job, scratch }, install);
    const file = await replayAll(job, scratch);
    const databases = pieces.flatMap(({ chain: { settings } }) => [
      settings.databases,
      settings['cluster-databases'],
    ]);
    const lines = [['databases', `${Math.max(...databases.map(Number))}`]];
    report.step('Collecting the keys');
    return withScratchServer({ directory: scratch, chain, lines, time }, async (server) => {
      await Deployment.use(server.endpoint, async (target) => {
        const writer = new Writer(target, {}, false, new Findings((line) => report.warning(line)));
        for await (const records of file.records(true)) await writer.write(records);
      });
      return install(server);
    }).finally(() => file.close());
  };
  try {
    report.ok(`Restored ${await withScratchDirectory(dir, write)} keys to ${dir}.`);
  } catch (error) {
    if (!existed && readdirSync(dir).length === 0) rmdirSync(dir);
    throw error;
  }
  const settings = Object.entries(names).map((words) => words.join(' '));
  report.line(`A server finds them with ${settings.join(', ')}.`);
  report.line('Keys whose TTL has passed since then expire when a server loads them.');
}

function requireEmpty(dir: string, except = ''): void {
  const found = readdirSync(dir).find((name) => name !== 'lost+found' && name !== except);
  if (found !== undefined)
    throw new ToolError(`${dir} is not empty: it has ${found}. Move it aside, or name a new directory.`);
}

/** The RDB file is also the base of an AOF, so that a server finds the data whatever `appendonly` says. */
function installFiles(rdb: string, scratch: string, dir: string, names: FileNames): void {
  const { base } = createAof(scratch, 'rdb', names);
  chmodSync(rdb, 0o600);
  try {
    linkSync(rdb, base);
  } catch {
    // The file system has no hard links.
    copyFileSync(rdb, base);
  }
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
): Promise<RdbFile> {
  const patterns = job.options.match?.map((pattern) => fromUtf8(pattern));
  const libraries = new Map<string | undefined, string>();
  const selections: RdbSelection[] = [];
  for (const piece of job.pieces) {
    const path = await replay(piece, { ...job, scratch }, ({ save }) => save());
    const databases = databasesOf(piece);
    if (databases !== null) job.report.line(`Restoring only database ${databases.join(' and ')}.`);
    const slots = new SlotSet();
    for (const [first, last] of piece.slots) slots.addRange(first, last);
    const keeps = ({ kind, db, key, data }: DataRecord): boolean => {
      if (databases !== null && (kind === 'library' || !databases.includes(db))) return false;
      if (kind === 'key')
        return (
          slots.has(openAddon().keySlot(key)) &&
          (patterns?.some((pattern) => globMatch(pattern, key)) ?? true)
        );
      if (patterns !== undefined || kind === 'slot-import') return false;
      if (kind !== 'library') return true;
      // Shards may have different versions of a library. The first piece is the newest.
      const library = data.toString('latin1');
      if (!libraries.has(libraryName(library))) libraries.set(libraryName(library), library);
      return libraries.get(libraryName(library)) === library;
    };
    selections.push({ path, keeps });
  }
  return RdbFile.select(selections);
}
