/** What a time series needs beyond a copy of its payload: its rules, and samples that the target computes. */

import type { DataRecord } from '../../native/import.js';
import type { Deployment } from './deployment.js';
import { describeKey } from './key-state.js';
import { type KeyName, type Reply, text } from './shard.js';
import { hasModuleType } from './target-types.js';

export interface CompactionRule extends KeyName {
  readonly destination: string;
  /** The arguments of TS.CREATERULE after AGGREGATION. */
  readonly aggregation: readonly string[];
}

export const UNCHECKED_RULES =
  'Compaction rules of time series were not checked. In the target cluster, a rule works only if its keys share a slot.';

export const isSeries = ({ kind, data }: DataRecord): boolean =>
  kind === 'key' && hasModuleType(data, 'TSDB-TYPE');

/** A property from TS.INFO, or null if the key is no series. @throws NodeError if the command is forbidden */
export async function readProperty(
  deployment: Deployment,
  { db, key }: KeyName,
  name: string,
): Promise<Reply> {
  const shard = deployment.shardOf({ db, key });
  let info = await shard.request(['TS.INFO', key], db);
  if (!Array.isArray(info)) {
    if (text(await shard.ask(['TYPE', key], db)) !== 'TSDB-TYPE') return null;
    info = (await shard.ask(['TS.INFO', key], db)) as Reply[];
  }
  return info[info.findIndex((field, i) => i % 2 === 0 && text(field) === name) + 1]!;
}

export async function rulesFrom(deployment: Deployment, { db, key }: KeyName): Promise<CompactionRule[]> {
  const rules = ((await readProperty(deployment, { db, key }, 'rules')) ?? []) as Reply[][];
  return rules.map(([destination, duration, aggregator, ...alignment]) => ({
    db,
    key,
    destination: text(destination),
    aggregation: [aggregator, duration, ...alignment].map(text),
  }));
}

/** The rules whose sources are among the records. Redis leaves them out of its payloads. */
export async function readRules(
  source: Deployment,
  records: readonly DataRecord[],
): Promise<CompactionRule[]> {
  // SCAN can repeat a key. The records of a batch are from one database.
  const series = new Map(records.filter(isSeries).map((record) => [record.key, record]));
  return (await Promise.all([...series.values()].map((record) => rulesFrom(source, record)))).flat();
}

/** Says why the target cannot have the rule, or returns null. */
export function ruleObstacle(rule: CompactionRule, target: Deployment): string | null {
  const { db, key, destination } = rule;
  if (!target.clustered || target.slotOf({ db, key }) === target.slotOf({ db, key: destination }))
    return null;
  return `The compaction rule from ${describeKey(rule)} to ${describeKey({ db, key: destination })} needs both keys in one slot. Rename them with a common hash tag.`;
}

/** Whether a logged command leaves the time of its sample to the clock, as only Redis's increments do. */
export const usesTargetClock = (name: string, words: readonly string[]): boolean =>
  (name === 'ts.incrby' || name === 'ts.decrby') &&
  !words.some((word, i) => i >= 3 && /^timestamp$/i.test(word) && words[i + 1] !== '*');

/** Whether a rule writes to the key on both sides, and Redis, which rounds differently, runs one of them. */
export async function isAggregatedDifferently(
  source: Deployment,
  target: Deployment,
  name: KeyName,
): Promise<boolean> {
  const sides = [source, target];
  if (sides.every(({ info }) => info.valkey_version !== undefined)) return false;
  return !(await Promise.all(sides.map((side) => readProperty(side, name, 'sourceKey')))).includes(null);
}
