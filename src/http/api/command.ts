/** Runs one command that the user has typed, and follows its redirects in a cluster. */

import { startOf } from '../../base/printable.js';
import { ReplyError } from '../../base/reply-reader.js';
import { asRedirection } from '../../base/whole-databases.js';
import { parseNodes } from '../../client/cluster/nodes-text.js';
import type { Connection, Value } from '../../client/connection.js';
import { getKeys } from '../../commands/keys.js';
import type { Command } from '../../commands/registry.js';
import { HttpError } from '../errors.js';
import { refusalOf, warningOf } from './command-rules.js';
import { type Bytes, CLIENT_NAME, type CommandReply, type NodeId } from './contract.js';
import type { Endpoint } from './input.js';
import { openDatabase } from './keys.js';
import { sendWrite } from './writes.js';

const MAX_REDIRECTS = 5;
const MAX_SHOWN_ITEMS = 1000;
const MAX_SHOWN_BYTES = 256 * 1024;

/** Truncates a reply to the remaining budget. Truncated strings and arrays still report their full length. */
function describeReply(reply: Value, budget: { items: number; bytes: number }): CommandReply {
  if (reply instanceof ReplyError) return { error: reply.message };
  if (typeof reply === 'string') {
    const bytes = startOf(reply, budget.bytes);
    budget.bytes = Math.max(0, budget.bytes - reply.length);
    return { bytes, length: reply.length };
  }
  if (!Array.isArray(reply)) return reply;
  const items: CommandReply[] = [];
  for (const item of reply) {
    if (budget.items-- <= 0 || budget.bytes === 0) break;
    items.push(describeReply(item, budget));
  }
  return { items, length: reply.length };
}

/**
 * Looks up the target's ID on the redirecting node, so that the console never connects to an address taken
 * from a reply.
 */
async function findRedirect(node: Connection, reply: Value): Promise<{ id: NodeId; ask: boolean } | null> {
  const [, kind, slot] =
    (reply instanceof ReplyError && /^(MOVED|ASK) (\d+) \S+$/.exec(asRedirection(reply.message))) || [];
  if (kind === undefined) return null;
  const text = await node.request(['CLUSTER', 'NODES']);
  if (typeof text !== 'string') return null;
  const lines = parseNodes(text);
  const myself = lines.find(({ flags }) => flags.has('myself'));
  const ask = kind === 'ASK';
  const id = ask
    ? myself?.migrating.get(Number(slot))
    : lines.find(({ slots }) => slots.has(Number(slot)))?.id;
  return id === undefined || id === myself?.id ? null : { id, ask };
}

/** False also for a call such as `EVAL script 0`, which runs on the chosen node. */
function namesKeys(command: Command | undefined, args: readonly Bytes[]): boolean {
  return (
    command !== undefined && args.length >= Math.abs(command.spec.arity) && getKeys(command, args).length > 0
  );
}

export const runCommand: Endpoint<'command'> = async (session, input) => {
  const args = input.words('args');
  if (args.length === 0) input.invalid('args', 'a command');
  const db = input.number('db');
  const command = session.commands.resolve(args);
  const refusal = command && refusalOf(command, args);
  if (refusal) {
    const name = command.fullName.replace('|', ' ').toUpperCase();
    throw new HttpError(400, `${name} was not sent. ${refusal}`);
  }
  const warning = warningOf(command, args);
  const open = async (id: NodeId): Promise<Connection> => {
    const node = await openDatabase(session, id, db);
    // Under the usual name, the command log and the database's counters would take a typed read for polling.
    await node.ask(['HELLO', 2, 'SETNAME', `${CLIENT_NAME}-run`]);
    return node;
  };
  let node = await open(input.bytes('node'));
  if (warning !== null && !input.flag('confirmed'))
    return { warning, node: session.clustered && namesKeys(command, args) ? null : node.name };
  // A load balancer may send the confirmed request to a different server than the one that gave the warning.
  if (input.has('confirmedNode') && input.bytes('confirmedNode') !== node.name) {
    throw new HttpError(
      409,
      `The command was not sent, because the request reached ${node.name} and not the confirmed node. Open the console at the address of one node.`,
    );
  }

  let reply = await sendWrite(node, args);
  for (let redirects = 0; session.clustered && redirects < MAX_REDIRECTS; redirects++) {
    const redirect = await findRedirect(node, reply);
    if (redirect === null) break;
    node = await open(redirect.id);
    if (redirect.ask) await node.ask(['ASKING']);
    reply = await sendWrite(node, args);
  }
  // An unknown command may have left the connection in a state that RESET does not end.
  if (command === undefined) node.close();
  return { node: node.name, reply: describeReply(reply, { items: MAX_SHOWN_ITEMS, bytes: MAX_SHOWN_BYTES }) };
};
