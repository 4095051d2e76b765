/**
 * Slots moved key by key, as all versions can: the slot is opened on both sides, MIGRATE takes its keys over in small
 * groups, and then everybody is told who the owner is. What is interrupted leaves an open slot behind.
 */

import { ReplyError } from '../../base/reply-reader.js';
import type { Access, Argument, Requester, Value } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { inEachDatabase } from '../../client/keys.js';
import type { ClusterView, Member } from '../../client/view.js';
import type { MoveOptions } from './context.js';

/**
 * What the source may say to having lost the slot: it has become a replica because that was its last one, or its
 * replicas have gone over to the target. It knows already, or will hear of it.
 */
const EXPECTED_OF_SOURCE = /^(ERR Please use SETSLOT only with (masters|primaries)|UNBLOCKED|NOREPLICAS)/;

export class KeyMover {
  constructor(
    private readonly view: ClusterView,
    private readonly options: MoveOptions,
    private readonly onKeys: (count: number) => void = () => {},
  ) {}

  async moveSlot(slot: number, from: Member, to: Member): Promise<void> {
    await to.connection.ask(['CLUSTER', 'SETSLOT', slot, 'IMPORTING', from.id]);
    await from.connection.ask(['CLUSTER', 'SETSLOT', slot, 'MIGRATING', to.id]);
    await this.finishSlot(slot, from, to);
  }

  /** The slot is open on both sides. */
  async finishSlot(slot: number, from: Member, to: Member): Promise<void> {
    await this.moveKeys(slot, from, to);
    const order: Argument[] = ['CLUSTER', 'SETSLOT', slot, 'NODE', to.id];
    // First the target, from which the others hear of it: without it, nobody would have the slot if it died now.
    await to.connection.ask(order);
    const reply = await from.connection.request(order);
    if (reply instanceof ReplyError && !EXPECTED_OF_SOURCE.test(reply.message)) {
      throw new NodeError(from.name, reply.message);
    }
    // The bus will tell the others; until it has, they would send clients to the wrong node.
    const others = this.view.primaries.filter(({ id }) => id !== from.id && id !== to.id);
    await Promise.allSettled(others.map(({ connection }) => connection.request(order)));
  }

  /** The slot is open on the source, and the target takes its keys: it is the owner, or importing it. */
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
    await requireSameValues(from.connection, to.connection, db, keys);
    const again = await this.#request(from, to, db, keys, true);
    if (again instanceof ReplyError) throw new NodeError(from.name, again.message);
  }

  #request(from: Member, to: Member, db: number, keys: readonly string[], replace: boolean): Promise<Value> {
    const { migrateTimeoutMs } = this.options;
    // The operator may have called it localhost: to the source it is where the cluster says.
    const address = from.lines.find(({ id }) => id === to.id)?.address ?? to.address;
    const args: Argument[] = ['MIGRATE', address.host, address.port, '', db, migrateTimeoutMs];
    if (replace) args.push('REPLACE');
    args.push(...credentials(from.connection.access), 'KEYS', ...keys);
    // The time limit is for each step of MIGRATE: together they may take longer.
    return from.connection.request(args, 0);
  }
}

/** The AUTH arguments of MIGRATE. */
export function credentials({ user, password }: Access): string[] {
  if (password === null) return [];
  return user === null ? ['AUTH', password] : ['AUTH2', user, password];
}

/**
 * An attempt that was interrupted can leave a key on both sides; one of them may be overwritten only if nothing is lost
 * by it.
 */
async function requireSameValues(
  source: Requester,
  target: Requester,
  db: number,
  keys: readonly string[],
): Promise<void> {
  const dumps = async (connection: Requester) => {
    const requests = keys.flatMap((key): Argument[][] => [['ASKING'], ['DUMP', key]]);
    return (await connection.askAll(requests)).filter((_, i) => i % 2 === 1);
  };
  if (db > 0) await target.ask(['SELECT', db]);
  const [here, there] = await Promise.all([dumps(source), dumps(target)]);
  if (db > 0) await target.ask(['SELECT', 0]);
  const different = keys.filter((_, i) => here[i] !== null && there[i] !== null && here[i] !== there[i]);
  if (different.length === 0) return;
  throw new NodeError(
    target.name,
    `these keys already exist with a different value than on ${source.name}: ${different.join(' ')}. ` +
      `Delete one copy of each, or use --replace to keep the values of ${source.name}.`,
  );
}
