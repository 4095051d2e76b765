/** What a transfer may do, and what it does about an obstacle. */

/** One database of the source, and its number on the target. */
export interface DatabasePair {
  readonly from: number;
  readonly to: number;
}

export interface Wording {
  /** The title of the step that writes. */
  readonly step: string;
  readonly participle: string;
}

export interface Policy {
  /** For a key or function library that the target already has. */
  readonly onConflict: 'refuse' | 'keep' | 'replace';
  /** For data that cannot be copied. With 'fail-last', the rest is copied before the transfer fails. */
  readonly onUnsupported: 'refuse' | 'skip' | 'fail-last';
  /** Empties the target first. */
  readonly flush?: boolean | undefined;
  /** Covers only this database, and so no function library. The source and the target must be confined to it. */
  readonly database?: DatabasePair | undefined;
  /** The source may have no keys in `database`. */
  readonly allowsEmptySource?: boolean | undefined;
  /** A URL names database 0, so the user does not expect a deletion in any other. */
  readonly onlyDatabaseZero?: boolean | undefined;
  /**
   * Clients may use the target meanwhile. A value then appears whole or not at all, and a key that already has the right value
   * is no conflict.
   */
  readonly expectsClients?: boolean | undefined;
  /** For a key that differs in the verification. 'explain' fails only if no client or eviction can be the cause. By default 'fail'. */
  readonly onDifference?: 'fail' | 'explain';
  /** The target may evict keys, because it has none of its own to lose. */
  readonly allowsEviction?: boolean | undefined;
  /** False: deletes without a copy. */
  readonly undo?: boolean | undefined;
  /** Where the copy goes. By default TMPDIR. */
  readonly undoDir?: string | undefined;
  /** The check lists every finding, and the memory that the keys would take. */
  readonly listsAll?: boolean | undefined;
  /** What the report calls the transfer. By default it is a copy. */
  readonly wording?: Wording;
  /** Sentences that name the caller's options. */
  readonly conflictRemedy?: string;
  readonly engineRemedy?: string;
  readonly unsupportedRemedy?: string;
}

export const wordingOf = ({ wording }: Policy): Wording =>
  wording ?? { step: 'Copying', participle: 'copied' };

/** The message that refuses unsupported data. */
export const refusalOf = (reason: string, { unsupportedRemedy }: Policy): string =>
  unsupportedRemedy === undefined ? reason : `${reason} ${unsupportedRemedy}`;

export const deletes = ({ flush, onConflict }: Policy): boolean => flush === true || onConflict === 'replace';

export const flushCommand = ({ database, onlyDatabaseZero }: Policy): string =>
  database || onlyDatabaseZero ? 'FLUSHDB' : 'FLUSHALL';
