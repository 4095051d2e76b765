/** The controller's file: a complete record on the first line, then one change on each (docs/internals/controller.md). */

import { createHash } from 'node:crypto';
import { parseAs } from './guards.js';
import { replay, type Saved, type SavedChange } from './node/storage/saved.js';
import { isSaved, isSavedChange } from './shapes.js';
import { restoreLocal, storeLocal } from './stored-copy.js';

const FORMAT = 'controller-1';
/** A file with shared users. */
const FORMAT_WITH_USERS = 'controller-2';
const SYNCED = 'synced';
const WRITTEN = 'written';

function checksum(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

function line(tag: string, value: object): Buffer {
  const text = `${tag} ${JSON.stringify(value)}`;
  return Buffer.from(`${checksum(text)} ${text}\n`);
}

/** Whether the file has password hashes. */
export function hasUsers({ image, log }: Saved): boolean {
  return image.users !== undefined || log.entries.some(({ data }) => data?.users);
}

export function encodeSaved(saved: Saved): Buffer {
  return line(hasUsers(saved) ? FORMAT_WITH_USERS : FORMAT, { ...saved, local: storeLocal(saved.local) });
}

export function encodeChange({ local, applied, log }: SavedChange, sync: boolean): Buffer {
  return line(sync ? SYNCED : WRITTEN, {
    local: local && storeLocal(local),
    applied,
    log: log && { vote: log.vote, entries: log.entries },
  });
}

function split(text: string): { tag: string; json: string } | null {
  const [, sum, rest, tag, json] = /^([0-9a-f]{16}) ((\S+) (.*))$/s.exec(text) ?? [];
  return rest !== undefined && checksum(rest) === sum ? { tag: tag!, json: json! } : null;
}

/**
 * Null if the first line is unusable. A power loss may damage the lines after the last synced one, which are ignored.
 * `isDamaged`: an earlier line is damaged, so the log may lack what it has acknowledged.
 */
export function decodeSaved(bytes: Buffer): { saved: Saved; isDamaged: boolean } | null {
  const [first, ...rest] = bytes.toString().split('\n').map(split);
  const saved =
    first?.tag === FORMAT || first?.tag === FORMAT_WITH_USERS ? parseAs(isSaved, first.json) : null;
  if (saved === null) return null;
  const changes: SavedChange[] = [];
  for (const one of rest) {
    const change = one && parseAs(isSavedChange, one.json);
    if (change === null) break;
    changes.push({ ...change, local: change.local && restoreLocal(change.local) });
  }
  const isDamaged = rest.slice(changes.length).some((one) => one?.tag === SYNCED);
  return { saved: replay({ ...saved, local: restoreLocal(saved.local) }, changes), isDamaged };
}
