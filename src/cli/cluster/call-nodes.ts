/** Sends an operator's command to many nodes, for `kvasir cluster call` and `kvasir group call`. */
import { fromUtf8 } from '../../base/bytes.js';
import type { Connection } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import type { Report } from '../report.js';
import { formatRaw } from '../shell/format.js';
import type { Frame } from '../shell/frame.js';

export interface CallTarget {
  readonly name: string;
  open(): Promise<Connection<Frame>>;
}

/** Prints the result of `run` for each node in turn. Returns false if one failed. */
export async function reportEach<T extends { readonly name: string }>(
  report: Report,
  nodes: readonly T[],
  run: (node: T) => Promise<string>,
): Promise<boolean> {
  let succeeded = true;
  for (const node of nodes) {
    try {
      report.line(`${node.name}: ${await run(node)}`);
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      report.line(error.message);
      succeeded = false;
    }
  }
  return succeeded;
}

/**
 * Logs in to all nodes before the first runs the command, which may change a shared password.
 * @param timeoutMs for each reply; 0 means no limit
 */
export async function callNodes(
  report: Report,
  targets: readonly CallTarget[],
  words: readonly string[],
  timeoutMs: number,
): Promise<boolean> {
  const nodes = targets.map((target) => ({ ...target, login: target.open() }));
  await Promise.allSettled(nodes.map(({ login }) => login));
  return reportEach(report, nodes, async ({ login, open }) => {
    const early = await login;
    // The node may have closed an idle connection while the others ran the command.
    const connection = early.closed ? await open() : early;
    const reply = await connection.ask(words.map(fromUtf8), timeoutMs).finally(() => connection.close());
    return formatRaw(reply, '\n', '').toString();
  });
}
