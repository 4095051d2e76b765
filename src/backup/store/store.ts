/** Where backups are kept: folders of files that are small enough for one request. */

/** An expected failure. Its message is for the user, and holds no credential. */
export class BackupError extends Error {}

/** The store answers, but does not let this user have the file. */
export class DeniedError extends BackupError {}

/** A path is `FOLDER/FILE`. Every method throws BackupError. */
export interface Store {
  /** The directory or URL, without a final slash. */
  readonly location: string;
  /** The file system of a directory. */
  device?(): number | undefined;
  folders(): Promise<string[]>;
  /** The names of the files in a folder, with their sizes. */
  files(folder: string): Promise<Map<string, number>>;
  has(path: string): Promise<boolean>;
  /** Null if there is no such file. The caller owns the buffer. */
  read(path: string): Promise<Buffer | null>;
  /** Creates or replaces a file, atomically and durably. Once the call has ended, it no longer reads `bytes`. */
  write(path: string, bytes: Buffer): Promise<void>;
  /** A missing file is no error. A folder goes with its last file. */
  remove(path: string): Promise<void>;
}

/** Runs `work` on each item, `width` at a time. After a failure it waits for the running ones, and throws. */
export async function inParallel<Item>(
  items: Iterable<Item>,
  width: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const iterator = items[Symbol.iterator]();
  const errors: unknown[] = [];
  const lane = async (): Promise<void> => {
    while (errors.length === 0) {
      const next = iterator.next();
      if (next.done) return;
      await work(next.value);
    }
  };
  await Promise.all(Array.from({ length: width }, () => lane().catch((error) => errors.push(error))));
  if (errors.length > 0) throw errors[0];
}
