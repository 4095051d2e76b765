/** The options that the imports and the restores share. */

import { type Command, InvalidArgumentError } from 'commander';
import { ToolError } from '../client/errors.js';
import type { DatabasePair, Policy } from '../transfer/policy.js';
import type { Confinement } from '../transfer/server/shard.js';
import { count } from './arguments.js';

export interface TransferOptions {
  readonly db?: DatabasePair;
  readonly keepExisting?: boolean;
  readonly skipUnsupported?: boolean;
  readonly flush?: boolean;
  readonly replace?: boolean;
  /** False for --no-undo. */
  readonly undo?: boolean;
  readonly undoDir?: string;
}

function databasePair(text: string): DatabasePair {
  const [, from, to = from] = /^(\d+)(?::(\d+))?$/.exec(text) ?? [];
  if (from === undefined || to === undefined)
    throw new InvalidArgumentError('Expected the number of a database, or two numbers such as 3:7.');
  return { from: count(from), to: count(to) };
}

export const addDatabaseOption = (command: Command): Command =>
  command.option(
    '--db <from[:to]>',
    'only this database, and no functions; it can get another number on the target',
    databasePair,
  );

export const confinementOf = (
  side: 'source' | 'target',
  pair: DatabasePair | undefined,
): Confinement | null =>
  pair === undefined ? null : { db: side === 'source' ? pair.from : pair.to, as: pair.to };

/** A URL's database alone does not say which one the other side has. @throws ToolError */
export function checkUrlDatabase(
  side: 'source' | 'target',
  db: number,
  pair: DatabasePair | undefined,
): void {
  if (db === confinementOf(side, pair)?.db) return;
  const remedy =
    pair === undefined
      ? `Add --db ${db} or --db FROM:TO for one database, or leave it out of the URL for all`
      : `That contradicts --db ${pair.from}:${pair.to}`;
  throw new ToolError(`The URL of the ${side} names database ${db}. ${remedy}.`);
}

export const addUndoOptions = (command: Command): Command =>
  command
    .option(
      '--undo-dir <directory>',
      "where the target's data are saved before any is deleted (default: TMPDIR)",
    )
    .option('--no-undo', 'save no copy of the data that will be deleted');

/** @throws ToolError if --undo-dir would have no effect */
export function checkUndoOptions({ flush, replace, undo, undoDir }: TransferOptions): void {
  if (undoDir === '') throw new ToolError('--undo-dir is empty.');
  if (undoDir !== undefined && (undo === false || !(flush || replace)))
    throw new ToolError('--undo-dir is for a run with --flush or --replace, and without --no-undo.');
}

export function policyOf({
  db,
  flush,
  replace,
  keepExisting,
  skipUnsupported,
  undo,
  undoDir,
}: TransferOptions): Policy {
  const onConflict = replace ? 'replace' : keepExisting ? 'keep' : 'refuse';
  return {
    onConflict,
    onUnsupported: skipUnsupported ? 'skip' : 'refuse',
    unsupportedRemedy: '--skip-unsupported leaves such items out.',
    database: db,
    flush,
    undo,
    undoDir,
  };
}
