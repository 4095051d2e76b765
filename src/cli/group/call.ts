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
  const fail = (error: unknown): null => {
    if (!(error instanceof NodeError)) throw error;
    report.line(error.message);
    succeeded = false;
    return null;
  };
  // Log in everywhere first, because the command may change the password of all nodes.
  const { endpoints } = await readMembers(seed);
  const connections = await Promise.all(
    [...endpoints.values()].map(({ address, access }) =>
      Connection.openWith(address, access, FRAMES).catch(fail),
    ),
  );
  for (const connection of connections)
    await connection
      ?.ask(words.map(fromUtf8))
      .then((reply) => report.line(`${connection.name}: ${formatRaw(reply, '\n', '')}`), fail)
      .finally(() => connection.close());
  return succeeded;
}
