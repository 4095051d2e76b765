/**
 * The plan of a reshard or rebalance, kept in a file until it is finished. It names slots, not amounts, so
 * the cluster's slot map shows which moves remain, and continuing can never move more than was planned.
 */
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import type { SlotRange } from '../../base/slots.js';
import { formatSlots, type Move, slotSet } from '../../client/cluster/node-state.js';
import type { ClusterView } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import { SlotSet, validSlot } from '../../cluster/view/slot-set.js';
import { readText } from '../read-text.js';
import { writeFiles } from '../write-files.js';

interface PlanContent {
  /** The command and its options, in any order, with nodes as IDs. */
  readonly request: readonly string[];
  readonly legacy: boolean;
  readonly moves: readonly {
    readonly from: string;
    readonly to: string;
    readonly slots: readonly SlotRange[];
  }[];
}

const NODE_ID = /[0-9a-f]{40}/g;

function planDirectory(): string {
  return join(process.env.XDG_STATE_HOME || join(homedir(), '.local/state'), 'kvasir/plans');
}

export class SavedPlan {
  private constructor(
    readonly file: string,
    private readonly content: PlanContent,
  ) {}

  /** @param file where the operator keeps the plan, instead of the default directory */
  static async save(
    file: string | undefined,
    request: readonly string[],
    legacy: boolean,
    moves: readonly Move[],
  ): Promise<SavedPlan> {
    const content: PlanContent = {
      request,
      legacy,
      moves: moves.map(({ from, to, slots }) => ({ from: from.id, to: to.id, slots: slots.ranges() })),
    };
    // The default file is named after a node, because a cluster has no ID.
    const path = file ?? join(planDirectory(), `${moves[0]!.to.id}.json`);
    mkdirSync(dirname(path), { recursive: true });
    await writeFiles([[path, `${JSON.stringify(content)}\n`]]);
    return new SavedPlan(path, content);
  }

  /** The unfinished plan of this cluster, if there is one. @throws ToolError */
  static find(file: string | undefined, view: ClusterView): SavedPlan | null {
    const ids = [...view.members, ...view.absent].map(({ id }) => id);
    const path = file ?? defaultFile(ids);
    if (path === undefined || !existsSync(path)) return null;
    const content = readPlan(path);
    if (!content.moves.some(({ from, to }) => ids.includes(from) || ids.includes(to)))
      throw new ToolError(`${path} holds a plan for another cluster.`);
    return new SavedPlan(path, content);
  }

  get legacy(): boolean {
    return this.content.legacy;
  }

  get description(): string {
    return this.content.request.join(' ');
  }

  remove(): void {
    rmSync(this.file, { force: true });
  }

  /**
   * Whether this plan was made for `request`. Nodes are compared by shard, so a failover makes no difference.
   */
  answers(request: readonly string[], view: ClusterView): boolean {
    const canonical = (words: readonly string[]): string =>
      words
        .map((word) => word.replace(NODE_ID, (id) => primaryIdOf(view, id)))
        .sort()
        .join();
    return canonical(request) === canonical(this.content.request);
  }

  /** All planned moves, between the present primaries. Those with a node that has left the cluster are omitted. */
  moves(view: ClusterView): Move[] {
    return this.content.moves.flatMap((move) => {
      const [from, to] = [move.from, move.to].map((id) => primaryOf(view, id));
      return from && to ? [{ from, to, slots: setOf(move.slots) }] : [];
    });
  }

  /** @throws ToolError if the cluster has changed in a way that the plan does not explain */
  remaining(view: ClusterView): Move[] {
    return this.content.moves.flatMap((move) => {
      const [from, to] = [move.from, move.to].map((id) => primaryOf(view, id));
      const left = [...setOf(move.slots)].filter((slot) => !to?.slots.has(slot));
      if (left.length === 0) return [];
      const movedAway = left.filter((slot) => !from?.slots.has(slot));
      if (from && to && movedAway.length === 0) return [{ from, to, slots: slotSet(left) }];
      const reason = to
        ? `slots ${formatSlots(movedAway)} have moved to another shard`
        : `node ${move.to} is gone`;
      throw new ToolError(
        `The unfinished plan no longer applies: ${reason}. Delete ${this.file} to plan anew.`,
      );
    });
  }
}

function defaultFile(ids: readonly string[]): string | undefined {
  const directory = planDirectory();
  const names = new Set(existsSync(directory) ? readdirSync(directory) : []);
  const id = ids.find((one) => names.has(`${one}.json`));
  return id === undefined ? undefined : join(directory, `${id}.json`);
}

const primaryIdOf = (view: ClusterView, id: string): string =>
  [...view.members, ...view.absent].find((node) => node.id === id)?.primaryId ?? id;

function primaryOf(view: ClusterView, id: string) {
  const primaryId = primaryIdOf(view, id);
  return view.primaries.find((primary) => primary.id === primaryId);
}

function setOf(ranges: readonly SlotRange[]): SlotSet {
  const slots = new SlotSet();
  for (const [first, last] of ranges) slots.addRange(first, last);
  return slots;
}

function readPlan(file: string): PlanContent {
  try {
    const plan = JSON.parse(readText(file)) as PlanContent;
    const valid =
      plan.request.every((word) => typeof word === 'string') &&
      plan.moves.every(({ slots }) =>
        slots.every(([first, last]) => validSlot(first) && validSlot(last) && first <= last),
      );
    if (!valid) throw new Error('a field is invalid');
    return plan;
  } catch (error) {
    throw new ToolError(`Cannot read the plan ${file}: ${(error as Error).message}`);
  }
}
