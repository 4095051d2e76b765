/** Saves what a target holds before a restore overwrites it. The copy is itself a backup, so another restore puts it back. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { affectsLoading, type ChainSummary, newChainName } from '../../backup/archive/manifest.js';
import { TIER_PARAMETERS, tierSettings } from '../../backup/archive/tier-settings.js';
import { DirectoryStore } from '../../backup/store/directory.js';
import { BackupError } from '../../backup/store/store.js';
import { ChainWriter } from '../../backup/upload/chain-writer.js';
import { errorCode } from '../../base/errno.js';
import { union } from '../../base/slots.js';
import { formatAddress } from '../../client/address.js';
import { Connection } from '../../client/connection.js';
import { ToolError } from '../../client/errors.js';
import type { Report } from '../cluster/screen.js';
import { type Deployment, type Shard, text } from '../import/deployment.js';
import { requireNoOpenSlots } from '../import/source.js';
import { downloadRdb } from '../rdb-download.js';

const UNDO_RUN = 'undo';

export const isUndoCopy = ({ run }: ChainSummary): boolean => run === UNDO_RUN;

const shellWord = (word: string): string =>
  /^[\w./:-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/**
 * Writes the copy to a new private directory in `parent`, and prints the command that restores it. The caller removes
 * `scratch`. @throws ToolError
 */
export async function saveUndoCopy(
  target: Deployment,
  { parent, scratch }: { parent: string; scratch: string },
  report: Report,
): Promise<void> {
  let directory: string | undefined;
  try {
    report.step("Saving the target's data");
    await requireNoOpenSlots(target);
    mkdirSync(parent, { recursive: true, mode: 0o700 });
    directory = mkdtempSync(join(resolve(parent), 'kvasir-undo-'));
    await writeChains(target, new DirectoryStore(directory), scratch);
  } catch (error) {
    if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
    if (!(error instanceof ToolError || error instanceof BackupError || errorCode(error))) throw error;
    throw new ToolError(
      `Cannot save the target's data: ${(error as Error).message}\n` +
        'The copy needs SYNC, REPLCONF and room in --undo-dir. --no-undo restores without it. Nothing was written.',
    );
  }
  const words = [directory, formatAddress(target.endpoint.address)].map(shellWord);
  report.line(
    'To return the whole target to its present state, which discards all later writes, run this with your connection options:',
  );
  report.line(`  kvasir backup restore ${words.join(' ')} --flush --replace`);
  report.line('Delete that directory when you no longer need it.');
}

async function writeChains(target: Deployment, store: DirectoryStore, scratch: string): Promise<void> {
  const id = randomBytes(20).toString('hex');
  const owners = target.shards
    .map((shard) => ({ shard, slots: target.slotsOf(shard) }))
    .filter(({ slots }) => slots.length > 0);
  const assigned = union(
    owners.flatMap(({ slots }) => slots),
    [],
  );
  const now = target.now();
  const writes = owners.map(async ({ shard, slots }) => {
    const name = newChainName(now);
    const path = join(scratch, `${name}.rdb`);
    await writeFile(
      path,
      downloadRdb(() => Connection.open(shard.address, target.endpoint.access)),
    );
    const file = await open(path);
    try {
      await new ChainWriter(store).publish({
        header: {
          kind: target.clustered ? 'cluster' : 'server',
          id,
          name,
          run: UNDO_RUN,
          follows: [],
          baseFormat: 'rdb',
          snapshotIntervalMs: 0,
        },
        coverage: {
          spans: [{ from: now, to: now, end: 0, term: 0, slots, assigned }],
          peers: [],
          settings: await loadingSettings(shard),
        },
        extents: [{ stream: 'base', fd: file.fd, offset: 0, length: (await file.stat()).size }],
        closed: new Int32Array(1),
        firstOffset: 0,
      });
    } finally {
      await file.close();
      rmSync(path);
    }
  });
  // Let every write end before a failure removes the directory.
  await Promise.allSettled(writes);
  await Promise.all(writes);
}

/** A server that forbids CONFIG GET is given enough databases for its keys. */
async function loadingSettings(shard: Shard): Promise<Record<string, string>> {
  const databases = `${Math.max(16, ...(await shard.databases()).map(([db]) => db + 1))}`;
  const words = (await shard.list(['CONFIG', 'GET', '*'])).map(text);
  const pairs = words.flatMap((name, i) =>
    i % 2 === 0 && affectsLoading(name) ? [[name, words[i + 1]]] : [],
  );
  // Patterns do not match Kvasir's own parameters.
  const values = await Promise.all(TIER_PARAMETERS.map((name) => shard.setting(name)));
  const tier = tierSettings((name) => values[TIER_PARAMETERS.indexOf(name)]);
  const compression = (await shard.setting('value-compression')) ?? 'no';
  return {
    databases,
    'cluster-databases': databases,
    'value-compression': compression,
    ...Object.fromEntries(pairs),
    ...tier,
  };
}
