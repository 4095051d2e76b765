import { lstat, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncDirectory } from '../base/sync-directory.js';
import { ToolError } from '../client/errors.js';

export type FileContent = readonly [path: string, content: string | AsyncIterable<Buffer>];

/**
 * Writes files that only their owner can read. No existing file is replaced until all new ones are on disk and `verify`
 * has succeeded.
 */
export async function writeFiles(files: readonly FileContent[], verify?: () => Promise<void>): Promise<void> {
  const temporary = (path: string): string => `${path}.${process.pid}.tmp`;
  for (const [path] of files) {
    const existing = await lstat(path).catch(() => null);
    if (existing?.isFile() === false) throw new ToolError(`${path} is not a regular file.`);
  }
  try {
    const writes = files.map(([path, content]) =>
      writeFile(temporary(path), content, { mode: 0o600, flush: true }),
    );
    // Let every write end before a failure removes the files.
    await Promise.allSettled(writes);
    await Promise.all(writes);
    await verify?.();
    for (const [path] of files) {
      await rename(temporary(path), path);
      syncDirectory(Buffer.from(dirname(path)));
    }
  } finally {
    for (const [path] of files) await rm(temporary(path), { force: true });
  }
}
