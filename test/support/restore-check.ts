/** The check that precedes a restore, run without the restore. */
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { Report } from '../../src/cli/cluster/screen.js';
import { Deployment } from '../../src/cli/import/deployment.js';
import { parseEndpoint } from '../../src/cli/import/endpoint.js';
import { preflight } from '../../src/cli/import/preflight.js';
import { RdbFile } from '../../src/cli/import/rdb-file.js';

const SILENT = { step() {}, ok() {}, warning() {} } as unknown as Report;

/** Checks the `dump.rdb` in `directory` against the server at `address`. */
export async function checkRestore(
  directory: string,
  address: string,
  options: { flush?: boolean; replace?: boolean },
) {
  const file = await RdbFile.open(join(directory, 'dump.rdb'));
  onTestFinished(() => file.close());
  return Deployment.use(await parseEndpoint('target', address, { timeout: 60_000 }), (target) =>
    preflight(file, target, { isRestore: true, ...options }, SILENT),
  );
}
