/**
 * The change from gossip to the controller, a two-phase commit. The node with the lowest ID proposes its view. A node with the
 * same view saves a promise and freezes, so that no election or handover can change that view. With every promise the proposer
 * starts the log. A node stays frozen until it gets the log's state, or the proposer withdraws. A trial round without
 * promises comes first, so that nodes are frozen only for a moment, and not while another one stalls or refuses.
 */
import { createHash } from 'node:crypto';
import { randomId } from '../base/node-id.js';
import { KVASIR_MODULE, KvasirEvent } from '../bus/wire/wire.js';
import { isBoolean, parseAs, tagged, text } from '../controller/guards.js';
import type { Founder } from '../controller/metadata/cluster-rules.js';
import type { Image } from '../controller/metadata/state.js';
import { isFounder, isId } from '../controller/shapes.js';
import { imageOfView } from './durable/genesis.js';
import type { ClusterBus } from './gossip/core.js';
import { PROMISED } from './gossip/topology.js';
import type { BusWorld } from './gossip/world.js';
import type { ClusterNode } from './view/node.js';

/** How long the proposer's view must stay the same before it is proposed, in ms. A MEET may be on its way. */
const QUIET = 300;
/** How long the proposer waits for promises, and a frozen node before it asks for the outcome. */
const ROUND = 1000;

type Step =
  | { readonly type: 'propose'; readonly cluster: string; readonly view: string; readonly isTrial: boolean }
  | { readonly type: 'promise'; readonly cluster: string; readonly founder: Founder }
  | { readonly type: 'ask'; readonly cluster: string }
  /** From the proposer, or from a node that does not promise. */
  | { readonly type: 'withdraw'; readonly cluster: string };

const isStep = tagged<Step>({
  propose: { cluster: isId, view: text(), isTrial: isBoolean },
  promise: { cluster: isId, founder: isFounder },
  ask: { cluster: isId },
  withdraw: { cluster: isId },
});

export interface ModeChangeHost {
  readonly world: BusWorld;
  /** The variables of nodes.conf. */
  readonly vars: Map<string, string>;
  founder(): Founder;
  /** The data are loaded, and no slot migration is running. */
  isIdle(): boolean;
}

interface Round {
  readonly cluster: string;
  readonly view: string;
  readonly isTrial: boolean;
  readonly until: number;
  readonly promises: Map<string, Founder>;
}

export class ModeChange {
  #round: Round | null = null;
  #seen = { view: '', at: 0 };
  #askAt = 0;

  constructor(
    private readonly bus: ClusterBus,
    private readonly host: ModeChangeHost,
  ) {
    bus.frozen = this.promised !== null;
  }

  get promised(): { readonly cluster: string; readonly proposer: string } | null {
    const [cluster, proposer] = this.host.vars.get(PROMISED)?.split(':') ?? [];
    return cluster === undefined || proposer === undefined ? null : { cluster, proposer };
  }

  /** Whether the change may be possible, so that ticks should not be skipped. */
  get isBusy(): boolean {
    const { bus } = this;
    return bus.frozen || (bus.myself.wantsController === true && this.#isWantedByAll);
  }

  get #isWantedByAll(): boolean {
    return this.bus.table.nodes.every(({ wantsController }) => wantsController === true);
  }

  /** The digest of our view; null unless the controller could start from it. */
  get #view(): string | null {
    const { bus, host } = this;
    if (!this.#isWantedByAll || !bus.isSteady || !host.isIdle()) return null;
    if (bus.table.nodes.some((node) => node.isReplica && node.slots.count > 0)) return null;
    const lines = bus.table.nodes.map(
      ({ id, primary, slots }) => `${id} ${primary?.id} ${slots.cachedRanges()}`,
    );
    return createHash('sha256').update(lines.sort().join('\n')).digest('hex');
  }

  received(sender: string, payload: Buffer): void {
    const { host } = this;
    const step = parseAs(isStep, payload.toString());
    const node = this.bus.commands.find(sender);
    if (step === null || node === undefined) return;
    const { cluster } = step;
    const { promised } = this;
    const round = this.#round?.cluster === cluster ? this.#round : null;
    if (step.type === 'propose') {
      const isFree = this.#round === null && (promised === null || promised.proposer === sender);
      const agrees = isFree && step.view === this.#view;
      if (agrees && !step.isTrial) this.#promise(`${cluster}:${sender}`);
      this.#send(
        node,
        agrees ? { type: 'promise', cluster, founder: host.founder() } : { type: 'withdraw', cluster },
      );
    } else if (step.type === 'withdraw') {
      if (round !== null) this.#withdraw();
      else if (promised?.cluster === cluster && promised.proposer === sender) this.#promise(null);
    } else if (round === null) {
      this.#send(node, { type: 'withdraw', cluster });
    } else if (step.type === 'promise' && step.founder.id === sender) {
      round.promises.set(sender, step.founder);
    }
  }

  /** Returns the log's first state once this node has every promise. */
  update(): Image | null {
    const { bus, host, promised } = this;
    const now = host.world.now();
    if (promised !== null) {
      const proposer = bus.commands.find(promised.proposer);
      if (proposer === undefined) this.#promise(null);
      else if (now >= this.#askAt) this.#send(proposer, { type: 'ask', cluster: promised.cluster });
      if (now >= this.#askAt) this.#askAt = now + ROUND;
      return null;
    }
    if (this.#round === null && (bus.myself.wantsController !== true || !this.#isProposer)) return null;
    const view = this.#view;
    if (this.#round === null) this.#propose(view, now);
    const round = this.#round;
    if (round === null) return null;
    if (view !== round.view || now > round.until) this.#withdraw();
    else if (round.promises.size < bus.table.count) return null;
    else if (round.isTrial) this.#beginRound(round.view, false);
    else return this.#found(round.cluster, round.promises);
    return null;
  }

  get #isProposer(): boolean {
    const { myself, table } = this.bus;
    return table.nodes.every(({ id }) => id >= myself.id);
  }

  #propose(view: string | null, now: number): void {
    const { bus } = this;
    if (view !== this.#seen.view) this.#seen = { view: view ?? '', at: now };
    if (view === null || (bus.table.count > 1 && now - this.#seen.at < QUIET)) return;
    this.#beginRound(view, bus.table.count > 1);
  }

  #beginRound(view: string, isTrial: boolean): void {
    const { bus, host } = this;
    const cluster = randomId(host.world);
    const promises = new Map([[bus.myself.id, host.founder()]]);
    this.#round = { cluster, view, isTrial, until: host.world.now() + ROUND, promises };
    bus.frozen = !isTrial;
    this.#send(null, { type: 'propose', cluster, view, isTrial });
  }

  #withdraw(): void {
    this.#send(null, { type: 'withdraw', cluster: this.#round!.cluster });
    this.#round = null;
    this.#seen = { view: '', at: 0 };
    this.bus.frozen = false;
  }

  #promise(value: string | null): void {
    const { bus, host } = this;
    if (value === null) host.vars.delete(PROMISED);
    else host.vars.set(PROMISED, value);
    bus.frozen = value !== null;
    bus.commands.saveConfig();
    this.#askAt = host.world.now() + ROUND;
  }

  #found(cluster: string, promises: ReadonlyMap<string, Founder>): Image {
    const { bus } = this;
    const { world } = this.host;
    const founderOf = (node: ClusterNode): Founder => {
      const founder = promises.get(node.id)!;
      return { ...founder, description: { ...founder.description, ip: founder.description.ip || node.ip } };
    };
    return imageOfView({
      cluster,
      createdAt: Math.floor(world.now() + world.wallOffset()),
      epoch: bus.currentEpoch,
      nodes: bus.table.nodes,
      founderOf,
      voter: bus.myself,
      randomId: () => randomId(world),
    });
  }

  #send(to: ClusterNode | null, step: Step): void {
    this.bus.sendModule(to, KVASIR_MODULE, KvasirEvent.modeChange, Buffer.from(JSON.stringify(step)));
  }
}
