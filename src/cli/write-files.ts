import { randomBytes } from 'node:crypto';
import { renameSync, rmSync } from 'node:fs';
import { lstat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncDirectory } from '../base/sync-directory.js';
import { ToolError } from '../client/errors.js';

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export type FileContent = readonly [path: string, content: string | AsyncIterable<Buffer>];

/**
 * Writes files that only their owner can read. No existing file is replaced until all new ones are on disk and `verify`
 * has succeeded.
 */
export async function writeFiles(files: readonly FileContent[], verify?: () => Promise<void>): Promise<void> {
  // Not the process ID, which is the same in every container that shares the directory.
  const suffix = randomBytes(6).toString('hex');
  const temporary = (path: string): string => `${path}.${suffix}.tmp`;
  for (const [path] of files) {
    const existing = await lstat(path).catch(() => null);
    if (existing?.isFile() === false) throw new ToolError(`${path} is not a regular file.`);
  }
  const cleanUp = (): void => {
    for (const [path] of files) rmSync(temporary(path), { force: true });
    for (const signal of STOP_SIGNALS) process.off(signal, onSignal);
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    // A program that handles the signal itself keeps running, and so does the write.
    if (process.listenerCount(signal) > 1) return;
    cleanUp();
    process.kill(process.pid, signal);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
  try {
    const writes = files.map(([path, content]) =>
      writeFile(temporary(path), content, { flag: 'wx', mode: 0o600, flush: true }),
    );
    // Let every write end before a failure removes the files.
    await Promise.allSettled(writes);
    await Promise.all(writes);
    await verify?.();
    // Synchronous, so that a signal cannot leave a mix of old and new files.
    for (const [path] of files) renameSync(temporary(path), path);
    for (const directory of new Set(files.map(([path]) => dirname(path))))
      syncDirectory(Buffer.from(directory));
  } finally {
    cleanUp();
  }
}
