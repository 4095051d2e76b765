/** Counters of what changes a target's keys, summed over its shards. */

import { infoRows, parseInfo } from '../../base/info-text.js';
import type { AskedServer } from '../../client/room.js';
import { CommandTable } from '../../commands/registry.js';
import { COMMAND_FLAG } from '../../commands/spec.js';
import { evictedKeys } from './eviction-guard.js';

export interface Activity {
  writes: number;
  flushes: number;
  evictions: number;
}

let commands: CommandTable | undefined;

interface Servers {
  readonly shards: readonly AskedServer[];
}

export async function countEvictions(servers: Servers | null): Promise<number> {
  const counts = await Promise.all(servers?.shards.map(evictedKeys) ?? []);
  return counts.reduce((sum, count) => sum + count, 0);
}

export async function readActivity(target: Servers): Promise<Activity> {
  commands ??= new CommandTable();
  const activity = { writes: 0, flushes: 0, evictions: await countEvictions(target) };
  for (const shard of target.shards) {
    for (const [name, { calls, failed_calls = 0 }] of infoRows(
      parseInfo(String(await shard.request(['INFO', 'commandstats']))),
      'cmdstat_',
    )) {
      const command = commands.lookup(name);
      if (name === 'flushall' || name === 'flushdb') activity.flushes += Number(calls) - Number(failed_calls);
      else if (command && command.flags & COMMAND_FLAG.write && command.keySpecFlags.length > 0)
        activity.writes += Number(calls);
    }
  }
  return activity;
}
