/** The fields of an RDB file's header that tell its origin (docs/internals/formats.md). */
import { randomBytes } from 'node:crypto';
import { openAddon } from '../../native/addon.js';
import type { HeaderField, ReplicationFields } from '../../native/rdb.js';

/** The AOF beside a snapshot, when that began. */
export interface AofAtSave {
  /** It had the snapshot's data. */
  readonly wasOn: boolean;
  readonly fingerprint: string;
  readonly baseFingerprint: string;
}

export interface RdbHeader {
  /** In Unix seconds; 0 if unknown. */
  readonly began: number;
  readonly writerKeepsRecord: boolean;
  readonly aofAtSave: AofAtSave | null;
  /** The AOF of its writer, relative to `dir`. Empty if another server had that. Null if unknown. */
  readonly aofName: string | null;
  readonly position: ReplicationFields | null;
  /** The position that the first segment of its journal names. */
  readonly journalPosition: string | null;
}

const SALT = 'kvasir-salt';
const AOF = 'kvasir-aof';
const AOF_NAME = 'kvasir-aof-name';
const JOURNAL = 'kvasir-position';

export const journalFields = (position: string | null): HeaderField[] =>
  position === null ? [] : [{ name: JOURNAL, value: position }];

/** The salt gives each snapshot a mark of its own, even two of the same data and second. */
export function headerFields(
  { wasOn, fingerprint, baseFingerprint }: AofAtSave,
  aofName: string,
): HeaderField[] {
  return [
    { name: SALT, value: randomBytes(8).toString('base64url') },
    { name: AOF, value: `${wasOn ? 'yes' : 'no'} ${fingerprint} ${baseFingerprint}` },
    { name: AOF_NAME, value: aofName },
  ];
}

export function readRdbHeader(path: string): RdbHeader {
  const header = openAddon().readRdbHeader(path);
  const fields = new Map(header.map(({ name, value }) => [name, value]));
  const [state, fingerprint = '', baseFingerprint = ''] = fields.get(AOF)?.split(' ') ?? [];
  const replicationId = fields.get('repl-id');
  const replicationOffset = Number(fields.get('repl-offset'));
  const streamDb = Number(fields.get('repl-stream-db'));
  return {
    began: Number(fields.get('ctime')) || 0,
    writerKeepsRecord: fields.has(SALT),
    aofAtSave: state === undefined ? null : { wasOn: state === 'yes', fingerprint, baseFingerprint },
    aofName: fields.get(AOF_NAME) ?? null,
    position: replicationId === undefined ? null : { replicationId, replicationOffset, streamDb },
    journalPosition: fields.get(JOURNAL) ?? null,
  };
}
