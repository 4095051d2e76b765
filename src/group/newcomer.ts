/**
 * A node that is not a member yet (docs/internals/group.md). If a peer is a member, it asks to be admitted. Otherwise all
 * peers must back one founder's claim. A backer makes no claim of its own until that one is withdrawn, so only one log begins.
 */

import { isIP } from 'node:net';
import { randomId } from '../base/node-id.js';
import { SLOTS } from '../base/slots.js';
import { formatPeer } from '../config/peers.js';
import { type Founder, found } from '../controller/metadata/cluster-rules.js';
import type { Image } from '../controller/metadata/state.js';
import type { Saved } from '../controller/node/storage/saved.js';
import { firstSaved } from '../controller/node/storage/saved.js';
import { asPartial, type Copy } from '../shard/copy.js';
import type { Discovery, SilentPeer } from './discovery.js';
import {
  type Answer,
  chooseFounder,
  isCopyOfGroup,
  type Obstacle,
  refuseJoining,
  witnessWithData,
} from './formation.js';
import type { Holdings } from './standing.js';
import type { GroupWorld, Identity } from './world.js';

/** How long an obstacle lasts before it is logged, in ms. Answers change while nodes start and compare their data. */
const PATIENCE = 1000;

const waiting = (reason: string): Obstacle => ({ reason, isError: false });

/** The error has the address that was tried. A host may resolve its own name to one at which the server does not listen. */
function describeSilent({ error, ...peer }: SilentPeer): string {
  if (error === undefined) return formatPeer(peer);
  const isLocalName = isIP(peer.host) === 0 && / (127\.[\d.]+|::1):\d+/.test(error);
  const hint = isLocalName ? '; the name has a loopback address here, so check /etc/hosts and bind' : '';
  return `${formatPeer(peer)} (${error}${hint})`;
}

export class Newcomer {
  id: string;
  claims = '';
  backs = '';
  joins = '';
  /** The group may list this node already. */
  hasAskedToJoin = false;
  obstacle = waiting('loading');
  /** The peers' replication histories have not settled whose data to keep. A digest takes a pass over all data. */
  needsDigest = false;
  /** The peer whose claim we back. */
  #backed = '';
  #obstacleSince = 0;
  #logged = '';

  /** `former`: our data are a copy of that log's. Its `node` is '' if the operator has given them up. */
  constructor(
    private readonly world: GroupWorld,
    private readonly discovery: Discovery,
    private readonly former: Identity | null,
  ) {
    this.id = former?.node || randomId(world);
  }

  /** Returns the first contents of the controller's file once this node is a member. */
  update(myself: Founder, holdings: Holdings): Saved | null {
    const { discovery, world } = this;
    const before = `${this.claims} ${this.backs} ${this.joins}`;
    const members = discovery.answers.filter(
      ({ standing }) => standing.cluster !== '' && standing.group === world.settings.name,
    );
    this.joins = '';
    this.#reviewBacking();
    const outcome = members.length > 0 ? this.#join(myself, holdings, members) : this.#form(myself, holdings);
    if (before !== `${this.claims} ${this.backs} ${this.joins}`) discovery.hurry();
    if (!('reason' in outcome)) return outcome;
    this.#report(outcome);
    return null;
  }

  get #name(): string {
    return this.discovery.myself === null ? 'this node' : formatPeer(this.discovery.myself);
  }

  #reviewBacking(): void {
    const { answers, silent } = this.discovery;
    if (silent.some((peer) => formatPeer(peer) === this.#backed)) return;
    const standing = answers.find(({ peer }) => formatPeer(peer) === this.#backed)?.standing;
    if (standing?.claims !== this.backs && standing?.cluster !== this.backs) this.backs = this.#backed = '';
  }

  #join(myself: Founder, holdings: Holdings, members: readonly Answer[]): Saved | Obstacle {
    const [first] = members as [Answer];
    const { cluster } = first.standing;
    this.claims = '';
    const rival = members.find(({ standing }) => standing.cluster !== cluster);
    if (rival !== undefined) {
      const names = `${formatPeer(first.peer)} and ${formatPeer(rival.peer)}`;
      return { reason: `${names} belong to different groups of this name`, isError: true };
    }
    if (this.world.settings.isWitness && holdings.hasData) return witnessWithData(this.#name);
    const isAgreed = !holdings.isServing && (cluster === this.backs || cluster === this.former?.cluster);
    const refusal = isAgreed ? null : refuseJoining(this.#name, holdings, members);
    if (refusal !== null) return refusal;
    const images = members.flatMap(({ standing }) => standing.image ?? []);
    if (!myself.description.sharesUsers && images.some(({ users }) => users !== undefined))
      return { reason: 'the group shares its users, so this node needs shared-users yes', isError: true };
    if (images.some(({ header }) => header.forgotten.includes(this.id))) this.id = randomId(this.world);
    const image = images.find(({ nodes }) => nodes.some(({ id }) => id === this.id));
    if (image !== undefined) return this.#admitted(image, myself, holdings, members);
    this.joins = cluster;
    this.hasAskedToJoin = true;
    return waiting('waiting to be admitted by a majority of the voters');
  }

  #admitted(image: Image, myself: Founder, holdings: Holdings, members: readonly Answer[]): Saved {
    const saved = firstSaved(image, myself, false);
    if (this.world.settings.isWitness) return saved;
    // A replica of the group's data may continue with a partial sync, and a member that has lost the controller's file may
    // have the newest copy. Other data count as another shard's until they are replaced.
    const isReplica = holdings.follows !== null && isCopyOfGroup(holdings, members);
    const wasMember = this.id === this.former?.node && image.header.cluster === this.former.cluster;
    const copy: Copy =
      isReplica || wasMember ? asPartial(saved.local.copy) : { kind: 'foreign', shard: this.id };
    return { ...saved, local: { ...saved.local, copy } };
  }

  #form(myself: Founder, holdings: Holdings): Saved | Obstacle {
    const { discovery, world } = this;
    // Our own entry may be a moment old.
    const answers = discovery.answers.map(({ peer, standing }) => ({
      peer,
      standing: standing.node.process === myself.process ? { ...standing, holdings } : standing,
    }));
    const founder = this.#checkPeers(answers) ?? chooseFounder(answers);
    const isFounder = 'peer' in founder && founder.standing.node.process === myself.process;
    this.claims = isFounder && this.backs === '' ? this.claims || randomId(world) : '';
    if (!('peer' in founder)) {
      this.needsDigest ||= founder.needsDigests === true;
      return founder;
    }
    if (!isFounder && this.backs === '' && founder.standing.claims !== '') {
      this.backs = founder.standing.claims;
      this.#backed = formatPeer(founder.peer);
    }
    const isBacked = ({ standing }: Answer) =>
      standing === founder.standing || standing.backs === this.claims;
    if (this.claims === '' || !answers.every(isBacked)) return waiting('waiting for the peers to agree');
    const shard = { id: randomId(world), nodes: [myself], epoch: 1, slots: [[0, SLOTS - 1] as const] };
    const header = { cluster: this.claims, createdAt: world.unixNow(), epoch: 1 };
    return firstSaved(found(header, myself, [shard]), myself, true);
  }

  #checkPeers(answers: readonly Answer[]): Obstacle | null {
    const { name, peers } = this.world.settings;
    const { silent, myself } = this.discovery;
    const error = (reason: string): Obstacle => ({ reason, isError: true });
    if (peers.length === 0) return error('failover-peers is empty');
    for (const { peer, standing } of answers) {
      if (standing.group !== name) return error(`${formatPeer(peer)} belongs to another group`);
      const twin = answers.find((other) => other.standing.node.id === standing.node.id)!;
      if (twin.peer !== peer)
        return error(`${formatPeer(twin.peer)} and ${formatPeer(peer)} are the same node`);
    }
    if (silent.length > 0)
      return waiting(
        `a new group needs all its peers; waiting for ${silent.map(describeSilent).join(' and ')}`,
      );
    return peers.some((peer) => myself !== null && formatPeer(peer) === formatPeer(myself))
      ? null
      : waiting('this node is not in failover-peers, so it waits for them to form the group');
  }

  #report(obstacle: Obstacle): void {
    const { world } = this;
    if (obstacle.reason !== this.obstacle.reason) this.#obstacleSince = world.now();
    this.obstacle = obstacle;
    if (obstacle.reason === this.#logged || world.now() - this.#obstacleSince < PATIENCE) return;
    this.#logged = obstacle.reason;
    world.log(
      obstacle.isError ? 'warning' : 'notice',
      `Not in group ${world.settings.name} yet: ${obstacle.reason}.`,
    );
  }
}
