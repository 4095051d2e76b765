/** `kvasir cluster call` and `kvasir cluster set-timeout`: send the same request to many nodes. */
import type { Address } from '../../client/address.js';
import type { NodeState } from '../../client/cluster/node-state.js';
import { ClusterView, type Member, reopen } from '../../client/cluster/view.js';
import { Connection } from '../../client/connection.js';
import { selectDatabase } from '../../client/select.js';
import { FRAMES } from '../shell/frame.js';
import { callNodes, reportEach } from './call-nodes.js';
import type { Context } from './context.js';
import { saveSettings } from './node-settings.js';

export interface CallOptions {
  readonly onlyPrimaries?: boolean;
  readonly onlyReplicas?: boolean;
  readonly db?: number;
}

export function runCall(
  context: Context,
  seed: Address,
  words: readonly string[],
  options: CallOptions,
): Promise<boolean> {
  const selected = ({ replica }: NodeState): boolean =>
    !(replica ? options.onlyPrimaries : options.onlyReplicas);
  const { db } = options;
  context.report.step(`Calling ${words.join(' ')}${db === undefined ? '' : ` in database ${db}`}`);
  const open = (address: Address) =>
    Connection.openWith(address, context.access, FRAMES, (connection) => selectDatabase(connection, db));
  const targetOf = (member: Member) => ({ name: member.name, open: () => reopen(member, open) });
  return onEachNode(context, seed, selected, (members) =>
    callNodes(context.report, members.map(targetOf), words, 0),
  );
}

export function runSetTimeout(context: Context, seed: Address, milliseconds: number): Promise<boolean> {
  context.report.step(`Setting cluster-node-timeout to ${milliseconds} ms`);
  return onEachNode(
    context,
    seed,
    () => true,
    (members) =>
      reportEach(context.report, members, async (member) => {
        await member.connection.ask(['CONFIG', 'SET', 'cluster-node-timeout', milliseconds]);
        return (await saveSettings(member)) ? 'OK' : 'OK until it restarts (no configuration file)';
      }),
  );
}

/** Prints a result for every selected node. Returns false if one of them failed or is unreachable. */
function onEachNode(
  { report, access, dryRun }: Context,
  seed: Address,
  selected: (node: NodeState) => boolean,
  run: (members: readonly Member[]) => Promise<boolean>,
): Promise<boolean> {
  return ClusterView.use(seed, access, async (view) => {
    const absent = view.absent.filter(selected);
    const members = view.members.filter(selected);
    const succeeded = await (dryRun ? reportEach(report, members, async () => 'not sent') : run(members));
    for (const { name, reason } of absent) report.line(`${name}: ${reason}`);
    return succeeded && absent.length === 0;
  });
}
