/** Reads a directory that `kvasir cluster backup` or `valkey-cli --cluster backup` has written. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { SLOTS } from '../../../base/slots.js';
import { NO_WHOLE_DATABASE } from '../../../base/whole-databases.js';
import { ToolError } from '../../../client/errors.js';
import { keySlot } from '../../../client/key-slot.js';
import { validSlot } from '../../../cluster/view/slot-set.js';
import type { DataRecord } from '../../../native/import.js';
import type { KeyName } from '../../../transfer/server/shard.js';
import { RdbFile } from '../../../transfer/sources/rdb-file.js';
import { readText } from '../../read-text.js';

/** An entry of nodes.json. */
interface SavedNode {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly replicate: string | null;
  readonly slots: readonly (readonly [first: number, last: number])[];
  readonly current_epoch: number;
  readonly cluster_errors?: number;
  readonly first_whole_database?: number;
  readonly importing?: Readonly<Record<string, string>>;
}

interface Snapshot {
  readonly file: RdbFile;
  readonly node: SavedNode;
}

interface ForeignKey extends KeyName {
  readonly snapshot: Snapshot;
}

const idOf = ({ db, key }: KeyName): string => `${db} ${key}`;

/**
 * A key can be in several files: a migration leaves copies on its target before the handover, and on its
 * source after it. The copy in the slot owner's file is restored. Another copy is restored only if the owner
 * has none and the slot was moving key by key to that copy's node, because clients were then redirected to
 * that node.
 */
export class Backup {
  /** Why the backup may lack keys. */
  readonly gaps: string[] = [];
  readonly #snapshots: Snapshot[] = [];
  /** The snapshot of each slot's owner, indexed by slot. */
  readonly #owners = new Array<Snapshot | undefined>(SLOTS).fill(undefined);
  /** The keys that are restored from an importing node's file, because the slot owner's file lacks them. */
  readonly #imported = new Map<string, Snapshot>();

  #firstWhole = NO_WHOLE_DATABASE;

  private constructor() {}

  /** The files stay open while `work` runs, so a new backup in the directory does not change them. @throws ToolError */
  static async use<T>(directory: string, work: (backup: Backup) => Promise<T>): Promise<T> {
    const backup = new Backup();
    try {
      await backup.#open(directory);
      return await work(backup);
    } finally {
      await Promise.all(backup.files.map((file) => file.close()));
    }
  }

  async #open(directory: string): Promise<void> {
    const nodes = readNodes(join(directory, 'nodes.json'));
    this.#firstWhole = Math.max(
      NO_WHOLE_DATABASE,
      ...nodes.flatMap((node) => node.first_whole_database ?? []),
    );
    // The directory may also hold the files of earlier backups, so only nodes.json says which ones belong to this one.
    for (const node of nodes
      .filter(({ replicate }) => !replicate)
      .sort((a, b) => a.current_epoch - b.current_epoch)) {
      const files = ['valkey', 'redis'].map((server) =>
        join(directory, `${server}-node-${node.host}-${node.port}-${node.name}.rdb`.replaceAll('/', '_')),
      );
      const file = files.find((path) => existsSync(path));
      if (file === undefined) {
        this.gaps.push(`${files[0]} is missing.`);
        continue;
      }
      const snapshot = { file: await RdbFile.open(file), node };
      this.#snapshots.push(snapshot);
      for (const [first, last] of node.slots) this.#owners.fill(snapshot, first, last + 1);
    }
    const uncovered = this.#owners.filter((owner) => owner === undefined).length;
    if (uncovered > 0) this.gaps.push(`No file covers ${uncovered} of the ${SLOTS} slots.`);
    if (nodes.some(({ cluster_errors = 0 }) => cluster_errors > 0))
      this.gaps.push('The cluster had errors when it was saved.');
  }

  get files(): RdbFile[] {
    return this.#snapshots.map(({ file }) => file);
  }

  /**
   * Validates the files and decides which copy of each key to restore. Call it before contents().
   * @returns the stray keys: those that are only on a node that did not serve them
   */
  async index(onFile: () => void): Promise<KeyName[]> {
    const foreign = new Map<string, ForeignKey>();
    for (const snapshot of this.#snapshots) {
      for await (const { db, key } of keysIn(snapshot)) {
        if (this.#ownerOf({ db, key }) === snapshot) continue;
        if (!foreign.has(idOf({ db, key })) || this.#isImporting(snapshot, { db, key }))
          foreign.set(idOf({ db, key }), { db, key, snapshot });
      }
      onFile();
    }
    for (const owner of new Set([...foreign.values()].map((name) => this.#ownerOf(name)))) {
      if (owner === undefined) continue;
      for await (const name of keysIn(owner)) if (this.#ownerOf(name) === owner) foreign.delete(idOf(name));
    }
    const strays: KeyName[] = [];
    for (const [id, copy] of foreign) {
      if (this.#isImporting(copy.snapshot, copy)) this.#imported.set(id, copy.snapshot);
      else strays.push(copy);
    }
    return strays;
  }

  /** The records of all files, with each key once. */
  contents(): RdbFile {
    const counts = (record: DataRecord, snapshot: Snapshot): boolean =>
      record.kind === 'key'
        ? this.#ownerOf(record) === snapshot || this.#imported.get(idOf(record)) === snapshot
        : record.kind !== 'slot-import';
    return RdbFile.join(
      this.#snapshots.map((snapshot) => snapshot.file.filter((record) => counts(record, snapshot))),
    );
  }

  #ownerOf({ db, key }: KeyName): Snapshot | undefined {
    return this.#owners[keySlot(this.#firstWhole, db, key)];
  }

  #isImporting({ node }: Snapshot, { db, key }: KeyName): boolean {
    return node.importing?.[keySlot(this.#firstWhole, db, key)] !== undefined;
  }
}

async function* keysIn({ file }: Snapshot): AsyncGenerator<KeyName> {
  for await (const records of file.records(false)) yield* records.filter(({ kind }) => kind === 'key');
}

function readNodes(file: string): SavedNode[] {
  if (!existsSync(file))
    throw new ToolError(
      `${file} is missing. Name the directory of a cluster backup; for one RDB file, use "kvasir import".`,
    );
  try {
    const nodes = JSON.parse(readText(file)) as SavedNode[];
    const valid = nodes.every(
      ({ name, slots }) =>
        typeof name === 'string' && slots.every(([first, last]) => validSlot(first) && validSlot(last)),
    );
    if (!valid) throw new Error('a node has no name, or invalid slots');
    return nodes;
  } catch (error) {
    throw new ToolError(`Cannot read ${file}: ${(error as Error).message}`);
  }
}
