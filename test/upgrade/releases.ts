import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** .ci/section builds it from the history. */
const PREVIOUS_RELEASE = '0.10.0';

/** The server of the previous release. */
export function releasedServer(): string {
  const program = join(import.meta.dirname, `../../build-ci/release-${PREVIOUS_RELEASE}/bin/kvasir-server`);
  if (!existsSync(program))
    throw new Error(`Release ${PREVIOUS_RELEASE} is not built. Use \`.ci/run upgrade\`.`);
  return program;
}
