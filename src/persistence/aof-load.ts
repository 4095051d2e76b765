/**
 * Loads the files of a manifest: the base, which may be an RDB file, then the increments. Behaviour and log lines match Valkey.
 * The core (native/core/engine/persistence/aof_loader.h) runs the commands in time slices. Between slices, clients can run the commands that
 * are allowed during loading.
 */
import { readSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { type NativeServer, openAddon } from '../native/addon.js';
import type { AofLoadStep } from '../native/aof.js';
import { closeUnused } from '../native/descriptors.js';
import type { ModuleDialect } from '../native/settings.js';
import { DIALECT_GUESSED, DIALECT_UNKNOWN, DialectEvidence } from './aof-dialect.js';
import type { AofFiles } from './aof-files.js';
import type { AofFile, Manifest } from './aof-manifest.js';
import { endsWithChecksum } from './file-marks.js';

/** `missing`: there is nothing to load. `empty`: there are files without contents. `damaged`: no setting would help. */
export type AofLoaded = 'ok' | 'truncated' | 'empty' | 'missing' | 'failed' | 'damaged';

/** The end offset of a file's RDB part, or null if it failed to load. */
export type RdbPart = number | null;

/**
 * Supplies the last increment while it is loaded, from its start at each call. Each step replaces the file's contents by an added
 * SELECT and the next whole commands and transactions.
 */
export type AofSections = () => AsyncIterator<void>;

export interface AofLoadDependencies {
  /** Only for loadAof(). */
  readonly sections?: AofSections | undefined;
  readonly files: AofFiles;
  readonly log: Log;
  readonly native: NativeServer;
  readonly appendfilename: string;
  /** aof-load-truncated */
  readonly loadTruncated: () => boolean;
  /** Leaves the files as they are: a torn tail is only skipped. */
  readonly isReadOnly: boolean;
  /** aof-json-dialect */
  readonly jsonDialect: ModuleDialect | 'auto';
  /** Deletes everything that the files restore. */
  readonly clear: () => void;
  /** Loads the RDB at the start of a file. `now`: block the event loop until it is loaded. */
  readonly loadRdb: (path: Buffer, now: boolean) => RdbPart | Promise<RdbPart>;
}

/** How long commands are replayed before clients are served again, in microseconds. */
const SLICE_US = 2000;

/** A loading step waits for the next event loop iteration (undefined), for the RDB part, or for a section (null: there is no more). */
type Wait = undefined | Promise<RdbPart>;
type Steps<T> = Generator<Wait, T, RdbPart | undefined>;

/** One reading of the files. */
interface Pass {
  /** Blocks the event loop. */
  readonly now: boolean;
  readonly dialect: ModuleDialect | 'auto';
  readonly evidence: DialectEvidence;
}

export interface AofLoadResult {
  readonly outcome: AofLoaded;
  /** The size of all files and of the base, in bytes. */
  readonly size: number;
  readonly baseSize: number;
}

export const hasFailed = (outcome: AofLoaded): boolean => outcome === 'failed' || outcome === 'damaged';

const nothing = (outcome: AofLoaded): AofLoadResult => ({ outcome, size: 0, baseSize: 0 });

export async function loadAof(manifest: Manifest, deps: AofLoadDependencies): Promise<AofLoadResult> {
  const steps = loadAll(manifest, deps, false);
  let arg: RdbPart | undefined;
  for (;;) {
    const { done, value } = steps.next(arg);
    if (done) return value;
    arg = await (value ?? new Promise<undefined>((resolve) => setImmediate(() => resolve(undefined))));
  }
}

/** As loadAof(), but blocks the event loop. */
export function loadAofNow(manifest: Manifest, deps: AofLoadDependencies): AofLoadResult {
  const steps = loadAll(manifest, deps, true);
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

function* loadAll(manifest: Manifest, deps: AofLoadDependencies, now: boolean): Steps<AofLoadResult> {
  const { files, log, native } = deps;
  const list = manifest.files;
  if (list.length === 0) return nothing('missing');
  const sizes: number[] = [];
  for (const file of list) {
    const bytes = files.size(file.name);
    if (bytes === null) return nothing('failed');
    if (bytes === 0 && file.type === 'b' && file.name.endsWith('.base.rdb')) {
      log.warning(`The RDB base file ${file.name} is empty, AOF loading aborted`);
      return nothing('failed');
    }
    sizes.push(bytes);
  }
  const size = sizes.reduce((sum, bytes) => sum + bytes);
  if (size === 0 && deps.sections === undefined) return nothing('empty');
  const baseSize = manifest.base === null ? 0 : sizes[0]!;
  const lastWithContents = sizes.findLastIndex((bytes) => bytes > 0);
  const read = (pass: Pass) => loadFiles(list, lastWithContents, deps, pass);
  native.aof.setLoading(true, size);
  try {
    const evidence = new DialectEvidence();
    const outcome = yield* read({ now, dialect: deps.jsonDialect, evidence });
    if (hasFailed(outcome) || deps.jsonDialect !== 'auto' || !evidence.guessed)
      return { outcome, size, baseSize };
    if (!evidence.suggestsAnotherWriter) {
      log.warning(DIALECT_GUESSED);
      return { outcome, size, baseSize };
    }
    log.notice("Loading the AOF again, to check that its JSON writes mean the same in Valkey's dialect");
    const digest = native.aof.digestDocuments();
    deps.clear();
    native.aof.setLoading(true, size);
    if (hasFailed(yield* read({ now, dialect: 'valkey', evidence }))) return nothing('failed');
    if (native.aof.digestDocuments() === digest) return { outcome, size, baseSize };
    log.warning(DIALECT_UNKNOWN);
    return nothing('failed');
  } finally {
    native.aof.setLoading(false, 0);
  }
}

function* loadFiles(
  list: readonly AofFile[],
  lastWithContents: number,
  deps: AofLoadDependencies,
  pass: Pass,
): Steps<AofLoaded> {
  let isTruncated = false;
  for (const [i, file] of list.entries()) {
    // Only the last file with contents may be truncated. It need not be the last in the manifest: a rewrite
    // lists a new increment early, and leaves that file empty until the previous increment is complete on
    // disk. A base that has increments after it is always complete.
    const last = file.type === 'b' ? list.length === 1 : i >= lastWithContents;
    const began = performance.now();
    const sections = i === list.length - 1 ? deps.sections?.() : undefined;
    const outcome = yield* sections
      ? loadSections(file, sections, deps, pass)
      : loadFile(file, deps, pass, last);
    if (outcome === 'ok' || outcome === 'truncated') {
      const kind = file.type === 'b' ? 'base' : 'incr';
      deps.log.notice(`DB loaded from ${kind} file ${file.name}: ${seconds(began)} seconds`);
    }
    isTruncated ||= outcome === 'truncated';
    // An empty file is no error, because other files have contents.
    if (outcome === 'missing') return 'failed';
    if (hasFailed(outcome)) return outcome;
  }
  return isTruncated ? 'truncated' : 'ok';
}

function* loadSections(
  file: AofFile,
  sections: AsyncIterator<void>,
  deps: AofLoadDependencies,
  pass: Pass,
): Steps<AofLoaded> {
  while ((yield sections.next().then(({ done }) => (done ? null : 0))) !== null) {
    pass.evidence.discountSelect();
    if ((yield* loadFile(file, deps, pass, false)) !== 'ok') return 'failed';
  }
  return 'ok';
}

function* loadFile(file: AofFile, deps: AofLoadDependencies, pass: Pass, last: boolean): Steps<AofLoaded> {
  const { files, log, native } = deps;
  const probe = files.openForReading(file.name);
  if (typeof probe === 'string') return probe;
  const head = Buffer.alloc(6);
  let read: number;
  try {
    read = readSync(probe, head, 0, 6, 0);
  } catch (error) {
    log.warning(`Unrecoverable error reading the append only file ${file.name}: ${strerror(error)}`);
    return 'failed';
  } finally {
    // Close before the RDB part is loaded: this generator is never resumed if the server closes meanwhile.
    closeUnused(probe);
  }
  if (read === 0) return 'empty';
  const path = files.absolute(files.inside(file.name)).toString('latin1');
  let offset = 0;
  const magic = head.toString('latin1', 0, read);
  if (magic === 'VALKEY' || magic === 'REDIS0' || magic.startsWith('VCS')) {
    const old = file.name === deps.appendfilename;
    log.notice(old ? 'Reading RDB preamble from AOF file...' : 'Reading RDB base file on AOF loading...');
    const part = deps.loadRdb(toPath(path), pass.now);
    const end = part instanceof Promise ? yield part : part;
    if (end === null || end === undefined) {
      log.warning(
        old
          ? `Error reading the RDB preamble of the AOF file ${file.name}, AOF loading aborted`
          : `Error reading the RDB base file ${file.name}, AOF loading aborted`,
      );
      return (openAddon().checkRdb(path, false)?.verdict ?? 'sound') === 'sound' ? 'failed' : 'damaged';
    }
    offset = end;
    if (old) log.notice('Reading the remaining AOF tail...');
  }
  const fd = files.openForReading(file.name);
  if (typeof fd === 'string') return fd;
  if (pass.dialect !== 'auto') native.aof.assumeDialect(pass.dialect);
  native.aof.beginLoad(fd, { begin: offset, isExcerpt: deps.sections !== undefined });
  let step: AofLoadStep;
  for (;;) {
    step = native.aof.continueLoad(SLICE_US);
    pass.evidence.note(step);
    if (step.status !== 'more') break;
    yield;
  }
  // The checksum follows the command that damage has made invalid.
  const damage =
    step.status === 'bad-command' && !deps.sections ? openAddon().findAofDamage(path, offset) : -1;
  if (damage >= 0) return interpretEnd(file.name, { ...step, status: 'damaged', offset: damage }, deps);
  // An RDB base was synced whole, so zeros in its place are damage.
  if (step.status === 'torn' && step.validUpTo === 0 && file.name.endsWith('.base.rdb'))
    return interpretEnd(file.name, { ...step, status: 'bad-format' }, deps);
  if (step.status === 'torn' && !deps.sections && endsWithChecksum(toPath(path)))
    return interpretEnd(file.name, { ...step, status: 'bad-format' }, deps);
  // Only the last file may be truncated. Otherwise the next start would load the later files despite the
  // missing commands.
  if (step.status === 'torn' && !last && deps.loadTruncated()) {
    log.warning(`!!! Warning: short read while loading the AOF file ${file.name}!!!`);
    log.warning(
      'Fatal error: the truncated file is not the last file. Examine the AOF with kvasir check-aof <filename.manifest>',
    );
    return 'failed';
  }
  return interpretEnd(file.name, step, deps);
}

function interpretEnd(
  name: string,
  step: AofLoadStep,
  { files, isReadOnly, log, loadTruncated }: AofLoadDependencies,
): AofLoaded {
  switch (step.status) {
    case 'more':
    case 'done':
      return 'ok';
    case 'read-error':
      log.warning(`Unrecoverable error reading the append only file ${name}: ${step.error}`);
      return 'failed';
    case 'bad-command':
      log.warning(Buffer.from(`Error reading the append only file ${name}, error: ${step.error}`, 'latin1'));
      if (step.error.startsWith('unknown command'))
        log.warning(
          'If Redis wrote this file, delete the unsupported keys there, run BGREWRITEAOF and copy the AOF again.',
        );
      return 'failed';
    case 'bad-format':
      log.warning(
        `Bad file format reading the append only file ${name}: make a backup of your AOF file, then use ` +
          'kvasir check-aof --fix <filename.manifest>',
      );
      return 'damaged';
    case 'damaged':
      log.warning(
        `The append only file ${name} is damaged: the writes before byte ${step.offset} do not match their checksum. ` +
          'If you have edited them, delete the #SUM line that follows them. Otherwise make a backup of your AOF file, ' +
          'then use kvasir check-aof --fix <filename.manifest>',
      );
      return 'damaged';
    case 'torn':
      break;
  }
  if (step.inTransaction) log.warning(`Revert incomplete MULTI/EXEC transaction in AOF file ${name}`);
  if (loadTruncated()) {
    log.warning(`!!! Warning: short read while loading the AOF file ${name}!!!`);
    if (!isReadOnly) log.warning(`!!! Truncating the AOF ${name} at offset ${step.validUpTo} !!!`);
    const error = isReadOnly ? null : files.truncate(name, step.validUpTo);
    if (error === null) {
      log.warning(`AOF ${name} loaded anyway because aof-load-truncated is enabled`);
      return 'truncated';
    }
    log.warning(`Error truncating the AOF file ${name}: ${error}`);
  }
  log.warning(
    `Unexpected end of file reading the append only file ${name}. You can: 1) Make a backup of your AOF file, then ` +
      'use kvasir check-aof --fix <filename.manifest>. 2) Alternatively you can set the ' +
      "'aof-load-truncated' configuration option to yes and restart the server.",
  );
  return 'failed';
}

function seconds(began: number): string {
  return ((performance.now() - began) / 1000).toFixed(3);
}
