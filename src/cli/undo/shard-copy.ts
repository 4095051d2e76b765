/** Saves one primary's data as a chain of an undo copy: from a snapshot if it can, and otherwise by SCAN and DUMP. */
import { appendFileSync, rmSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { affectsLoading, type ChainSummary, newChainName } from '../../backup/archive/manifest.js';
import { TIER_PARAMETERS, tierSettings } from '../../backup/archive/tier-settings.js';
import { DirectoryStore } from '../../backup/store/directory.js';
import { ChainWriter } from '../../backup/upload/chain-writer.js';
import { monotonicMs } from '../../base/clock.js';
import { parseInfo } from '../../base/info-text.js';
import { encodeRequest } from '../../base/request.js';
import { sleep } from '../../base/timers.js';
import { counted } from '../../client/cluster/node-state.js';
import { Connection } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { hasEvictableKeys, readRoom } from '../../client/room.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import { decodeStrings } from '../../search/records.js';
import { type Deployment, type Shard, text } from '../import/deployment.js';
import { readIndexes } from '../import/indexes.js';
import { describeKey, isRefusal, NO_DEADLINE, readKey } from '../import/key-state.js';
import { RdbFile } from '../import/rdb-file.js';
import { readRules } from '../import/series.js';
import { readReplyLimit } from '../import/size-limits.js';
import { libraryRecord, readValues } from '../import/source.js';
import type { TargetCheck } from '../import/target-check.js';
import { ValueReader } from '../import/value-reader.js';
import { downloadRdb } from '../rdb-download.js';
import type { Gaps } from './gaps.js';
import { heldMemorySettings } from './memory-limit.js';
import { countHiddenKeys, describeStray, STRAY_REMEDY } from './stray-keys.js';

const UNDO_RUN = 'undo';
/** A backlog that SYNC starts may take this share of the free memory, so that the rest is left for the new keys. */
const BACKLOG_SHARE = 0.1;
const SAVE_WAIT_MS = 60_000;
const POLL_MS = 50;

export const isUndoCopy = ({ run }: ChainSummary): boolean => run === UNDO_RUN;

export type Side = 'source' | 'target';

export interface SaveOptions {
  readonly signal?: AbortSignal | undefined;
  /** The run is itself an undo, and may need all the memory that the target has. */
  readonly isUndoing?: boolean;
  /** The run's source is an RDB file, which may be the target's own. */
  readonly readsRdbFile?: boolean;
  /** The run would go on without a copy, so one that lacks some keys, or cannot be named, is better than none. */
  readonly isOptional?: boolean;
  /** What the messages call the server. By default the target. */
  readonly side?: Side;
}

interface CopyContext extends SaveOptions {
  readonly target: Deployment;
  readonly directory: string;
  readonly id: string;
  readonly now: number;
  readonly gaps: Gaps;
  readonly check: TargetCheck;
  readonly signal: AbortSignal;
}

interface Base {
  readonly path: string;
  readonly format: 'rdb' | 'aof';
}

const isUnsupported = ({ kind }: DataRecord): boolean =>
  kind === 'unsupported-key' || kind === 'unsupported-data';

export async function saveShard(shard: Shard, context: CopyContext): Promise<void> {
  const ownsSlots = context.target.slotsOf(shard).length > 0;
  if (!ownsSlots && (await shard.databases()).length === 0) return;
  const name = newChainName(context.now);
  const stem = join(context.directory, name);
  const settings = { ...(await loadingSettings(shard)), ...(await heldMemorySettings(shard)) };
  const needsSnapshot = context.side === 'source' && hasEvictableKeys(await readRoom(shard));
  const trySnapshot = async (isOnlyWay = false): Promise<boolean> =>
    !(await mayOverwriteSource(shard, context)) &&
    (await hasRoomForSync(shard, context, isOnlyWay)) &&
    (await awaitRunningSave(shard, context)) &&
    (await download(shard, `${stem}.rdb`, context));
  // A lost connection looks like a refusal.
  const hasSnapshot = (await trySnapshot()) || (needsSnapshot && (await trySnapshot()));
  if (!hasSnapshot && needsSnapshot)
    throw new ToolError(
      'it sends no snapshot, or lacks room for a backlog, and DUMP could make it evict keys.',
    );
  const base = hasSnapshot
    ? await fromSnapshot(shard, stem, context)
    : await fromScan(shard, stem, context).catch(async (error: unknown) => {
        if (!isRefusal(error) || !(await trySnapshot(true))) throw error;
        rmSync(`${stem}.aof`, { force: true });
        return fromSnapshot(shard, stem, context);
      });
  if (ownsSlots) await publish(shard, { name, base, settings }, context);
  rmSync(base.path);
}

/**
 * Without repl-diskless-sync, SYNC saves over the server's RDB file. A container's paths do not show whether that is the
 * source. A server that forbids CONFIG GET may be such a one.
 */
async function mayOverwriteSource(shard: Shard, { readsRdbFile }: CopyContext): Promise<boolean> {
  return readsRdbFile === true && (await shard.setting('repl-diskless-sync')) !== 'yes';
}

/** Except on Kvasir after 0.7.0, the first SYNC starts a replication backlog, which counts against maxmemory. */
async function hasRoomForSync(
  shard: Shard,
  { target, isUndoing }: CopyContext,
  isOnlyWay: boolean,
): Promise<boolean> {
  const room = await readRoom(shard);
  const { repl_backlog_active, repl_backlog_size } = await shard.info('replication');
  if (room === null || !room.isRough || repl_backlog_active === '1') return true;
  // A reply to DUMP could exceed the limit.
  const isNeeded = isOnlyWay || (await readReplyLimit(target)) < Infinity;
  // The memory that is free now is for the keys that come back.
  if (isUndoing) return isNeeded;
  const share = isNeeded || (await readIndexes(shard)) === null ? 1 : BACKLOG_SHARE;
  return Number(repl_backlog_size) <= room.free.memory * share;
}

/** SYNC can join a save that began before this run, which lacks the writes since. False if that save takes too long. */
async function awaitRunningSave(shard: Shard, { signal }: CopyContext): Promise<boolean> {
  for (const deadline = monotonicMs() + SAVE_WAIT_MS; monotonicMs() < deadline; await sleep(POLL_MS)) {
    signal.throwIfAborted();
    if ((await shard.info('persistence')).rdb_bgsave_in_progress !== '1') return true;
  }
  return false;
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

/**
 * A restore refuses a snapshot with data that Kvasir cannot hold, and leaves out stray keys. Such a snapshot is kept beside a
 * base that has the rest.
 */
async function fromSnapshot(shard: Shard, stem: string, context: CopyContext): Promise<Base> {
  const { target, gaps, side = 'target' } = context;
  const path = `${stem}.rdb`;
  const elsewhere = `It is in ${path}, which ${target.clustered ? 'a standalone server' : `the ${side}`} can load at a start.`;
  const isStray = ({ kind, key }: DataRecord): boolean => kind === 'key' && !target.owns(shard, key);
  const file = await RdbFile.open(path);
  try {
    let isRestorable = true;
    for await (const records of file.records(true)) {
      const strays = records.filter(isStray);
      isRestorable &&= strays.length === 0 && !records.some(isUnsupported);
      for (const stray of strays)
        gaps.addOneOf('keys in foreign slots', shard, `${describeStray(shard, stray)} ${elsewhere}`);
      await inspect(
        shard,
        strays.length === 0 ? records : records.filter((record) => !isStray(record)),
        elsewhere,
        context,
      );
    }
    if (isRestorable) return { path, format: 'rdb' };
    return await writeCommands(stem, file.filter((record) => !isStray(record)).records(true));
  } finally {
    await file.close();
  }
}

async function fromScan(shard: Shard, stem: string, context: CopyContext): Promise<Base> {
  const { target, gaps } = context;
  const unsupported = `${stem}-unsupported.resp`;
  async function* records(): AsyncGenerator<DataRecord[]> {
    if (target.version >= 7 && (await shard.refuses(['FUNCTION', 'LIST'])))
      gaps.add(`The function libraries of ${shard.name}, which refuses SYNC and FUNCTION LIST.`);
    yield (await shard.libraries()).map(libraryRecord);
    const indexes = await readIndexes(shard);
    if (indexes === null)
      gaps.add(`The search indexes of ${shard.name}, which only its snapshot would have.`);
    yield indexes ?? [];
    const reader = await ValueReader.of(target);
    for await (const names of shard.scan(reader.batchBytes)) {
      for (const name of names)
        if (!target.owns(shard, name.key))
          leaveOut(
            shard,
            `${describeStray(shard, name)} Only a snapshot can save it. ${STRAY_REMEDY}`,
            context,
          );
      const owned = names.filter(({ key }) => target.owns(shard, key));
      const batch = await readValues(target, reader, owned, true);
      for (const record of batch.filter(isUnsupported)) {
        const { data } = await readKey(target, record);
        if (data !== null)
          appendFileSync(unsupported, Buffer.concat([select(record), restoreCommand({ ...record, data })]), {
            mode: 0o600,
            flush: true,
          });
      }
      await inspect(
        shard,
        batch,
        `Its RESTORE command is in ${unsupported}, for kvasir cli --pipe.`,
        context,
      );
      yield batch;
    }
    const hidden = await countHiddenKeys(shard, target);
    if (hidden > 0)
      leaveOut(
        shard,
        `${shard.name} has ${counted(hidden, 'key')} in slots that it does not own. Only a snapshot can save such keys.`,
        context,
      );
  }
  return writeCommands(stem, records());
}

/** @throws ToolError unless the copy may lack keys */
function leaveOut(shard: Shard, keys: string, { gaps, isOptional }: CopyContext): void {
  if (!isOptional) throw new ToolError(keys);
  gaps.addOneOf('keys in foreign slots', shard, `${keys} With --undo-dir, the tool would stop here.`);
}

/** @param elsewhere says where unsupported data are kept */
async function inspect(
  shard: Shard,
  records: readonly DataRecord[],
  elsewhere: string,
  { target, gaps, check, signal }: CopyContext,
): Promise<void> {
  signal.throwIfAborted();
  for (const record of records) {
    if (isUnsupported(record))
      gaps.addOneOf('unsupported items', shard, `${record.data.toString('latin1')} ${elsewhere}`);
    else if (record.kind === 'notice')
      gaps.addOneOf('parts of values', shard, record.data.toString('latin1'));
  }
  // Redis drops them from the payloads that it is sent.
  if (target.info.valkey_version === undefined) {
    const rules = await readRules(target, records).catch((error: unknown) => {
      if (!(error instanceof ToolError)) throw error;
      return [];
    });
    for (const rule of rules)
      gaps.addOneOf(
        'compaction rules',
        shard,
        `The compaction rule from ${describeKey(rule)} to '${rule.destination}'.`,
      );
  }
  await check.add(records.filter(({ kind }) => kind === 'key'));
}

const select = ({ db }: DataRecord): Buffer => encodeRequest(['SELECT', db]);

/** SCAN can return a key twice. */
const restoreCommand = ({ key, deadline, data }: DataRecord): Buffer =>
  encodeRequest(['RESTORE', key, deadline === NO_DEADLINE ? 0 : deadline, data, 'ABSTTL', 'REPLACE']);

function commandOf(record: DataRecord): Buffer | null {
  const { kind, data } = record;
  if (kind === 'key') return restoreCommand(record);
  if (kind === 'library')
    return encodeRequest(['FUNCTION', 'RESTORE', openAddon().libraryPayload(data), 'REPLACE']);
  return kind === 'index' ? encodeRequest(decodeStrings(data.toString('latin1'))) : null;
}

async function writeCommands(stem: string, batches: AsyncIterable<DataRecord[]>): Promise<Base> {
  async function* commands(): AsyncGenerator<Buffer> {
    let db = 0;
    yield encodeRequest(['SELECT', db]);
    for await (const records of batches) {
      const parts: Buffer[] = [];
      for (const record of records) {
        const command = commandOf(record);
        if (command === null) continue;
        if (record.db !== db) parts.push(select(record));
        db = record.db;
        parts.push(command);
      }
      yield Buffer.concat(parts);
    }
  }
  await writeFile(`${stem}.aof`, commands(), { mode: 0o600 });
  return { path: `${stem}.aof`, format: 'aof' };
}

async function publish(
  shard: Shard,
  { name, base, settings }: { name: string; base: Base; settings: Record<string, string> },
  { target, directory, id, now, signal }: CopyContext,
): Promise<void> {
  const assigned = target.assignedSlots;
  const closed = new Int32Array(1);
  const close = (): void => void closed.fill(1);
  signal.addEventListener('abort', close);
  const file = await open(base.path);
  try {
    await new ChainWriter(new DirectoryStore(directory)).publish({
      header: {
        kind: target.clustered ? 'cluster' : 'server',
        id,
        name,
        run: UNDO_RUN,
        follows: [],
        baseFormat: base.format,
        snapshotIntervalMs: 0,
      },
      coverage: {
        spans: [{ from: now, to: now, end: 0, term: 0, slots: target.slotsOf(shard), assigned }],
        peers: [],
        settings,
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
