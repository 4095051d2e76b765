/** Creates the compaction rules of time series, which Redis leaves out of its payloads. */

import type { Findings } from '../report.js';
import { describeKey } from '../server/key-state.js';
import { type CompactionRule, readProperty, ruleObstacle, rulesFrom } from '../server/series.js';
import { type Reply, text } from '../server/shard.js';
import type { Writer } from './writer.js';

/** Creates the rule unless it has come with the payloads, or one of its keys has not been copied. */
export async function copyRule(rule: CompactionRule, writer: Writer, warnings: Findings): Promise<void> {
  const { db, key, destination, aggregation } = rule;
  const { target } = writer;
  if (ruleObstacle(rule, target) !== null) return;
  for (const name of [rule, { db, key: destination }])
    if (writer.isSkipped(name) || !(await target.exists(name))) return;
  if ((await rulesFrom(target, rule)).some((other) => other.destination === destination)) return;
  await writer.send(rule, ['TS.CREATERULE', key, destination, 'AGGREGATION', ...aggregation]);
  // A new rule ignores the samples in its open bucket, until the newest one is repeated.
  const [time] = (await target.shardOf(rule).ask(['TS.GET', key], db)) as Reply[];
  if (time === undefined) return;

  await writer.send(rule, ['TS.ADD', key, text(time), 'nan', 'ON_DUPLICATE', 'FIRST']);
  const retention = Number(await readProperty(target, rule, 'retentionTime'));
  if (retention > 0 && retention < Number(aggregation[1]))
    warnings.add(
      `The open bucket of ${describeKey({ db, key: destination })} lacks the samples that its source no longer retains.`,
    );
}
