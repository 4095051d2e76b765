/** Measures keys for the memory screen. No command here changes a key's idle time or frequency, or counts for HOTKEYS. */

import { parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import type { Connection } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { HttpError } from '../errors.js';
import { countOf, listOf, recordOf } from '../replies.js';
import { allOf } from '../session.js';
import type { Bytes, HotKey, SampledKey, SampleSource } from './contract.js';
import type { Endpoint } from './input.js';
import { excerpt, nodesWithKeys, openDatabase } from './keys.js';

/** The server serves other clients between two steps, so these sizes bound how long the sample delays them. */
const SCAN_STEP_KEYS = 50;
/** Smaller than a SCAN step, because in a cluster each RANDOMKEY iterates over the slots. */
const RANDOM_STEP_KEYS = 10;
const REQUEST_KEYS = 250;
const MAX_HOT_KEYS = 100;

/** HOTKEYS also lists the keys that have been deleted. */
async function readHotKeys(node: Connection, db: number): Promise<HotKey[]> {
  const entries = listOf(await node.request(['HOTKEYS', 'GET']))
    .map(recordOf)
    .filter((entry) => entry.db === db)
    .slice(0, MAX_HOT_KEYS);
  const sizes = await Promise.all(entries.map(({ key }) => node.request(['MEMORY', 'USAGE', String(key)])));
  return entries
    .filter((_, i) => sizes[i] !== null)
    .map(({ key, qps }) => ({ name: excerpt(key), perSecond: Number(qps) }));
}

export const sampleSources: Endpoint<'sample-sources'> = async (session, input) => {
  const db = input.number('db');
  const describe = async (id: string): Promise<SampleSource> => {
    const node = await openDatabase(session, id, db);
    const keys = Number(await node.ask(['DBSIZE']));
    const info = parseInfo(String(await node.request(['INFO', 'memory'])));
    const lfu = info.maxmemory_policy?.endsWith('-lfu') ?? false;
    return { node: id, keys, lfu, hotKeys: await readHotKeys(node, db) };
  };
  return allOf((await nodesWithKeys(session)).map(describe));
};

async function measure(node: Connection, names: readonly Bytes[], lfu: boolean): Promise<SampledKey[]> {
  const sizes = await Promise.all(names.map((name) => node.request(['MEMORY', 'USAGE', name])));
  for (const size of sizes) {
    // A key that a migration has just moved is left out, like one that has expired.
    if (size instanceof ReplyError && size.code !== 'MOVED' && size.code !== 'ASK')
      throw new NodeError(node.name, size.message);
  }
  // A primary that has become a replica still lists its keys, so the sample would miss its shard. A primary
  // also lists and redirects the keys of a slot that it imports key by key, so check the role.
  const redirected = sizes.some((size) => size instanceof ReplyError && size.code === 'MOVED');
  if (redirected && recordOf(await node.ask(['HELLO', 2])).role === 'replica')
    throw new HttpError(409, `${node.name} no longer serves the keys that it lists. Take a new sample.`);
  const uses = await Promise.all(
    names.map((name) => node.request(['OBJECT', lfu ? 'FREQ' : 'IDLETIME', name])),
  );
  return names.flatMap((name, i) => {
    const memory = countOf(sizes[i]);
    return memory === null ? [] : [{ name: excerpt(name), memory, use: countOf(uses[i]) }];
  });
}

export const sampleKeys: Endpoint<'sample'> = async (session, input) => {
  const lfu = input.flag('lfu');
  const random = input.flag('random');
  const node = await openDatabase(session, input.bytes('node'), input.number('db'));
  const step = random ? RANDOM_STEP_KEYS : SCAN_STEP_KEYS;
  const keys: SampledKey[] = [];
  let cursor = input.bytes('cursor') || '0';
  for (let asked = 0; asked < REQUEST_KEYS; asked += step) {
    let names: Bytes[];
    if (random) {
      const drawn = await node.askAll(Array.from({ length: step }, () => ['RANDOMKEY']));
      names = drawn.filter((name) => typeof name === 'string');
      if (names.length === 0) return { keys, next: null };
    } else {
      const [next, found] = listOf(await node.ask(['SCAN', cursor, 'COUNT', step]));
      cursor = String(next);
      names = listOf(found).map(String);
    }
    keys.push(...(await measure(node, names, lfu)));
    if (!random && cursor === '0') return { keys, next: null };
  }
  // Random draws have no end of their own, so stop if none of them could be measured.
  return { keys, next: random && keys.length === 0 ? null : cursor };
};
