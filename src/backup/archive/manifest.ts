/**
 * The stored form of a chain: one node's base and the log of the writes after it (docs/internals/backup.md).
 * Times are Unix milliseconds unless they are named seconds. Offsets count the uncompressed bytes of the log.
 */
import { hash, randomBytes } from 'node:crypto';
import type { Slots } from '../../base/slots.js';
import { NO_WHOLE_DATABASE } from '../../base/whole-databases.js';
import { BackupError } from '../store/store.js';

/**
 * Format 2 adds `database`, and 3 the setting `first-whole-database`. Only manifests with those have these formats, so that
 * earlier releases refuse just them.
 */
const FORMAT = 3;
export const FIRST_WHOLE = 'first-whole-database';
export const MANIFEST = 'manifest.json';
export const CHAIN_NAME = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-[0-9a-f]{12}$/;
/** The only files that retention deletes. */
export const CHAIN_FILE = /^(manifest\.json|index-\d{8}\.json|(base|incr)-\d{8}\.(rdb|aof)\.gz)(\.tmp)?$/;
/** The largest uncompressed size of a part. */
export const PART_BYTES = 4 << 20;
export const ALL_SLOTS: Slots = [[0, 16383]];
/** The times of two nodes are taken to be comparable within this bound. */
export const MAX_CLOCK_SKEW_MS = 24 * 3600 * 1000;
/** A larger step ahead of the clock is a gap in the backup, and postpones retention. */
export const CLOCK_JUMP_MS = 60_000;
/** How late the next snapshot may be before the time since the last one counts as a gap. */
const SNAPSHOT_SLACK_MS = 60_000;
/** How encodeManifest() begins. */
const ENVELOPE = /^\{"format":[13],"sha256":"(\w{64})","chain":/;

export interface Origin {
  readonly kind: 'server' | 'group' | 'cluster';
  /** The ID of the server, of the group, or of the cluster node. */
  readonly id: string;
  /** The ID of a cluster node's shard. Replicas inherit it, and CLUSTER RESET changes it. Kvasir 0.4 does not write it. */
  readonly shard?: string | undefined;
}

/** What a primary serves. */
export interface Claim {
  /** Of two claims on a slot, the later owner's has the higher term. */
  readonly term: number;
  readonly slots: Slots;
  /** The slots of all shards. */
  readonly assigned: Slots;
}

/** A time in which the claim did not change, and whose writes are all committed and in the log before `end`. */
export interface Span extends Claim {
  readonly from: number;
  readonly to: number;
  readonly end: number;
}

export interface StoredFile {
  readonly name: string;
  /** Of the stored bytes, like `sha256`. */
  readonly size: number;
  readonly sha256: string;
}

/** The writes of this second begin at this offset. */
export type Mark = readonly [second: number, offset: number];

/** Where a command or transaction begins, and the database that is selected there. */
export interface Boundary {
  readonly offset: number;
  readonly db: number;
}

/** A piece of the base or of the log, compressed by gzip. It may end inside a command. */
export interface Part extends StoredFile {
  /** The uncompressed size. */
  readonly length: number;
  readonly marks: readonly Mark[];
  /** The log's last one up to the end of this part. A restore is faster with it. */
  readonly boundary?: Boundary;
}

export interface Flush {
  readonly second: number;
  /** Of the command, or of the transaction that has it. */
  readonly offset: number;
  /** Null for FLUSHALL. */
  readonly db: number | null;
}

export interface ChainHeader extends Origin {
  readonly name: string;
  /** Shared by the chains that one process wrote while it stayed a primary. */
  readonly run: string;
  /** The node's runs from before the clock went back. Their data are older, whatever their times say. */
  readonly follows: readonly string[];
  /** The cluster node that the writer replicated before its promotion. */
  readonly replicated?: { readonly id: string; readonly until: number } | undefined;
  /** A shard that had slots before the writer had any. It may have given up all of them before it stored another chain. */
  readonly otherShard?: string | undefined;
  readonly baseFormat: 'rdb' | 'aof';
  /** The time until the next snapshot was due; null if the chain has a log. */
  readonly snapshotIntervalMs: number | null;
  /** For an undo copy of one database. A restore of it changes no other. */
  readonly database?: number | undefined;
}

/** The part of a manifest that the main thread keeps current. */
export interface Coverage {
  /** Empty until the base is complete. A snapshot has one span, of no duration. */
  readonly spans: readonly Span[];
  /** The other cluster nodes that the node has known. */
  readonly peers: readonly string[];
  /** The parameters that loading depends on. */
  readonly settings: Readonly<Record<string, string>>;
}

export interface Manifest extends ChainHeader, Coverage {
  readonly flushes: readonly Flush[];
  readonly storedBytes: number;
  /** Each lists parts that precede `parts`. They keep the manifest small, which is written every few seconds. */
  readonly indexes: readonly StoredFile[];
  readonly parts: readonly Part[];
}

/** What the choice of chains needs of a manifest. */
export type ChainSummary = Omit<Manifest, 'baseFormat' | 'settings' | 'indexes' | 'parts'>;

export interface ChainSpan {
  readonly chain: ChainSummary;
  readonly span: Span;
}

/** A snapshot stands for the times until the next was due. */
export const coveredUntil = ({ snapshotIntervalMs }: ChainSummary, { to }: Span): number =>
  to + (snapshotIntervalMs === null ? 0 : snapshotIntervalMs + SNAPSHOT_SLACK_MS);

export const sha256 = (bytes: Buffer | string): string => hash('sha256', bytes);

export const isBasePart = ({ name }: Part): boolean => name.startsWith('base-');

export function newChainName(now: number): string {
  return `${formatTime(now).replace(/[-:]/g, '')}-${randomBytes(6).toString('hex')}`;
}

export const startOfChain = (name: string): number =>
  Date.parse(name.replace(CHAIN_NAME, '$1-$2-$3T$4:$5:$6Z'));

/** In UTC, rounded down to the second. */
export const formatTime = (time: number): string => new Date(time).toISOString().replace(/\.\d+/, '');

export function encodeManifest(chain: Manifest): Buffer {
  const format = FIRST_WHOLE in chain.settings ? 3 : chain.database === undefined ? 1 : 2;
  return Buffer.from(`${JSON.stringify({ format, sha256: sha256(JSON.stringify(chain)), chain })}\n`);
}

/** `path` is for messages. @throws BackupError */
export function decodeManifest(bytes: Buffer, name: string, path: string): Manifest {
  let file: { format?: number; sha256?: string; chain?: Manifest } | null;
  try {
    file = JSON.parse(bytes.toString());
  } catch {
    throw new BackupError(`${path} is damaged: it is not JSON.`);
  }
  if (typeof file?.format === 'number' && file.format > FORMAT)
    throw new BackupError(`${path} has format ${file.format}, which needs a newer Kvasir.`);
  if (!file?.chain || file.sha256 !== sha256(JSON.stringify(file.chain)))
    throw new BackupError(`${path} is damaged: its checksum is wrong.`);
  const { chain } = file;
  if (chain.name !== name) throw new BackupError(`${path} belongs in a folder named ${chain.name}.`);
  if (!hasLists(chain) || !Array.isArray(chain.parts))
    throw new BackupError(`${path} is damaged: a field is missing.`);
  return chain;
}

/** As decodeManifest(), with the same checks. @throws BackupError */
export function decodeSummary(bytes: Buffer, name: string, path: string): ChainSummary {
  const chain = decodeWithoutParts(bytes, name) ?? decodeManifest(bytes, name, path);
  const { kind, id, shard, run, follows, replicated, otherShard } = chain;
  const { snapshotIntervalMs, database, spans, peers, flushes, storedBytes } = chain;
  return {
    name,
    kind,
    id,
    shard,
    run,
    follows,
    replicated,
    otherShard,
    snapshotIntervalMs,
    database,
    spans,
    peers,
    flushes,
    storedBytes,
  };
}

/** The parts come last, and are most of the text. Null for a manifest that is damaged or laid out differently. */
function decodeWithoutParts(bytes: Buffer, name: string): ChainSummary | null {
  const envelope = ENVELOPE.exec(bytes.toString('latin1', 0, 100));
  if (envelope === null) return null;
  const text = bytes.subarray(envelope[0].length, bytes.lastIndexOf('}'));
  if (sha256(text) !== envelope[1]) return null;
  try {
    const chain: Manifest = JSON.parse(`${text.toString('utf8', 0, text.indexOf(',"parts":['))}}`);
    return chain.name === name && hasLists(chain) ? chain : null;
  } catch {
    return null;
  }
}

const hasLists = ({ follows, spans, peers, flushes, indexes }: Manifest): boolean =>
  [follows, spans, peers, flushes, indexes].every(Array.isArray);

/** The settings that record which databases of a cluster are whole. */
export const wholeSettings = (firstWhole: number): Record<string, string> =>
  firstWhole === NO_WHOLE_DATABASE ? {} : { [FIRST_WHOLE]: `${firstWhole}` };

export const firstWholeOf = ({ settings }: Coverage): number =>
  Number(settings[FIRST_WHOLE] ?? NO_WHOLE_DATABASE);

/** Whether a manifest records this parameter. Apart from FIRST_WHOLE and those of tier-settings.ts, a restore applies no others. */
export function affectsLoading(parameter: string): boolean {
  return /^((cluster-)?databases|proto-max-bulk-len|js-functions-enabled|value-compression|script-memory-limit|(module|aof-json)-dialect|(json\.|bf\.|stream-node-|hll-).+|\w+-max-(listpack|intset)-\w+)$/.test(
    parameter,
  );
}
