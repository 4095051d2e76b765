/**
 * Takes a snapshot under load, loads it into a fresh server, and expects exactly the data that existed when
 * the snapshot began.
 */
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Round } from './round.js';
import { type Server, TIMEOUT_MS } from './server.js';
import { assertSameState, readState } from './state.js';
import { SYNC_KINDS, SyncCapture, type SyncKind, syncParameters } from './sync-capture.js';

export const FILE_KINDS = ['BGSAVE', 'AOF rewrite as RDB', 'AOF rewrite as commands'] as const;
export const SNAPSHOT_KINDS = [...FILE_KINDS, ...SYNC_KINDS];
export type SnapshotKind = (typeof SNAPSHOT_KINDS)[number];

const AOF_DIRECTORY = 'appendonlydir';
const MANIFEST = join(AOF_DIRECTORY, 'appendonly.aof.manifest');
const KEEP_SAVING = { withoutFlushAll: true };

/** Slows snapshots down, so that keys are written before, during and after their serialization. */
export async function paceSnapshots(round: Round, server: Server): Promise<void> {
  const databases = Object.values(await server.info('keyspace'));
  const keys = databases.reduce((sum, line) => sum + Number(/keys=(\d+)/.exec(line!)![1]), 1);
  const microseconds = round.random.pick([100_000, 500_000, 1_000_000]);
  await server.configure({ 'rdb-key-save-delay': Math.ceil(microseconds / keys) });
}

async function writeUntilSaved(round: Round, subject: Server): Promise<void> {
  const saved = async (): Promise<boolean> =>
    (await subject.info('persistence')).rdb_bgsave_in_progress === '0';
  await round.writeUntil('the save to end', saved, KEEP_SAVING);
}

async function assertStatusOk(subject: Server, field: string): Promise<void> {
  const status = (await subject.info('persistence'))[field];
  if (status !== 'ok') throw new Error(`${field} is ${status}`);
}

async function save(round: Round, subject: Server): Promise<Server> {
  await subject.call('BGSAVE');
  await writeUntilSaved(round, subject);
  await assertStatusOk(subject, 'rdb_last_bgsave_status');
  const loader = round.createServer('loader');
  copyFileSync(join(subject.directory, 'dump.rdb'), join(loader.directory, 'dump.rdb'));
  return loader;
}

async function rewrite(round: Round, subject: Server, preamble: 'yes' | 'no'): Promise<Server> {
  await subject.configure({ 'aof-use-rdb-preamble': preamble });
  await subject.call('BGREWRITEAOF');
  await round.writeUntil(
    'the rewrite to end',
    async () => (await subject.info('persistence')).aof_rewrite_in_progress === '0',
  );
  await assertStatusOk(subject, 'aof_last_bgrewrite_status');
  // Keep only the AOF's base file. Replaying the incremental file would hide a later write that leaked into
  // the base.
  const [line, base] = /^file (\S+) .*type b.*\n/m.exec(
    readFileSync(join(subject.directory, MANIFEST), 'utf8'),
  )!;
  const loader = round.createServer('loader', ['--appendonly', 'yes', '--aof-load-truncated', 'no']);
  mkdirSync(join(loader.directory, AOF_DIRECTORY));
  copyFileSync(join(subject.directory, AOF_DIRECTORY, base!), join(loader.directory, AOF_DIRECTORY, base!));
  writeFileSync(join(loader.directory, MANIFEST), line);
  return loader;
}

async function sync(round: Round, subject: Server, kind: SyncKind): Promise<Server> {
  await subject.configure(syncParameters(kind));
  const capture = new SyncCapture(subject.port, 3 * TIMEOUT_MS);
  try {
    await capture.request(kind);
    await round.write(round.random.pick([1, 5, 12]), KEEP_SAVING);
    const [payload] = await Promise.all([capture.readPayload(), writeUntilSaved(round, subject)]);
    const loader = round.createServer('loader');
    writeFileSync(join(loader.directory, 'dump.rdb'), payload);
    return loader;
  } finally {
    capture.close();
  }
}

/** Returns a server, not yet started, whose directory holds the snapshot. */
function take(round: Round, subject: Server, kind: SnapshotKind): Promise<Server> {
  switch (kind) {
    case 'BGSAVE':
      return save(round, subject);
    case 'AOF rewrite as RDB':
      return rewrite(round, subject, 'yes');
    case 'AOF rewrite as commands':
      return rewrite(round, subject, 'no');
    default:
      return sync(round, subject, kind);
  }
}

/** @param startOthers starts concurrent snapshots just before this one, without changing data */
export async function checkSnapshot(
  round: Round,
  subject: Server,
  kind: SnapshotKind,
  startOthers?: () => Promise<void>,
): Promise<void> {
  const expected = await readState(subject);
  round.shadow.clearHistory();
  await paceSnapshots(round, subject);
  await startOthers?.();
  const loader = await take(round, subject, kind);
  assertSameState(
    'the snapshot differs from the state at its start',
    expected,
    await readState(await loader.start()),
  );
  await loader.kill();
  rmSync(loader.directory, { recursive: true });
}
