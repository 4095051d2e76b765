/** Reads the records of a server by SCAN and DUMP, and makes sure that this sees all its keys. */

import type { Fields } from '../../base/info-text.js';
import { isKeyType } from '../../base/key-types.js';
import { ReplyError } from '../../base/reply-reader.js';
import { parseNodes } from '../../client/cluster/nodes-text.js';
import { NodeError } from '../../client/errors.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import type { Deployment } from './deployment.js';
import { describeKey, NO_DEADLINE } from './key-state.js';
import { type KeyName, type Shard, text } from './shard.js';
import { ValueReader } from './value-reader.js';

/** Types whose support on the target can be checked without reading the value. */
const PLAIN_TYPES = new Set(['string', 'list', 'set', 'zset', 'hash']);
const NO_DATA = Buffer.alloc(0);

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
    const db = shard.firstDb;
    // A shard that is down says so for any whole database.
    let key = 0;
    while (!source.isWhole(db) && !source.owns(shard, { db, key: `${key}` })) key++;
    const reply = await shard.request(['TYPE', key], db);
    if (reply instanceof ReplyError && /^(CLUSTERDOWN|MASTERDOWN|LOADING)$/.test(reply.code))
      throw new NodeError(shard.name, `it may lack some keys, because it reports ${reply.message}`);
  });
}

/** Without `payloads`, the records of keys may lack data and deadline, and no key counts as accessed. */
export async function* scanRecords(source: Deployment, payloads: boolean): AsyncGenerator<DataRecord[]> {
  for (const library of await source.libraries())
    yield [{ kind: 'library', db: 0, key: '', deadline: NO_DEADLINE, data: Buffer.from(library, 'latin1') }];
  const reader = await ValueReader.of(source);
  for (const shard of source.shards)
    for await (const names of shard.scan())
      yield payloads ? await readValues(reader, names) : await readTypes(source, reader, names);
}

/** The records of those keys that still exist. */
async function readValues(reader: ValueReader, names: readonly KeyName[]): Promise<DataRecord[]> {
  const addon = openAddon();
  const records: DataRecord[] = [];
  for (const [i, { data, deadline }] of (await reader.read(names)).entries()) {
    if (data === null) continue;
    const { db, key } = names[i]!;
    const converted = addon.convertPayload(data, key, db);
    records.push(
      typeof converted === 'string'
        ? { kind: 'unsupported-key', db, key, deadline, data: Buffer.from(converted, 'latin1') }
        : { kind: 'key', db, key, deadline, data: converted },
    );
  }
  return records;
}

/** As readValues(), but reads a value only if its type does not show that it is supported, and if that is no access. */
async function readTypes(
  source: Deployment,
  reader: ValueReader,
  names: readonly KeyName[],
): Promise<DataRecord[]> {
  const { readsTouchKeys } = source;
  const records: DataRecord[] = [];
  const others: KeyName[] = [];
  for (const [i, type] of (await source.types(names)).entries()) {
    if (type === 'none') continue;
    const { db, key } = names[i]!;
    if (PLAIN_TYPES.has(type) || (readsTouchKeys && isKeyType(type)))
      records.push({ kind: 'key', db, key, deadline: NO_DEADLINE, data: NO_DATA });
    else if (readsTouchKeys) {
      const message = `Key ${describeKey({ db, key })} holds a value of type ${type}, which Kvasir does not support.`;
      records.push({ kind: 'unsupported-key', db, key, deadline: NO_DEADLINE, data: Buffer.from(message) });
    } else others.push({ db, key });
  }
  return [...records, ...(await readValues(reader, others))];
}
