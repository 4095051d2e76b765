/**
 * Checks who answers at an address that another node has announced. From here, that address can lead to an unrelated
 * server: the tool may have come through a tunnel or a port mapping, or the address may have been reused.
 */
import { parseInfo } from '../base/info-text.js';
import { ReplyError } from '../base/reply-reader.js';
import type { NodeIdentity } from './address.js';
import { parseNodes } from './cluster/nodes-text.js';
import { NodeError, RefusalError, WrongNodeError } from './errors.js';
import { describeRefusal } from './permissions.js';

interface Question {
  readonly args: readonly string[];
  readonly idIn: (reply: string) => string | undefined;
}

/** The first one that the user may ask decides. */
const QUESTIONS: Record<NodeIdentity['kind'], readonly Question[]> = {
  cluster: [
    {
      args: ['CLUSTER', 'NODES'],
      idIn: (text) => parseNodes(text).find(({ flags }) => flags.has('myself'))?.id,
    },
    { args: ['CLUSTER', 'MYID'], idIn: (text) => text },
  ],
  group: [{ args: ['INFO', 'group'], idIn: (text) => parseInfo(text).group_node_id }],
  replication: [{ args: ['INFO', 'replication'], idIn: (text) => parseInfo(text).master_replid }],
};

/** @throws NodeError unless the server shows that it is `expected` */
export async function requireIdentity<T>(
  server: { readonly name: string; request(args: readonly string[]): Promise<T> },
  expected: NodeIdentity,
  textOf: (reply: T) => string = String,
): Promise<void> {
  let refusal: string | null = null;
  for (const { args, idIn } of QUESTIONS[expected.kind]) {
    const reply = await server.request(args);
    if (!(reply instanceof ReplyError)) {
      const id = idIn(textOf(reply));
      if (id === expected.id) return;
      throw new WrongNodeError(server.name, id);
    }
    if (reply.message.includes('cluster support disabled')) throw new WrongNodeError(server.name);
    const reason = describeRefusal(args, reply);
    if (reason === null) throw new RefusalError(server.name, reply.message, reply);
    refusal ??= reason;
  }
  throw new NodeError(server.name, `cannot check which node answers there without ${refusal}`);
}
