/** `kvasir group call` */
import { fromUtf8 } from '../../base/bytes.js';
import { Connection } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import type { Endpoint } from '../access.js';
import type { Report } from '../cluster/screen.js';
import { formatRaw } from '../shell/format.js';
import { FRAMES } from '../shell/frame.js';
import { readMembers } from './status.js';

/** Returns false if a node failed or is unreachable. @throws ToolError */
export async function runCall(report: Report, seed: Endpoint, words: readonly string[]): Promise<boolean> {
  let succeeded = true;
  for (const { address, access } of (await readMembers(seed)).endpoints.values()) {
    try {
      const connection = await Connection.openWith(address, access, FRAMES);
      const reply = await connection.ask(words.map(fromUtf8)).finally(() => connection.close());
      report.line(`${connection.name}: ${formatRaw(reply, '\n', '')}`);
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      report.line(error.message);
      succeeded = false;
    }
  }
  return succeeded;
}
