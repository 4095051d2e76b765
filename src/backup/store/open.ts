import { DirectoryStore } from './directory.js';
import { S3Store } from './s3.js';
import type { Store } from './store.js';

/** `location` is a valid value of `backup-to`. @throws BackupError */
export function openStore(location: string): Store {
  return location.startsWith('s3://') ? new S3Store(location) : new DirectoryStore(location);
}
