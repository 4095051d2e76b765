/** `kvasir group call` */
import { CALLS_EVERY_NODE } from '../../base/product.js';
import { formatAddress } from '../../client/address.js';
import { Connection } from '../../client/connection.js';
import type { Endpoint } from '../access.js';
import { callNodes } from '../cluster/call-nodes.js';
import type { Report } from '../report.js';
import { FRAMES } from '../shell/frame.js';
import { readMembers } from './status.js';

/** Returns false if a node failed or is unreachable. @throws ToolError */
export async function runCall(report: Report, seed: Endpoint, words: readonly string[]): Promise<boolean> {
  const { endpoints } = await readMembers(seed);
  const targets = [...endpoints.values()].map(({ address, access }) => ({
    name: formatAddress(address),
    open: async () => {
      const connection = await Connection.openWith(address, access, FRAMES);
      await connection.request(['CLIENT', 'SETINFO', 'LIB-NAME', CALLS_EVERY_NODE]);
      return connection;
    },
  }));
  return callNodes(report, targets, words, seed.access.timeoutMs);
}
