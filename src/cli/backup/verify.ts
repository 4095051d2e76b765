/** `kvasir backup verify` */

import { DamageError, listParts, readManifest, readParts } from '../../backup/archive/chain-reader.js';
import { type ChainSummary, formatTime } from '../../backup/archive/manifest.js';
import { Timeline } from '../../backup/archive/timeline.js';
import { BackupError, type Store } from '../../backup/store/store.js';
import { counted } from '../../base/counted.js';
import { sleep } from '../../base/timers.js';
import { ToolError } from '../../client/errors.js';
import type { Report } from '../report.js';
import { replay } from './replay.js';
import { countKeys, withScratchDirectory } from './scratch.js';
import { temporaryParent } from './scratch-tier.js';
import { ageOf, nameOfDeployment, openArchive, type SelectOptions, selectPieces } from './select.js';
import { parseDuration } from './time.js';

const DELETION_POLL_MS = 500;

export interface VerifyOptions extends SelectOptions {
  readonly tierDir?: string;
  readonly config?: string;
  readonly maxAge?: string;
}

/** Loads each deployment at the chosen time. Without one, it also checks the files of all other times. */
export async function verify(source: string, options: VerifyOptions, report: Report): Promise<void> {
  const isWhole = options.at === undefined && !options.beforeFlush;
  if (options.maxAge !== undefined && !isWhole)
    throw new ToolError('--max-age is about the newest data. Leave out --at and --before-flush.');
  const maxAgeMs = options.maxAge === undefined ? Infinity : parseDuration(options.maxAge);
  const archive = await openArchive(source, options);
  const { store } = archive;
  const problems = new Set<string>();
  const collect = (error: unknown): void => {
    if (!(error instanceof BackupError || error instanceof ToolError)) throw error;
    problems.add(error.message);
  };
  let gapCount = 0;
  for (const chains of archive.deployments) {
    const unread = new Set(isWhole ? chains : []);
    const timeline = new Timeline([...unread]);
    for (const conflict of timeline.conflicts) problems.add(conflict);
    for (const { first, last } of timeline.survey().gaps) {
      report.warning(
        `The backup of ${nameOfDeployment(chains)} has a gap from ${formatTime(first)} to ${formatTime(last)}.`,
      );
      gapCount++;
    }
    try {
      const pieces = selectPieces(archive, chains, options, report);
      const ageMs = ageOf(pieces);
      if (ageMs > maxAgeMs)
        problems.add(
          `The backup of ${nameOfDeployment(chains)} is ${Math.ceil(ageMs / 1000)} s old, which exceeds --max-age.${archive.deployments.length > 1 ? ' If it is retired, choose the others with --deployment.' : ''}`,
        );
      if (-ageMs > maxAgeMs)
        problems.add(
          `The backup of ${nameOfDeployment(chains)} has a time in the future, so its age is unknown.`,
        );
      const parent = await temporaryParent(store, pieces);
      for (const piece of pieces) {
        const keys = await withScratchDirectory(parent, (scratch) =>
          replay(
            piece,
            { store, scratch, config: options.config, tierDir: options.tierDir, report },
            countKeys,
          ),
        );
        report.ok(`Chain ${piece.chain.name} loads, with ${keys} keys.`);
        if (piece.span === piece.chain.spans.at(-1)) unread.delete(piece.chain);
      }
    } catch (error) {
      collect(error);
    }
    for (const chain of unread)
      await checkFiles(store, chain, report)
        .catch((error) => ignoreIfDeleted(store, chain, error, report))
        .catch(collect);
  }
  for (const { problem, isDenied } of isWhole && problems.size === 0 ? archive.unreadable : [])
    if (!isDenied) problems.add(problem);
  if (problems.size > 0) throw new ToolError([...problems].join('\n'));
  report.ok(
    gapCount === 0
      ? 'The backup is intact.'
      : `The backup is intact, apart from ${counted(gapCount, 'gap')}.`,
  );
}

/** A server may apply retention meanwhile. It deletes the files one by one, so this waits as long as they become fewer. */
async function ignoreIfDeleted(
  store: Store,
  { name }: ChainSummary,
  error: unknown,
  report: Report,
): Promise<void> {
  if (!(error instanceof DamageError)) throw error;
  for (let before = Infinity; ; await sleep(DELETION_POLL_MS)) {
    const { size } = await store.files(name);
    if (size === 0) return report.line(`Chain ${name} has been deleted meanwhile.`);
    if (size >= before) throw error;
    before = size;
  }
}

async function checkFiles(store: Store, { name }: ChainSummary, report: Report): Promise<void> {
  const chain = await readManifest(store, name);
  report.step(`Checking the files of chain ${chain.name}`);
  const parts = await listParts(store, chain);
  const progress = report.progress(parts.length, 'files');
  try {
    for await (const _ of readParts(store, chain, parts)) progress.advance(1);
  } finally {
    progress.end();
  }
}
