/** `kvasir backup now`: returns when the store has every write that was acknowledged before. */

import { Deadline } from '../../base/deadline.js';
import type { Fields } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { sleep } from '../../base/timers.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { Deployment } from '../../transfer/server/deployment.js';
import { requireNoOpenSlots } from '../../transfer/server/scan.js';
import type { Shard } from '../../transfer/server/shard.js';
import { type AccessOptions, endpointOf, parseServer, withAskedPassword } from '../access.js';
import type { Report } from '../report.js';
import { findPrimary } from './target.js';
import { describeTime } from './time.js';

const POLL_MS = 100;

export interface NowOptions extends AccessOptions {
  /** Seconds. */
  readonly wait: number;
}

export async function backUpNow(server: string, options: NowOptions, report: Report): Promise<void> {
  const endpoint = await findPrimary(
    endpointOf(await withAskedPassword({ ...parseServer(server), ...options })),
  );
  await Deployment.use(endpoint, async (deployment) => {
    await deployment.requireAgreement();
    await requireNoOpenSlots(deployment);
    const times = await deployment.each((shard) => backUpShard(shard, options.wait, report));
    const time = Math.max(...times);
    await deployment.each((shard) => waitForClock(shard, time, options.wait));
    // A snapshot covers the following seconds, but a log has to reach them.
    for (const [i, shard] of deployment.shards.entries())
      if (times[i]! < time && (await readState(shard)).backup_mode === 'aof')
        await backUpShard(shard, options.wait, report);
    await requireNoOpenSlots(deployment);
    if (!(await Deployment.use(endpoint, async (current) => current.hasSameSlots(deployment))))
      throw new ToolError('The cluster has moved slots or failed over meanwhile. Try again.');
    report.ok(`The present data are stored. Their time for --at is ${describeTime(time)}.`);
  });
}

/** Returns a time that restores the shard's present data. @throws NodeError */
async function backUpShard(shard: Shard, waitSeconds: number, report: Report): Promise<number> {
  const deadline = new Deadline(waitSeconds * 1000);
  const second = await request(shard, waitSeconds);
  for (;;) {
    const info = await readState(shard);
    const stored = Number(info.backup_restorable_time);
    if (stored >= second) {
      if (info.backup_warning) report.warning(`${shard.name}: ${info.backup_warning}`);
      return (info.backup_mode === 'aof' ? second : stored + 1) * 1000;
    }
    if (info.backup_state === 'failing' && Number(info.backup_last_error_time) >= second)
      throw new NodeError(shard.name, `its backup is failing. ${info.backup_last_error}`);
    if (deadline.hasPassed)
      throw new NodeError(
        shard.name,
        `its data were not stored within ${waitSeconds} s. See INFO backup, or raise --wait.`,
      );
    await sleep(POLL_MS);
  }
}

/** Until the shard's clock reaches `time`, later writes could still become part of that time. @throws NodeError */
async function waitForClock(shard: Shard, time: number, waitSeconds: number): Promise<void> {
  const deadline = new Deadline((waitSeconds + 1) * 1000);
  for (;;) {
    const leftMs = time - (await readClock(shard));
    if (leftMs <= 0) return;
    if (leftMs > deadline.leftMs)
      throw new NodeError(
        shard.name,
        `its data are stored, but its clock is ${Math.ceil(leftMs / 1000)} s behind the backup's. Correct it, or raise --wait.`,
      );
    await sleep(Math.min(leftMs, POLL_MS));
  }
}

const readClock = async (shard: Shard): Promise<number> =>
  Number((await shard.info('server')).server_time_usec) / 1000;

/** Returns the second to wait for. If the user may not request an upload, the next regular one serves. */
async function request(shard: Shard, waitSeconds: number): Promise<number> {
  const info = await readState(shard);
  const reply = await shard.request(['BGSAVE', 'BACKUP']);
  if (!(reply instanceof ReplyError)) return Number(reply);
  const interval = info.backup_mode === 'aof' ? 'backup-upload-interval-ms' : 'backup-snapshot-interval';
  if (Number(info.backup_interval_seconds) >= waitSeconds)
    throw new NodeError(
      shard.name,
      `it refuses BGSAVE BACKUP (${reply.message}). Lower its ${interval} meanwhile, or raise --wait.`,
    );
  return Math.floor((await readClock(shard)) / 1000) + 1;
}

async function readState(shard: Shard): Promise<Fields> {
  const info = await shard.info('backup');
  if ((info.backup_state ?? 'off') === 'off') throw new NodeError(shard.name, 'it has no backup-to');
  if (info.backup_state === 'standby')
    throw new NodeError(shard.name, 'it is not a primary, so it writes no backup');
  return info;
}
