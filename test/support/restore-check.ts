/** The check that precedes a restore, run without the restore. */
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { parseEndpoint } from '../../src/cli/import/endpoint.js';
import { policyOf } from '../../src/cli/transfer-options.js';
import { preflight } from '../../src/transfer/check/preflight.js';
import type { Report } from '../../src/transfer/report.js';
import { Deployment } from '../../src/transfer/server/deployment.js';
import { RdbFile } from '../../src/transfer/sources/rdb-file.js';

export const SILENT = { line() {}, step() {}, ok() {}, warning() {} } as unknown as Report;

/** Checks the `dump.rdb` in `directory` against the server at `address`. */
export async function checkRestore(
  directory: string,
  address: string,
  options: { flush?: boolean; replace?: boolean },
) {
  const file = await RdbFile.open(join(directory, 'dump.rdb'));
  onTestFinished(() => file.close());
  return Deployment.use(await parseEndpoint('target', address, { timeout: 60_000 }), (target) =>
    preflight(file, target, { ...policyOf(options), expectsClients: true }, SILENT),
  );
}
