/** Counters of what changes a target's keys, summed over its shards. */

import { counted } from '../../base/counted.js';
import { infoRows, parseFields, parseInfo } from '../../base/info-text.js';
import { CommandTable } from '../../commands/registry.js';
import { COMMAND_FLAG } from '../../commands/spec.js';
import { databaseCounter, evictedKeys, type WatchedServer } from './eviction-guard.js';

export interface Activity {
  writes: number;
  flushall: number;
  flushdb: number;
  evictions: number;
  /** Of other clients in the database of a confined target. Null if that is not known. */
  commands: number | null;
}

let commands: CommandTable | undefined;

interface Servers {
  readonly shards: readonly WatchedServer[];
}

export async function countEvictions(servers: Servers | null): Promise<number> {
  const counts = await Promise.all(servers?.shards.map(evictedKeys) ?? []);
  return counts.reduce((sum, count) => sum + count, 0);
}

export async function readActivity(target: Servers): Promise<Activity> {
  commands ??= new CommandTable();
  const evictions = await countEvictions(target);
  const activity: Activity = { writes: 0, flushall: 0, flushdb: 0, evictions, commands: 0 };
  for (const shard of target.shards) {
    for (const [name, { calls, failed_calls = 0 }] of infoRows(
      parseInfo(String(await shard.request(['INFO', 'commandstats']))),
      'cmdstat_',
    )) {
      const command = commands.lookup(name);
      if (name === 'flushall' || name === 'flushdb') activity[name] += Number(calls) - Number(failed_calls);
      else if (command && command.flags & COMMAND_FLAG.write && command.keySpecFlags.length > 0)
        activity.writes += Number(calls);
    }
    const others = await commandsOfOthers(shard);
    activity.commands = others === null || activity.commands === null ? null : activity.commands + others;
  }
  return activity;
}

/** Off by a constant, which a difference of two results lacks. */
async function commandsOfOthers(shard: WatchedServer): Promise<number | null> {
  if (!shard.confinement) return null;
  // Sent in one write, so that no request of the tool comes between.
  const [all, client] = await Promise.all([
    databaseCounter(shard, 'commands'),
    shard.request(['CLIENT', 'INFO']),
  ]);
  const own = parseFields(String(client).trim(), ' ')['tot-cmds'];
  return all === null || own === undefined ? null : all - Number(own);
}

/**
 * What others have done between two readings. A server counts writes and FLUSHDB only over all databases, so for a confined
 * target these are upper bounds: no more than the commands in its database.
 */
export function activityBetween(
  before: Activity,
  after: Activity,
  ownWrites = 0,
): { writes: number; flushes: number; evictions: number } {
  const most =
    before.commands === null || after.commands === null ? Infinity : after.commands - before.commands;
  const bounded = (count: number): number => Math.max(0, Math.min(most, count));
  return {
    writes: bounded(after.writes - before.writes - ownWrites),
    flushes: after.flushall - before.flushall + bounded(after.flushdb - before.flushdb),
    evictions: after.evictions - before.evictions,
  };
}

export const describeWrites = ({ shards }: Servers, writes: number): string =>
  `${writes > 0 && shards[0]?.confinement ? 'up to ' : ''}${counted(writes, 'write')}`;
