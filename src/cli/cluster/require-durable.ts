/** What a durable cluster needs before a command may change it. */
import {
  type ControllerState,
  mayElectLeader,
  noMajorityAdvice,
  readController,
} from '../../client/cluster/controller.js';
import { hasModeOn, readDurableNodes } from '../../client/cluster/durable.js';
import type { ClusterView, Member } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import type { Context } from './context.js';
import { waitForLeader } from './waiting.js';

/** The controller after an election that is under way. Null for a cluster that runs gossip. */
export async function settledController(
  context: Context,
  view: ClusterView,
): Promise<ControllerState | null> {
  const controller = await readController(view.members);
  // This throws without INFO. A durable cluster would be taken for one that runs gossip, and repaired by the wrong rules.
  if (controller === null && view.absent.length > 0) await readDurableNodes(view.members);
  if (controller?.leader !== null || !mayElectLeader(view, controller)) return controller;
  await waitForLeader(context, view);
  return readController(view.members);
}

/** Returns whether a controller runs the cluster. @throws ToolError if it has no majority */
export async function requireMajority(context: Context, view: ClusterView): Promise<boolean> {
  const controller = await settledController(context, view);
  if (controller?.leader === null) throw new ToolError(noMajorityAdvice(view, controller));
  return controller !== null;
}

/** Refuses a new node that would end the guarantee, or that the controller would turn away. @throws ToolError */
export async function requireSameMode(view: ClusterView, added: Member): Promise<void> {
  const [node, ...members] = await readDurableNodes([added, ...view.members]);
  const isControlled = members.some(({ controller }) => controller !== null);
  if (!hasModeOn(node!) && (isControlled || members.every(hasModeOn)))
    throw new ToolError(
      `${added.name} was not added: the cluster has durable-replication on, and this node does not. ` +
        'Start it with "durable-replication yes", and try again.',
    );
}
