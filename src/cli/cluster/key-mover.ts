/**
 * Key-by-key slot migration, which all versions support: open the slot on both nodes, MIGRATE its keys in small batches, then
 * announce the new owner. An interruption leaves the slot open.
 */

import { printable } from '../../base/printable.js';
import { ReplyError } from '../../base/reply-reader.js';
import type { Address } from '../../client/address.js';
import { databases, inEachDatabase } from '../../client/cluster/keys.js';
import { peerAddress } from '../../client/cluster/peer-address.js';
import type { ClusterView, Member } from '../../client/cluster/view.js';
import type { Access, Argument, Requester, Value } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import type { MoveOptions } from './context.js';
import { withLinkedSeries } from './linked-series.js';

/**
 * Harmless errors from the source's SETSLOT NODE: it has become a replica because that was its last slot, or its replicas have
 * moved to the target. It already knows the new owner, or will learn it over the bus.
 */
const EXPECTED_OF_SOURCE = /^(ERR Please use SETSLOT only with (masters|primaries)|UNBLOCKED|NOREPLICAS)/;

export class KeyMover {
  /** The peer address of each target, by its ID. */
  readonly #targets = new Map<string, Address>();

  constructor(
    private readonly view: ClusterView,
    private readonly options: MoveOptions,
    private readonly onKeys: (count: number) => void = () => {},
  ) {}

  async moveSlot(slot: number, from: Member, to: Member): Promise<void> {
    // A user who cannot see all databases is refused before the slot is open.
    await databases(from.connection);
    await to.connection.ask(['CLUSTER', 'SETSLOT', slot, 'IMPORTING', from.id]);
    await from.connection.ask(['CLUSTER', 'SETSLOT', slot, 'MIGRATING', to.id]);
    await this.finishSlot(slot, from, to);
  }

  /** Precondition: the slot is open on both nodes. */
  async finishSlot(slot: number, from: Member, to: Member): Promise<void> {
    await this.moveKeys(slot, from, to);
    const order: Argument[] = ['CLUSTER', 'SETSLOT', slot, 'NODE', to.id];
    // The target goes first, because it announces the change. Otherwise a failure now could leave the slot without an owner.
    await to.connection.ask(order);
    const reply = await from.connection.request(order);
    if (reply instanceof ReplyError && !EXPECTED_OF_SOURCE.test(reply.message)) {
      throw new NodeError(from.name, reply.message);
    }
    // The cluster bus will inform the other primaries too, but until then they would redirect clients to the
    // wrong node.
    const others = this.view.primaries.filter(({ id }) => id !== from.id && id !== to.id);
    await Promise.allSettled(others.map(({ connection }) => connection.request(order)));
  }

  /** Precondition: the slot is open on the source, and the target owns or is importing it. */
  moveKeys(slot: number, from: Member, to: Member): Promise<void> {
    const { connection } = from;
    return inEachDatabase(connection, async (db) => {
      for (;;) {
        const keys = await connection.ask(['CLUSTER', 'GETKEYSINSLOT', slot, this.options.pipeline]);
        if (!Array.isArray(keys) || keys.length === 0) return;
        await this.#migrate(from, to, db, keys.map(String));
        this.onKeys(keys.length);
      }
    });
  }

  async #migrate(from: Member, to: Member, db: number, keys: readonly string[]): Promise<void> {
    const reply = await this.#request(from, to, db, keys, this.options.replace);
    if (!(reply instanceof ReplyError)) return;
    if (!reply.message.includes('BUSYKEY')) throw new NodeError(from.name, reply.message);
    const all = await withLinkedSeries(from.connection, keys);
    if (!this.options.replace) await requireSameValues(from.connection, to.connection, db, all);
    const again = await this.#request(from, to, db, all, true);
    if (again instanceof ReplyError) throw new NodeError(from.name, again.message);
  }

  async #request(
    from: Member,
    to: Member,
    db: number,
    keys: readonly string[],
    replace: boolean,
  ): Promise<Value> {
    const { migrateTimeoutMs } = this.options;
    const address = this.#targets.get(to.id) ?? (await peerAddress(to, [from]));
    this.#targets.set(to.id, address);
    const args: Argument[] = ['MIGRATE', address.host, address.port, '', db, migrateTimeoutMs];
    if (replace) args.push('REPLACE');
    args.push(...credentials(from.connection.access), 'KEYS', ...keys);
    // No client timeout: MIGRATE's timeout applies to each I/O step, so the whole command may take longer.
    return from.connection.request(args, 0);
  }
}

/** The AUTH arguments of MIGRATE. */
function credentials({ user, password }: Access): string[] {
  if (password === null) return [];
  return user === null ? ['AUTH', password] : ['AUTH2', user, password];
}

/** null if the node lacks the key. The source then replies with ASK, even after ASKING. */
async function dumpInOpenSlot(node: Requester, key: string): Promise<Value> {
  const [, reply] = await Promise.all([node.ask(['ASKING']), node.request(['DUMP', key])]);
  if (!(reply instanceof ReplyError)) return reply;
  if (reply.code === 'ASK') return null;
  throw new NodeError(node.name, reply.message);
}

/** An interrupted attempt can leave a key on both nodes. It may be overwritten only if the two values are equal. */
async function requireSameValues(
  source: Requester,
  target: Requester,
  db: number,
  keys: readonly string[],
): Promise<void> {
  const dumps = (connection: Requester) => Promise.all(keys.map((key) => dumpInOpenSlot(connection, key)));
  if (db > 0) await target.ask(['SELECT', db]);
  const [here, there] = await Promise.all([dumps(source), dumps(target)]);
  if (db > 0) await target.ask(['SELECT', 0]);
  const different = keys.filter((_, i) => here[i] !== null && there[i] !== null && here[i] !== there[i]);
  if (different.length === 0) return;
  throw new NodeError(
    target.name,
    `these keys already exist with a different value than on ${source.name}: ${different.map((key) => printable(key)).join(' ')}. ` +
      `Delete one copy of each, or use --replace to keep the values of ${source.name}.`,
  );
}
