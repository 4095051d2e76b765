/** `kvasir cluster call` and `kvasir cluster set-timeout`: send the same request to many nodes. */
import { fromUtf8 } from '../../base/bytes.js';
import { ReplyError } from '../../base/reply-reader.js';
import type { Address } from '../../client/address.js';
import { Connection } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import type { NodeState } from '../../client/node-state.js';
import { ClusterView, type Member, reopen } from '../../client/view.js';
import { formatRaw } from '../shell/format.js';
import { FRAMES, textOf } from '../shell/frame.js';
import type { Context } from './context.js';

export interface CallOptions {
  readonly onlyPrimaries?: boolean;
  readonly onlyReplicas?: boolean;
}

export function runCall(
  context: Context,
  seed: Address,
  words: readonly string[],
  options: CallOptions,
): Promise<boolean> {
  const selected = ({ replica }: NodeState): boolean =>
    !(replica ? options.onlyPrimaries : options.onlyReplicas);
  context.report.step(`Calling ${words.join(' ')}`);
  return onEachNode(context, seed, selected, async (member) => {
    const connection = await reopen(
      member,
      (address) => Connection.openWith(address, context.access, FRAMES),
      textOf,
    );
    try {
      return formatRaw(await connection.ask(words.map(fromUtf8), 0), '\n', '').toString();
    } finally {
      connection.close();
    }
  });
}

export function runSetTimeout(context: Context, seed: Address, milliseconds: number): Promise<boolean> {
  context.report.step(`Setting cluster-node-timeout to ${milliseconds} ms`);
  return onEachNode(
    context,
    seed,
    () => true,
    async ({ connection, name }) => {
      await connection.ask(['CONFIG', 'SET', 'cluster-node-timeout', milliseconds]);
      const saved = await connection.request(['CONFIG', 'REWRITE']);
      if (!(saved instanceof ReplyError)) return 'OK';
      if (saved.message.includes('without a config file'))
        return 'OK until it restarts (no configuration file)';
      throw new NodeError(name, `set, but not saved: ${saved.message}`);
    },
  );
}

/** Prints a result for every selected node. Returns false if one of them failed or is unreachable. */
function onEachNode(
  { report, access, dryRun }: Context,
  seed: Address,
  selected: (node: NodeState) => boolean,
  run: (member: Member) => Promise<string>,
): Promise<boolean> {
  return ClusterView.use(seed, access, async (view) => {
    const absent = view.absent.filter(selected);
    let succeeded = absent.length === 0;
    for (const member of view.members.filter(selected)) {
      try {
        report.line(`${member.name}: ${dryRun ? 'not sent' : await run(member)}`);
      } catch (error) {
        if (!(error instanceof NodeError)) throw error;
        report.line(error.message);
        succeeded = false;
      }
    }
    for (const { name, reason } of absent) report.line(`${name}: ${reason}`);
    return succeeded;
  });
}
