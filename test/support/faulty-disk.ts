/**
 * A directory whose disk fails on demand, for any process started with `disk.env`.
 *
 *   const disk = new FaultyDisk();
 *   const server = await KvasirProcess.launch(disk.directory, ['--appendonly', 'yes'], { env: disk.env });
 *   const fault = disk.fail('sync', { path: '*.incr.aof', once: true });
 *   …
 *   await server.kill();
 *   disk.losePower();      // the directory now holds only what was synced
 *   disk.remove();
 *
 * As on Linux, a failed sync loses the bytes that were dirty, and a later sync succeeds without writing them. They stay readable
 * until `dropCaches` or `losePower`, and are zeros afterwards unless they were written again. A sync of a file does not cover its
 * directory entry. Truncations and overwrites of synced bytes are durable at once. Writes through stdio or mmap never fail.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** `sync` is fsync and fdatasync of a file, `write-back` a sync_file_range that waits, `read` a pread, `create` an open that may create a file. */
export type DiskOperation =
  'sync' | 'write-back' | 'directory-sync' | 'write' | 'read' | 'truncate' | 'create' | 'rename' | 'unlink';

/** By path, the offset of the first zero-filled range that a failed sync has left in the file. */
export type Gaps = Map<string, number>;

export interface FaultScope {
  /**
   * A glob for the path relative to `directory`, in which `*` also matches `/`. The directory itself is `.`, and a file
   * without a name (O_TMPFILE) is `#*` once it is open. A rename is matched by its target. Default: every path.
   */
  path?: string;
  /** Affects only the first matching call. */
  once?: boolean;
}

export interface Fault {
  /** False after `end`, and after a call has used up a fault that applies once. */
  readonly armed: boolean;
  /** Ends the fault and releases the calls that it holds. */
  end(): void;
}

export interface DiskCall {
  /** `fsync`, `fdatasync`, `sync_file_range`, `directory-sync` or `rename`; any other operation only if it failed or was held. */
  call: string;
  /** A call that `hold` has blocked is listed a second time when it ends. */
  outcome: 'ok' | 'failed' | 'held';
  path: string;
  /** For a sync, the size of the file when the call began. */
  size: number;
}

/** The unsynced changes that survive a power loss. By default none do. */
export interface PowerLoss {
  /** The part of each file's unsynced tail that survives, from 0 to 1. */
  tail?: number;
  /** Files keep their length, and the rest of that tail reads as zeros, as on ext4. */
  zeros?: boolean;
  /** All creations, renames and deletions survive. */
  entries?: boolean;
}

interface JournalEvent extends Omit<DiskCall, 'outcome' | 'size'> {
  outcome: DiskCall['outcome'] | 'file' | 'directory';
  inode: string;
  from: number;
  to: number;
}

type Range = readonly [from: number, to: number];
/** Maps a name to the inode of a file, or to null for a directory. */
type Listing = Map<string, string | null>;

const projectRoot = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/** Compiles the library unless this version of it is cached, and returns its path. */
function buildLibrary(): string {
  const source = join(projectRoot, 'test/support/faulty-disk.c');
  const version = createHash('sha1').update(fs.readFileSync(source)).digest('hex').slice(0, 12);
  const library = join(projectRoot, '.cache', `faulty-disk-${version}.so`);
  if (fs.existsSync(library)) return library;
  fs.mkdirSync(dirname(library), { recursive: true });
  const temporary = `${library}.${process.pid}`;
  const env = { ...process.env, LD_PRELOAD: '' };
  execFileSync('cc', ['-shared', '-fPIC', '-O1', '-U_FORTIFY_SOURCE', source, '-o', temporary], { env });
  fs.renameSync(temporary, library);
  return library;
}

function subtract(ranges: readonly Range[], [from, to]: Range): Range[] {
  return ranges
    .flatMap(([start, end]): Range[] => [
      [start, Math.min(end, from)],
      [Math.max(start, to), end],
    ])
    .filter(([start, end]) => start < end);
}

/** The part of one file that is on the disk. */
class DurableFile {
  size = 0;
  /** Ranges that a failed sync dropped. */
  lost: Range[] = [];
  /** Ranges written again since the last sync. */
  overwritten: Range[] = [];

  apply({ call, outcome, from, to }: JournalEvent): void {
    const isSync = call === 'fsync' || call === 'fdatasync';
    if (outcome === 'failed' && (isSync || call === 'sync_file_range')) {
      this.lost.push(...subtract([[from, to]], [0, this.size]));
      this.overwritten = [];
    }
    if (outcome !== 'ok') return;
    if (isSync) {
      this.size = Math.max(this.size, to);
      this.lost = this.overwritten.splice(0).reduce(subtract, this.lost);
    } else if (call === 'truncate') {
      this.size = Math.min(this.size, to);
      this.lost = subtract(this.lost, [to, Infinity]);
    } else if (call === 'overwrite') {
      this.overwritten.push([from, to]);
    }
  }
}

function zeroRanges(path: string, ranges: readonly Range[]): void {
  const fd = fs.openSync(path, 'r+');
  for (const [from, to] of subtract(ranges, [fs.fstatSync(fd).size, Infinity])) {
    fs.writeSync(fd, Buffer.alloc(to - from), 0, to - from, from);
  }
  fs.closeSync(fd);
}

export class FaultyDisk {
  /** The directory that is subject to faults. */
  readonly directory: string;
  /** Variables to add to the environment of a process. */
  readonly env: Readonly<Record<string, string>>;
  readonly #home: string;
  readonly #rules = new Map<number, string>();
  #nextRule = 1;
  #journalBytesRead = 0;
  readonly #calls: DiskCall[] = [];
  readonly #files = new Map<string, DurableFile>();
  readonly #listings = new Map<string, Listing>();

  constructor(parent = tmpdir()) {
    this.#home = fs.realpathSync(fs.mkdtempSync(join(parent, 'disk-')));
    this.directory = join(this.#home, 'data');
    fs.mkdirSync(this.directory);
    fs.mkdirSync(join(this.#home, 'inodes'));
    fs.writeFileSync(join(this.#home, 'journal'), '');
    this.env = {
      // A sanitizer runtime has to come first in LD_PRELOAD.
      LD_PRELOAD: `${process.env.LD_PRELOAD ?? ''} ${buildLibrary()}`.trim(),
      FAULTY_DISK: this.#home,
      // File calls through io_uring would bypass the library.
      UV_USE_IO_URING: '0',
    };
  }

  fail(operation: DiskOperation, scope: FaultScope & { error?: keyof typeof constants.errno } = {}): Fault {
    return this.#addRule(operation, 'fail', constants.errno[scope.error ?? 'EIO'], scope);
  }

  /**
   * Lets `freeBytes` more be written; the write that reaches the limit is short. Further writes fail with
   * ENOSPC.
   */
  fill(freeBytes = 0, scope: FaultScope = {}): Fault {
    return this.#addRule('write', 'fill', freeBytes, scope);
  }

  delay(operation: DiskOperation, milliseconds: number, scope: FaultScope = {}): Fault {
    return this.#addRule(operation, 'delay', milliseconds, scope);
  }

  /** Blocks calls until the fault ends. A `fail` that is active by then applies to them. */
  hold(operation: DiskOperation, scope: FaultScope = {}): Fault {
    return this.#addRule(operation, 'hold', 0, scope);
  }

  /** Ends every fault. */
  heal(): void {
    for (const id of [...this.#rules.keys()]) this.#removeRule(id);
  }

  /** The calls of all processes so far, oldest first. */
  calls(): DiskCall[] {
    this.#readJournal();
    return [...this.#calls];
  }

  /**
   * Makes the present contents durable, as sync(1) does. Use it for files that a test has written to the
   * directory. No process may be writing.
   */
  syncAll(): void {
    this.#readJournal();
    const visit = (directory: string) => {
      const listing = this.#currentListing(directory);
      this.#listings.set(directory, listing);
      for (const [name, inode] of listing) {
        if (inode === null) visit(join(directory, name));
        else this.#file(inode).size = fs.statSync(this.#keptPath(inode)).size;
      }
    };
    visit('.');
  }

  /** Evicts the page cache: the bytes that failed syncs have lost become zeros. */
  dropCaches(): void {
    this.#readJournal();
    for (const [inode, { lost, overwritten }] of this.#files) {
      if (lost.length > 0) zeroRanges(this.#keptPath(inode), overwritten.reduce(subtract, lost));
    }
  }

  /**
   * Writes to `target` the files as a power loss would leave them now. With `entries`, no process may be
   * running.
   */
  copyAfterPowerLoss(target: string, { tail = 0, zeros = false, entries = false }: PowerLoss = {}): Gaps {
    this.#readJournal();
    const gaps: Gaps = new Map();
    const copy = (directory: string) => {
      fs.mkdirSync(join(target, directory), { recursive: true });
      const listing = entries ? this.#currentListing(directory) : this.#listings.get(directory);
      for (const [name, inode] of listing ?? []) {
        if (inode === null) {
          copy(join(directory, name));
          continue;
        }
        const path = join(target, directory, name);
        const { size, lost } = this.#file(inode);
        fs.copyFileSync(this.#keptPath(inode), path);
        const unsynced = fs.statSync(path).size - size;
        if (unsynced > 0) fs.truncateSync(path, size + Math.floor(unsynced * tail));
        zeroRanges(path, lost);
        const gap = Math.min(...lost.map(([from]) => from));
        if (gap < fs.statSync(path).size) gaps.set(join(directory, name), gap);
        if (zeros && unsynced > 0) fs.truncateSync(path, size + unsynced);
      }
    };
    copy('.');
    return gaps;
  }

  /**
   * Discards the changes that a power loss would lose. Every process that uses the directory must have ended.
   */
  losePower(survivors: PowerLoss = {}): Gaps {
    const image = join(this.#home, 'image');
    const gaps = this.copyAfterPowerLoss(image, survivors);
    for (const path of [this.directory, join(this.#home, 'inodes')]) fs.rmSync(path, { recursive: true });
    fs.renameSync(image, this.directory);
    fs.mkdirSync(join(this.#home, 'inodes'));
    this.#files.clear();
    this.#listings.clear();
    this.syncAll();
    return gaps;
  }

  remove(): void {
    this.#rules.clear();
    fs.rmSync(this.#home, { recursive: true, force: true, maxRetries: 3 });
  }

  #addRule(operation: DiskOperation, effect: string, argument: number, scope: FaultScope): Fault {
    const id = this.#nextRule++;
    const marker = join(this.#home, `rule-${id}`);
    fs.writeFileSync(marker, '');
    if (effect === 'fill') fs.truncateSync(marker, argument);
    this.#rules.set(
      id,
      `${id} ${operation} ${effect} ${argument} ${scope.once ? 1 : 0} ${scope.path ?? '*'}\n`,
    );
    this.#writeRules();
    return {
      get armed() {
        return fs.existsSync(marker);
      },
      end: () => this.#removeRule(id),
    };
  }

  #removeRule(id: number): void {
    if (!this.#rules.delete(id)) return;
    for (const name of [`rule-${id}`, `rule-${id}-held`]) fs.rmSync(join(this.#home, name), { force: true });
    this.#writeRules();
  }

  #writeRules(): void {
    const text = [...this.#rules.values()].join('');
    if (text.length >= 4096) throw new Error('too many disk faults at once: end some of them');
    fs.writeFileSync(join(this.#home, 'rules.new'), text);
    fs.renameSync(join(this.#home, 'rules.new'), join(this.#home, 'rules'));
  }

  #readJournal(): void {
    const unread = fs.readFileSync(join(this.#home, 'journal')).toString('latin1', this.#journalBytesRead);
    let listing: Listing = new Map();
    let pendingBytes = 0;
    for (const line of unread.split('\n').slice(0, -1)) {
      const [call, outcome, inode, from, to, ...path] = line.split(' ');
      const event = { call, outcome, inode, from: Number(from), to: Number(to), path: path.join(' ') };
      pendingBytes += line.length + 1;
      // In the journal, a directory's entries precede its sync record. Do not advance the read position past
      // the entries until that record has been read too.
      if (call === 'entry') {
        listing.set(event.path, outcome === 'file' ? inode! : null);
        continue;
      }
      if (call === 'directory-sync' && outcome === 'ok') this.#listings.set(event.path, listing);
      this.#apply(event as JournalEvent);
      this.#journalBytesRead += pendingBytes;
      pendingBytes = 0;
      listing = new Map();
    }
  }

  #apply(event: JournalEvent): void {
    const { call, outcome, inode, path, to } = event;
    if (inode !== '0') this.#file(inode).apply(event);
    if (outcome === 'ok' && (call === 'truncate' || call === 'overwrite')) return;
    this.#calls.push({ call, outcome: outcome as DiskCall['outcome'], path, size: to });
  }

  #file(inode: string): DurableFile {
    if (!this.#files.has(inode)) this.#files.set(inode, new DurableFile());
    return this.#files.get(inode)!;
  }

  #keptPath(inode: string): string {
    return join(this.#home, 'inodes', inode);
  }

  #currentListing(directory: string): Listing {
    const listing: Listing = new Map();
    for (const entry of fs.readdirSync(join(this.directory, directory), { withFileTypes: true })) {
      if (entry.isDirectory()) listing.set(entry.name, null);
      if (!entry.isFile()) continue;
      const path = join(this.directory, directory, entry.name);
      const inode = `${fs.statSync(path, { bigint: true }).ino}`;
      if (!fs.existsSync(this.#keptPath(inode))) fs.linkSync(path, this.#keptPath(inode));
      listing.set(entry.name, inode);
    }
    return listing;
  }
}
