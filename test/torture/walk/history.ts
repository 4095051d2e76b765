/**
 * Every state that the data set has had, as a tree of atomic writes. It branches where a crash or a promotion
 * drops writes.
 *
 * The writer (writer.ts) keeps setting the key `position` to the id of its entry, so any copy of the data
 * identifies its entry in the tree. The shadow (the reference server) replays the path to that entry, which
 * gives the expected state and the expected replies.
 */
import { encode, formatCommand } from '../../interop/differential/resp.js';
import type { RespValue } from '../../support/resp-client.js';
import { clockTolerance } from '../determinism.js';
import { batchWrites, isBulkWrite, type Operation } from '../operation.js';
import { Shadow } from '../shadow.js';
import { assertSameState, Difference, keyLabel, readKeys, type State } from '../state.js';
import { Finding, type ServerProcess } from './process.js';

export const POSITION_KEY = 'position';
/** The key prefix of all clients but the writer. Their keys are not part of the history. */
export const SIDE_PREFIX = 'side:';

export interface Entry {
  readonly id: number;
  readonly parent: Entry | undefined;
  readonly children: Entry[];
  readonly operation: Operation;
  readonly setsPosition: boolean;
  /**
   * The replies of the server under test, kept until they are compared with the shadow's. Undefined if the
   * connection was lost.
   */
  replies: readonly RespValue[] | undefined;
}

export function includes(entry: Entry | undefined, ancestor: Entry | undefined): boolean {
  if (ancestor === undefined) return true;
  while (entry !== undefined && entry.id > ancestor.id) entry = entry.parent;
  return entry === ancestor;
}

export const readWriterState = (server: ServerProcess): Promise<State> =>
  readKeys([server], (key) => !key.startsWith(SIDE_PREFIX));

function highestPosition(state: State): number {
  const positions = Array.from({ length: 16 }, (_, db) => state.get(keyLabel(db, POSITION_KEY))?.value?.[0]);
  return Math.max(...positions.map((position) => Number(position ?? 0)));
}

/** The entry, and its descendants up to the next one that sets `position`. */
const untilNextPosition = (entry: Entry): Entry[] => [
  entry,
  ...entry.children.filter((child) => !child.setsPosition).flatMap(untilNextPosition),
];

export class History {
  readonly root: Entry = {
    id: 0,
    parent: undefined,
    children: [],
    operation: { db: 0, tag: '', calls: [] },
    setsPosition: true,
    replies: undefined,
  };
  readonly #entries = new Map([[0, this.root]]);
  readonly #shadow: Shadow<{ data: ServerProcess['control'] }>;
  #shadowAt = this.root;

  constructor(private readonly server: ServerProcess) {
    this.#shadow = new Shadow({ data: server.control });
  }

  get size(): number {
    return this.#entries.size;
  }

  add(parent: Entry, fields: Omit<Entry, 'parent' | 'children'>): Entry {
    const entry = { ...fields, parent, children: [] };
    parent.children.push(entry);
    this.#entries.set(entry.id, entry);
    return entry;
  }

  /**
   * Finds an entry after which the data set was `state`, preferring one that includes `wanted`.
   * @throws if there is none
   */
  async locate(what: string, state: State, wanted?: Entry): Promise<Entry> {
    const position = this.#entries.get(highestPosition(state));
    if (position === undefined)
      throw new Finding(`${what}: holds write ${highestPosition(state)}, which was refused`);
    // A flush deletes the latest `position` key, so the highest one left may be an older one in another
    // database. Later flushes are therefore candidates too.
    const flushes = [...this.#entries.values()].filter(
      (entry) => entry.id > position.id && !entry.setsPosition && entry.operation.calls.some(isBulkWrite),
    );
    const candidates = [position, ...flushes].flatMap(untilNextPosition);
    candidates.sort((a, b) => Number(includes(b, wanted)) - Number(includes(a, wanted)));
    let difference: Difference | undefined;
    for (const candidate of candidates) {
      await this.#replay(candidate);
      const expected = await readWriterState(this.server);
      try {
        assertSameState(
          `${what}: not the state after write ${position.id}`,
          expected,
          state,
          clockTolerance(false),
        );
        return candidate;
      } catch (error) {
        if (!(error instanceof Difference)) throw error;
        if (candidate === position) difference = error;
      }
    }
    throw difference;
  }

  /** The recorded commands on the given keys, plus all flushes and swaps, in all branches. */
  describe(labels: readonly string[]): string[] {
    return [...this.#entries.values()].flatMap(({ id, parent, operation: { db, calls } }) =>
      calls
        .filter((call) => isBulkWrite(call) || call.keys.some((key) => labels.includes(keyLabel(db, key))))
        .map(
          (call) => `write ${id} after ${parent!.id}, db ${db}: ${formatCommand(call.args).slice(0, 200)}`,
        ),
    );
  }

  async #replay(target: Entry): Promise<void> {
    const { control } = this.server;
    if (!includes(target, this.#shadowAt)) {
      await control.pipeline([['FLUSHALL'], ['FUNCTION', 'FLUSH']]);
      this.#shadowAt = this.root;
    }
    const path: Entry[] = [];
    for (let entry = target; entry !== this.#shadowAt; entry = entry.parent!) path.push(entry);
    this.#shadowAt = target;
    batchWrites(control);
    const pending = path.reverse().map((entry): Promise<unknown> => {
      const { operation, replies } = entry;
      entry.replies = undefined;
      if (replies !== undefined) return this.#shadow.repeat({ operation, replies });
      const commands = [
        ['SELECT', `${operation.db}`],
        ['MULTI'],
        ...operation.calls.map(({ args }) => args),
        ['EXEC'],
      ];
      control.write(
        [['CLIENT', 'REPLY', 'OFF'], ...commands, ['CLIENT', 'REPLY', 'ON']].map(encode).join(''),
      );
      return control.readRaw();
    });
    await Promise.all(pending);
  }
}
