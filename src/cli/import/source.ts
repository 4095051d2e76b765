/** The records of a source: from an RDB file, or from a server by SCAN and DUMP. */

import type { Fields } from '../../base/info-text.js';
import { isKeyType } from '../../base/key-types.js';
import { ReplyError } from '../../base/reply-reader.js';
import { parseNodes } from '../../client/cluster/nodes-text.js';
import { NodeError } from '../../client/errors.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import { type Deployment, type KeyName, type Shard, text } from './deployment.js';
import { describeKey, NO_DEADLINE, readKey } from './key-state.js';
import { RdbFile } from './rdb-file.js';
import { ValueReader } from './value-reader.js';

export type Source = RdbFile | Deployment;

/** Types whose support on the target can be checked without reading the value. */
const PLAIN_TYPES = new Set(['string', 'list', 'set', 'zset', 'hash']);
const NO_DATA = Buffer.alloc(0);

/** Without `payloads`, the records of keys may lack data and deadline, and no key counts as accessed. */
export function readRecords(source: Source, payloads: boolean): AsyncGenerator<DataRecord[]> {
  return source instanceof RdbFile ? source.records(payloads) : scanRecords(source, payloads);
}

/** Whether reading the shard's values changes which keys it evicts. */
export async function readsAffectEviction(shard: Shard): Promise<boolean> {
  if (!shard.readsTouchKeys) return false;
  const memory = await shard.info('memory');
  return Number(memory.maxmemory) > 0 && /l[rf]u|adaptive/.test(memory.maxmemory_policy!);
}

/** INFO replication of a source shard. @throws NodeError for a replica whose data may be incomplete */
export async function sourceReplication(shard: Shard): Promise<Fields> {
  const info = await shard.info('replication');
  if (info.master_link_status === 'down' || Number(info.replica_failed_commands) > 0)
    throw new NodeError(
      shard.name,
      'the source is a replica that is not in sync with its primary. Import from the primary, or run REPLICAOF NO ONE to accept its data.',
    );
  return info;
}

export const sourceOffset = async (shard: Shard): Promise<number> =>
  Number((await sourceReplication(shard)).master_repl_offset);

/**
 * The keys that have left an open slot may be on a node without slots, which the importer does not read. Returns false if a shard
 * refuses CLUSTER NODES. @throws NodeError
 */
export async function requireNoOpenSlots(source: Deployment): Promise<boolean> {
  if (!source.clustered) return true;
  const checked = await source.each(async (shard) => {
    const reply = await shard.request(['CLUSTER', 'NODES']);
    if (reply instanceof ReplyError) return false;
    const [slot] = parseNodes(text(reply)).flatMap((node) => [
      ...node.migrating.keys(),
      ...node.importing.keys(),
    ]);
    if (slot !== undefined)
      throw new NodeError(
        shard.name,
        `slot ${slot} is being migrated. Let the migration finish, or close the slot with kvasir cluster fix.`,
      );
    return true;
  });
  return checked.every(Boolean);
}

/**
 * A primary that has restarted without its data refuses reads until a replica has taken over. It has no key for a copy to
 * fail on, so it would pass for an empty shard. @throws NodeError
 */
export async function requireServedKeys(source: Deployment): Promise<void> {
  await source.each(async (shard) => {
    let key = 0;
    while (!source.owns(shard, `${key}`)) key++;
    const reply = await shard.request(['TYPE', key], 0);
    if (reply instanceof ReplyError && /^(CLUSTERDOWN|MASTERDOWN|LOADING)$/.test(reply.code))
      throw new NodeError(shard.name, `it may lack some keys, because it reports ${reply.message}`);
  });
}

export const libraryRecord = (library: string): DataRecord => ({
  kind: 'library',
  db: 0,
  key: '',
  deadline: NO_DEADLINE,
  data: Buffer.from(library, 'latin1'),
});

async function* scanRecords(source: Deployment, payloads: boolean): AsyncGenerator<DataRecord[]> {
  for (const library of await source.libraries()) yield [libraryRecord(library)];
  const reader = await ValueReader.of(source);
  for (const shard of source.shards)
    for await (const names of shard.scan()) yield await readValues(source, reader, names, payloads);
}

/** The records of those keys that still exist. */
export async function readValues(
  source: Deployment,
  reader: ValueReader,
  names: readonly KeyName[],
  payloads: boolean,
): Promise<DataRecord[]> {
  const records = await reader.map(names, (name) => readRecord(source, name, payloads));
  return records.filter((record) => record !== null);
}

async function readRecord(source: Deployment, name: KeyName, payload: boolean): Promise<DataRecord | null> {
  const { db, key } = name;
  if (!payload) {
    const shard = source.shardOf(key);
    const type = text(await shard.ask(['TYPE', key], db));
    const record = { db, key, deadline: NO_DEADLINE };
    if (type === 'none') return null;
    if (PLAIN_TYPES.has(type) || (shard.readsTouchKeys && isKeyType(type)))
      return { ...record, kind: 'key', data: NO_DATA };
    if (shard.readsTouchKeys) {
      const message = `Key ${describeKey(name)} holds a value of type ${type}, which Kvasir does not support.`;
      return { ...record, kind: 'unsupported-key', data: Buffer.from(message, 'latin1') };
    }
  }
  const { data, deadline } = await readKey(source, name);
  if (data === null) return null;
  const converted = openAddon().convertPayload(data, key, db);
  return typeof converted === 'string'
    ? { kind: 'unsupported-key', db, key, deadline, data: Buffer.from(converted, 'latin1') }
    : { kind: 'key', db, key, deadline, data: converted };
}
