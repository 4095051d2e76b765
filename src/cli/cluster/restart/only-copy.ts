/** Restarts a primary that has no replica, so that only its files keep its keys. */

import { counted } from '../../../base/counted.js';
import { Deadline } from '../../../base/deadline.js';
import { ReplyError } from '../../../base/reply-reader.js';
import { sleep } from '../../../base/timers.js';
import { totalKeys } from '../../../client/cluster/keys.js';
import type { Member } from '../../../client/cluster/view.js';
import type { Argument } from '../../../client/connection.js';
import { NodeError, ToolError } from '../../../client/errors.js';
import { readInfo, readSetting } from '../../../client/info.js';
import type { Context } from '../context.js';

const POLL_MS = 100;
/** The pause is short and renewed, so that it soon ends if this tool is killed. */
const PAUSE = ['CLIENT', 'PAUSE', 15_000, 'WRITE'];
const RENEW_MS = 1000;

/** @throws ToolError */
export async function requireDowntimeAllowed(
  { name, connection }: Member,
  isAllowed: boolean | undefined,
): Promise<void> {
  if (!isAllowed)
    throw new ToolError(`${name} has no replica to take over its slots. Add one, or use --allow-downtime.`);
  const persists =
    (await readSetting(connection, 'appendonly')) === 'yes' || (await readSetting(connection, 'save'));
  // restartOnlyCopy() needs the count too, so a user who cannot get it is refused before any node restarts.
  const keys = await totalKeys(connection);
  if (!persists && keys > 0)
    throw new ToolError(
      persists === undefined
        ? `${name} has no replica and no AOF, and its save points cannot be read without CONFIG GET (+config|get).`
        : `${name} would lose its keys: it has no replica, and neither an AOF nor save points.`,
    );
}

/**
 * The command may stop the node without a final save, so one without an AOF saves first and takes no more writes.
 * @param restart resolves with the new process
 * @throws ToolError, also if the node has come back without its keys, as the next one would
 */
export async function restartOnlyCopy(
  context: Context,
  node: Member,
  restart: () => Promise<Member>,
): Promise<void> {
  const { name, connection } = node;
  const needsSave =
    (await readSetting(connection, 'appendonly')) === 'no' && Boolean(await readSetting(connection, 'save'));
  const isPaused = needsSave && (await pauseWrites(context, node));
  // These requests fail once the process has ended, and the pause with it.
  const send = (args: readonly Argument[]) => connection.request(args).catch(() => {});
  const renewal = isPaused ? setInterval(() => send(PAUSE), RENEW_MS) : undefined;
  let had: number;
  let returned: Member;
  try {
    if (isPaused) await save(context, node);
    had = await totalKeys(connection);
    returned = await restart();
  } finally {
    clearInterval(renewal);
    if (isPaused) await send(['CLIENT', 'UNPAUSE']);
  }
  const has = await totalKeys(returned.connection);
  const info = await readInfo(returned.connection, 'default');
  const dropped = ['rdb_last_load_keys_expired', 'expired_keys', 'evicted_keys'].reduce(
    (sum, field) => sum + Number(info[field] ?? 0),
    0,
  );
  // Clients may have deleted some keys, so only the loss of most is a sign of lost files.
  if (has + dropped < had / 2)
    throw new ToolError(
      `${name} had ${counted(had, 'key')}, and came back with ${has}. Check that it starts from its files.`,
    );
}

/** False if the node refuses. */
async function pauseWrites({ report }: Context, { name, connection }: Member): Promise<boolean> {
  const reply = await connection.request(PAUSE);
  if (!(reply instanceof ReplyError)) return true;
  report.warning(`${name} keeps its latest writes only if it saves when it stops: ${reply.message}`);
  return false;
}

/** A save that is already running may lack the last writes, so this goes on until no change is unsaved. */
async function save({ report, waitMs }: Context, { name, connection }: Member): Promise<void> {
  report.line(`  saving ${name}`);
  const deadline = new Deadline(waitMs);
  for (let hasAsked = false; !deadline.hasPassed; await sleep(POLL_MS)) {
    const info = await readInfo(connection, 'persistence');
    if (info.rdb_changes_since_last_save === '0') return;
    if (info.rdb_bgsave_in_progress === '1') continue;
    if (hasAsked && info.rdb_last_bgsave_status !== 'ok') break;
    await connection.ask(['BGSAVE', 'SCHEDULE']);
    hasAsked = true;
  }
  throw new NodeError(name, 'it did not save its data, so it was not restarted. See its log.');
}
