/** `kvasir backup verify` */
import { tmpdir } from 'node:os';
import { listParts, readParts } from '../../backup/archive/chain-reader.js';
import type { Manifest } from '../../backup/archive/manifest.js';
import { BackupError, type Store } from '../../backup/store/store.js';
import { ToolError } from '../../client/errors.js';
import type { Report } from '../cluster/screen.js';
import { replay } from './replay.js';
import { countKeys, withScratchDirectory } from './scratch.js';
import { openArchive, type SelectOptions, selectPieces } from './select.js';

export interface VerifyOptions extends SelectOptions {
  readonly config?: string;
}

/** Loads each deployment at the chosen time. Without one, it also checks the files of all other times. */
export async function verify(source: string, options: VerifyOptions, report: Report): Promise<void> {
  const archive = await openArchive(source, options);
  const { store } = archive;
  const problems = new Set<string>();
  const collect = (error: unknown): void => {
    if (!(error instanceof BackupError || error instanceof ToolError)) throw error;
    problems.add(error.message);
  };
  for (const chains of archive.deployments) {
    const unread = new Set(options.at === undefined && !options.beforeFlush ? chains : []);
    await withScratchDirectory(tmpdir(), async (scratch) => {
      for (const piece of selectPieces(archive, chains, options, report)) {
        const keys = await replay(piece, { store, scratch, config: options.config, report }, countKeys);
        report.ok(`Chain ${piece.chain.name} loads, with ${keys} keys.`);
        if (piece.span === piece.chain.spans.at(-1)) unread.delete(piece.chain);
      }
    }).catch(collect);
    for (const chain of unread) await checkFiles(store, chain, report).catch(collect);
  }
  if (problems.size > 0) throw new ToolError([...problems].join('\n'));
  report.ok('The backup is intact.');
}

async function checkFiles(store: Store, chain: Manifest, report: Report): Promise<void> {
  report.step(`Checking the files of chain ${chain.name}`);
  const parts = await listParts(store, chain);
  const progress = report.progress(parts.length, 'files');
  try {
    for await (const _ of readParts(store, chain, parts)) progress.advance(1);
  } finally {
    progress.end();
  }
}
