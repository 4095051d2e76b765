/** Saves one primary's data as a chain of an undo copy: from a snapshot if that is harmless, and otherwise by SCAN and DUMP. */

import { rmSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  affectsLoading,
  type ChainSummary,
  newChainName,
  wholeSettings,
} from '../../backup/archive/manifest.js';
import { TIER_PARAMETERS, tierSettings } from '../../backup/archive/tier-settings.js';
import { DirectoryStore } from '../../backup/store/directory.js';
import { ChainWriter } from '../../backup/upload/chain-writer.js';
import { counted } from '../../base/counted.js';
import { parseInfo } from '../../base/info-text.js';
import { SLOTS } from '../../base/slots.js';
import { Connection } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { downloadRdb } from '../../client/rdb-download.js';
import { readRoom } from '../../client/room.js';
import { readRdbFile } from '../../persistence/rdb-records.js';
import type { Findings } from '../report.js';
import type { Deployment } from '../server/deployment.js';
import { readIndexes } from '../server/indexes.js';
import { KeySet } from '../server/key-set.js';
import { describeKey } from '../server/key-state.js';
import { type KeyName, type Reply, type Shard, text } from '../server/shard.js';
import { ValueReader } from '../server/value-reader.js';
import { JoinedRdb } from './joined-rdb.js';

const UNDO_RUN = 'undo';

export const isUndoCopy = ({ run }: ChainSummary): boolean => run === UNDO_RUN;

interface CopyContext {
  readonly target: Deployment;
  readonly directory: string;
  readonly id: string;
  readonly now: number;
  /** What the copy lacks, or a restore cannot bring back. */
  readonly gaps: Findings;
  readonly signal: AbortSignal;
}

/** Returns the number of keys in the copy. @throws ToolError */
export async function saveShard(shard: Shard, context: CopyContext): Promise<number> {
  const name = newChainName(context.now);
  const path = join(context.directory, `${name}.rdb`);
  const settings = await loadingSettings(shard);
  if (!((await allowsSnapshot(shard)) && (await download(shard, path, context))))
    await scan(shard, path, context);
  const { keys, isRestorable } = await readBack(shard, path, context);
  if (context.target.slotsOf(shard).length > 0) await publish(shard, { name, path, settings }, context);
  // A server can load this file at a start.
  if (isRestorable) rmSync(path);
  return keys;
}

/**
 * A snapshot on disk would overwrite the server's RDB file, or share a save that lacks the latest writes. Except on Kvasir, the
 * first SYNC starts a replication backlog, which counts against maxmemory. Every snapshot has all databases.
 */
async function allowsSnapshot(shard: Shard): Promise<boolean> {
  if (shard.confinement !== null) return false;
  const info = await shard.info('default');
  if ((await shard.setting('repl-diskless-sync')) !== 'yes' || info.rdb_bgsave_in_progress !== '0')
    return false;
  return (
    info.maxmemory === '0' || info.repl_backlog_active === '1' || (await readRoom(shard))?.isRough === false
  );
}

/** False if the server refuses a snapshot or fails to send it, or if its address now leads to another server. */
async function download(shard: Shard, path: string, { target, signal }: CopyContext): Promise<boolean> {
  let connection: Connection | undefined;
  const close = (): void => connection?.close();
  const connect = async (): Promise<Connection> => {
    connection = await Connection.open(shard.address, target.endpoint.access);
    if (signal.aborted) close();
    // After a failover, a proxy or a DNS name sends only new connections to the successor, which may lack keys.
    const reached = parseInfo(String(await connection.request(['INFO', 'server'])));
    if (reached.run_id !== (await shard.info('server')).run_id)
      throw new NodeError(shard.name, 'the address leads to another server');
    return connection;
  };
  signal.addEventListener('abort', close);
  try {
    await writeFile(path, downloadRdb(connect), { mode: 0o600, flush: true });
    return true;
  } catch (error) {
    if (!(error instanceof NodeError) || signal.aborted) throw error;
    rmSync(path);
    return false;
  } finally {
    close();
    signal.removeEventListener('abort', close);
  }
}

function scan(shard: Shard, path: string, { target, gaps, signal }: CopyContext): Promise<void> {
  return JoinedRdb.write(path, async (rdb) => {
    if (shard.confinement === null && (await shard.refuses(['FUNCTION', 'LIST'])))
      gaps.add(`The function libraries of ${shard.name}, which refuses FUNCTION LIST.`);
    for (const library of await shard.libraries()) await rdb.addLibrary(library);
    const indexes = await readIndexes(shard);
    if (indexes === null)
      gaps.add(`The search indexes of ${shard.name}, which only its snapshot would have.`);
    for (const index of indexes ?? []) await rdb.addIndex(index);
    const reader = await ValueReader.of(target);
    // SCAN can repeat a key, and an RDB file must not.
    const seen = new KeySet();
    for await (const batch of shard.scan(reader.batchBytes)) {
      signal.throwIfAborted();
      const stray = batch.find((name) => !target.owns(shard, name));
      if (stray !== undefined) throw new ToolError(`${describeStray(shard, stray)} ${STRAY_REMEDY}`);
      const names = batch.filter((name) => seen.add(name));
      await rdb.addKeys(names, await reader.read(names));
    }
    const hidden = await countHiddenKeys(shard, target);
    if (hidden > 0)
      throw new ToolError(
        `${shard.name} has ${counted(hidden, 'key')} in slots that it does not own. ${STRAY_REMEDY}`,
      );
  });
}

const STRAY_REMEDY =
  'Only a snapshot can save such keys. "kvasir cluster fix --search-multiple-owners" moves them to the owner.';

const describeStray = (shard: Shard, name: KeyName): string =>
  `Key ${describeKey(name)} is on ${shard.name}, which does not own its slot.`;

/** Redis 8 leaves the keys of foreign slots out of SCAN and of the slots' counts, but not out of INFO. */
async function countHiddenKeys(shard: Shard, target: Deployment): Promise<number> {
  if (!target.clustered || target.info.valkey_version !== undefined) return 0;
  // Sent in one write, so that no other client adds a key in between.
  const [slots, databases] = await Promise.all([
    shard.request(['CLUSTER', 'SLOT-STATS', 'SLOTSRANGE', 0, SLOTS - 1]),
    shard.databases(),
  ]);
  if (!Array.isArray(slots)) return 0;
  const owned = (slots as [slot: number, [name: Reply, keys: number]][]).reduce(
    (sum, [, [, keys]]) => sum + keys,
    0,
  );
  return databases.reduce((sum, { keys }) => sum + keys, 0) - owned;
}

/** A file counts as a copy only once it has been read. @throws RdbFormatError */
async function readBack(
  shard: Shard,
  path: string,
  { target, gaps, signal }: CopyContext,
): Promise<{ keys: number; isRestorable: boolean }> {
  const result = { keys: 0, isRestorable: true };
  const addGap = (sentence: string): void => {
    gaps.add(`${sentence} It is in ${path}.`);
    result.isRestorable = false;
  };
  for await (const records of readRdbFile(path, false)) {
    signal.throwIfAborted();
    for (const record of records) {
      const { kind } = record;
      if (kind === 'key' || kind === 'unsupported-key') result.keys++;
      if (kind === 'key' && !target.owns(shard, record)) addGap(describeStray(shard, record));
      else if (kind.startsWith('unsupported') || kind === 'notice') addGap(record.data.toString('latin1'));
    }
  }
  return result;
}

async function publish(
  shard: Shard,
  { name, path, settings }: { name: string; path: string; settings: Record<string, string> },
  { target, directory, id, now, signal }: CopyContext,
): Promise<void> {
  const assigned = target.assignedSlots;
  const closed = new Int32Array(1);
  const close = (): void => void closed.fill(1);
  signal.addEventListener('abort', close);
  const file = await open(path);
  try {
    await new ChainWriter(new DirectoryStore(directory)).publish({
      header: {
        kind: target.clustered ? 'cluster' : 'server',
        id,
        name,
        run: UNDO_RUN,
        follows: [],
        baseFormat: 'rdb',
        snapshotIntervalMs: 0,
        database: target.confinement?.db,
      },
      coverage: {
        spans: [{ from: now, to: now, end: 0, term: 0, slots: target.slotsOf(shard), assigned }],
        peers: [],
        settings: { ...settings, ...wholeSettings(target.firstWhole) },
      },
      extents: [{ stream: 'base', fd: file.fd, offset: 0, length: (await file.stat()).size }],
      closed,
      firstOffset: 0,
    });
  } finally {
    signal.removeEventListener('abort', close);
    await file.close();
  }
}

/** A server that forbids CONFIG GET is given enough databases for its keys. */
async function loadingSettings(shard: Shard): Promise<Record<string, string>> {
  const databases = `${Math.max(16, ...(await shard.databases()).map(({ db }) => db + 1))}`;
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
