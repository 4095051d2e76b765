/** Finds settings that are valid, but are probably not what was meant. */
import { statSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import type { Config } from '../config/config.js';

const SHORT_RETENTION_SECONDS = 3600;

/** `storeDevice` is the file system of a directory that has been written to. */
export function settingWarnings(
  config: Config,
  destination: string,
  storeDevice: number | undefined,
): string[] {
  const warnings: string[] = [];
  if (destination.startsWith('~'))
    warnings.push('backup-to does not expand "~", so the backup is inside dir. Give an absolute path.');
  else if (!/^(\.{0,2}\/|s3:\/\/)/.test(destination))
    warnings.push(
      'backup-to is a relative path, so the backup is inside dir. A bucket needs s3:// before its name.',
    );
  else if (storeDevice !== undefined && storeDevice === deviceOf(config.directory.path))
    warnings.push(
      'The backup is on the same file system as the data, and would be lost with that disk. Is a mount missing?',
    );
  const retention = config.int('backup-retention');
  if (retention > 0 && retention < SHORT_RETENTION_SECONDS)
    warnings.push(
      `backup-retention is only ${retention} seconds. For ${retention} days, set it to ${retention * 86_400}.`,
    );
  return warnings;
}

function deviceOf(directory: string): number | null {
  try {
    return statSync(toPath(directory)).dev;
  } catch {
    return null;
  }
}
