import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** The server of a release that has been built from the history. */
export function releasedServer(version: string): string {
  const program = join(import.meta.dirname, `../../build-ci/release-${version}/bin/kvasir-server`);
  if (!existsSync(program)) throw new Error(`Release ${version} is not built. Use \`.ci/run upgrade\`.`);
  return program;
}
