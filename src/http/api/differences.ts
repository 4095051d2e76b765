/** Compares the running nodes of a cluster or group. */
import { formatAddress } from '../../client/address.js';
import type { ComparedNode } from '../../client/cluster/differences.js';
import { stateOf } from '../../client/cluster/node-state.js';
import { compareNodes } from '../../client/cluster/settings.js';
import { toHttpError } from '../errors.js';
import { allOf, type Session } from '../session.js';
import type { Endpoint } from './input.js';

type RunningNode = Omit<ComparedNode, 'connection'> & { readonly id: string };

async function runningNodes(session: Session): Promise<RunningNode[]> {
  if (session.clustered)
    return (await session.nodes()).filter(({ flags }) => !flags.has('fail')).map((line) => stateOf(line));
  return ((await session.group())?.nodes ?? [])
    .filter(({ health }) => health === 'up')
    .map((node) => ({ id: node.id, name: formatAddress(node), isWitness: node.role === 'witness' }));
}

export const listDifferences: Endpoint<'differences'> = async (session) => {
  const failures: string[] = [];
  const open = async (node: RunningNode): Promise<ComparedNode[]> => {
    try {
      return [{ ...node, connection: await session.connect(node.id) }];
    } catch (error) {
      failures.push(`${node.name} was not compared: ${toHttpError(error).message}`);
      return [];
    }
  };
  const nodes = (await allOf((await runningNodes(session)).map(open))).flat();
  return [...(await compareNodes(nodes, session.clustered ? 'cluster' : 'group')), ...failures];
};
