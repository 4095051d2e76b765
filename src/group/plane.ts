/** The control plane of a node in a group: first a newcomer, then a member. It has no sockets, files or clocks of its own (world.ts). */

import { isIP } from 'node:net';
import { acceptable, isLoopback } from '../base/announced.js';
import { randomId } from '../base/node-id.js';
import { decodeFrame, encodeFrame, frameKind } from '../bus/frames.js';
import type { BusLink } from '../bus/link.js';
import { formatPeer } from '../config/peers.js';
import type { Founder } from '../controller/metadata/cluster-rules.js';
import { type Envelope, FORMAT } from '../controller/node/messages.js';
import type { Saved } from '../controller/node/storage/saved.js';
import type { ControllerSettings } from '../controller/node/world.js';
import { Discovery } from './discovery.js';
import { GroupLinks } from './links.js';
import { Member } from './member.js';
import { Newcomer } from './newcomer.js';
import { decodeStanding, encodeStanding, type Holdings, type Standing } from './standing.js';
import type { GroupSettings, GroupWorld, Identity } from './world.js';

const NOTHING: Holdings = {
  hasData: false,
  position: null,
  includes: [],
  follows: null,
  isLinked: false,
  isServing: false,
  isGivenUp: false,
  digest: '',
};

export class GroupPlane {
  readonly links: GroupLinks;
  readonly discovery: Discovery;
  phase: Newcomer | Member;
  /** The random ID of this run of the server. */
  readonly #process: string;
  /** The ID of the controller's file that a newcomer will write. */
  #file: string;
  #isLoaded = false;
  /** The last other name of this group that a node has sent. */
  #otherName: string | undefined;
  #rival = '';
  #listsOnlyItself = false;
  /** The last value of #settings, with what it was derived from. */
  #derived: { from: GroupSettings; host: string; localIp: string; settings: ControllerSettings } | null =
    null;

  /** `saved` is null for a newcomer. */
  constructor(
    private readonly world: GroupWorld,
    saved: Saved | null,
    former: Identity | null,
    process = randomId(world),
  ) {
    this.#process = process;
    this.#file = randomId(world);
    this.links = new GroupLinks(world, {
      received: (link, bytes) => this.#received(link, bytes),
      closed: (link, how, error) => this.discovery.closed(link, error) || this.member?.node.closed(link, how),
    });
    this.discovery = new Discovery(world, this.links, this.#process);
    this.phase = saved === null ? new Newcomer(world, this.discovery, former) : this.#member(saved);
  }

  get member(): Member | null {
    return this.phase instanceof Member ? this.phase : null;
  }

  get id(): string {
    return this.phase instanceof Member ? this.phase.node.store.id : this.phase.id;
  }

  /** The time until settle() next has work, in ms. */
  get wakeIn(): number {
    const dueAt = this.discovery.dueAt(this.#isSearching);
    const dueIn = Math.max(1, dueAt - this.world.now());
    return Math.min(dueIn, this.member?.wakeIn ?? dueIn);
  }

  get #isSearching(): boolean {
    return this.member?.node.session.isConnected !== true;
  }

  loaded(): void {
    this.#isLoaded = true;
    this.member?.node.loaded(false);
  }

  /** Ends a batch of events and runs the pending work. Messages may leave only afterwards. */
  settle(): void {
    const { discovery, phase } = this;
    discovery.configure(this.world.settings.peers);
    if (phase instanceof Newcomer) this.#advance(phase);
    const { member } = this;
    member?.settle();
    if (member?.node.ending) this.#leave(member);
    else if (member !== null) this.#reviewPeers(member);
    discovery.update(this.#isSearching, () => this.#standing(false));
    this.links.abortIdle();
  }

  #advance(newcomer: Newcomer): void {
    const { world } = this;
    const holdings = this.#holdings;
    const saved = holdings && newcomer.update(this.#myself, holdings);
    if (!holdings || !saved) return;
    const isFounder = saved.image.nodes.length === 1 && saved.image.header.cluster === newcomer.claims;
    world.log(
      'notice',
      `${isFounder ? 'Founded' : 'Joined'} group ${world.settings.name} as node ${newcomer.id}.`,
    );
    const member = this.#member(saved);
    this.phase = member;
    member.node.store.saveNow();
    world.joined();
    if (isFounder && !holdings.isServing) member.openWith(world.settings.peers.length);
    member.node.loaded(false);
  }

  #reviewPeers({ node }: Member): void {
    const { answers } = this.discovery;
    const listsOnlyItself =
      node.store.state.nodes.size > 1 &&
      this.world.settings.peers.length === 1 &&
      answers[0]?.standing.node.process === this.#process;
    if (listsOnlyItself && !this.#listsOnlyItself)
      this.world.log(
        'warning',
        'failover-peers lists only this node. Add the others, or an empty replacement would found a second group.',
      );
    this.#listsOnlyItself = listsOnlyItself;
  }

  #leave(member: Member): void {
    const { cluster } = member.node.store.state.header;
    member.end();
    this.#file = randomId(this.world);
    this.phase = new Newcomer(this.world, this.discovery, { node: '', cluster });
    this.links.abortAll();
    this.world.left();
  }

  #member(saved: Saved): Member {
    return new Member(this.world, this.links, () => this.#settings, this.#process, saved);
  }

  /** The configured description, completed by what the peers call this node. */
  get #settings(): ControllerSettings {
    const { settings } = this.world;
    const { myself, ownIp } = this.discovery;
    // A host's own name may resolve to a loopback address, so that one is the last resort.
    const isAlone = settings.peers.length === 1 && (this.member?.node.store.state.nodes.size ?? 1) === 1;
    const localIp = this.discovery.localIp || (isAlone ? ownIp : '');
    const { announced, ip } = settings.description;
    const host = myself?.host ?? this.member?.node.store.myself?.description.announced.hostname ?? '';
    const last = this.#derived;
    if (last?.from === settings && last.host === host && last.localIp === localIp) return last.settings;
    const isHostUsable = isIP(host) !== 0 && (!isLoopback(host) || localIp === '' || isLoopback(localIp));
    const description = {
      ...settings.description,
      confirms: true,
      ip: ip || (isHostUsable ? host : localIp),
      announced: acceptable({ ...announced, hostname: announced.hostname || (isIP(host) === 0 ? host : '') }),
    };
    const derived = { ...settings, description, allowReplicaMigration: false, migrationBarrier: 0 };
    this.#derived = { from: settings, host, localIp, settings: derived };
    return derived;
  }

  get #myself(): Founder {
    const description = { ...this.#settings.description, file: this.#file, leaving: false };
    return { id: this.id, process: this.#process, description };
  }

  /** Null while they are not known. */
  get #holdings(): Holdings | null {
    const { phase } = this;
    return this.#isLoaded ? this.world.holdings(phase instanceof Newcomer && phase.needsDigest) : null;
  }

  #standing(withImage: boolean): Standing {
    const { name, isWitness } = this.world.settings;
    const { phase } = this;
    const common = { group: name, node: this.#myself, isWitness, holdings: this.#holdings ?? NOTHING };
    if (phase instanceof Newcomer)
      return {
        ...common,
        cluster: '',
        claims: phase.claims,
        backs: phase.backs,
        joins: phase.joins,
        image: null,
      };
    const { state } = phase.node.store;
    const image = withImage ? state.image : null;
    return { ...common, cluster: state.header.cluster, claims: '', backs: '', joins: '', image };
  }

  #received(link: BusLink, bytes: Buffer): void {
    const standing = decodeStanding(bytes);
    const envelope = frameKind(bytes) === 'controller' ? decodeFrame(bytes) : null;
    if (standing !== null) this.#receivedStanding(link, standing);
    else if (envelope === null) this.links.invalidFrame(link);
    else this.#receivedEnvelope(link, envelope);
  }

  #receivedEnvelope(link: BusLink, envelope: Envelope): void {
    const { name } = this.world.settings;
    // A newcomer names no group.
    if ((envelope.group ?? name) !== name) this.#refuseOtherGroup(link, envelope);
    else if (this.member !== null) this.member.received(link, envelope);
    else this.#answerAsNewcomer(link);
  }

  /** A copy of a member's directory has its IDs, so only the name tells it from that member. */
  #refuseOtherGroup(link: BusLink, { cluster, group }: Envelope): void {
    if (cluster === this.member?.node.store.state.header.cluster && group !== this.#otherName) {
      this.#otherName = group;
      this.world.log(
        'warning',
        `Refusing ${link.peerIp}: it has the files of a member, but calls the group ${JSON.stringify(group)}.`,
      );
    }
    this.links.abort(link);
  }

  /** The answer shows that the node which the sender expects here is gone. */
  #answerAsNewcomer(link: BusLink): void {
    const { ip, busPort } = this.#settings.description;
    const sender = { cluster: '', generation: { number: 0, id: '' }, from: this.id, process: this.#process };
    const message = { type: 'present' } as const;
    this.links.send(link, encodeFrame({ ...sender, to: '', ip, busPort, format: FORMAT, message }));
  }

  #receivedStanding(link: BusLink, theirs: Standing): void {
    const { member } = this;
    const peer = this.discovery.answered(link, theirs);
    const isOurGroup = theirs.group === this.world.settings.name;
    if (isOurGroup && theirs.node.process !== this.#process) this.discovery.learnAddress(link);
    // A newcomer that has not loaded its data must not look empty.
    if (link.inbound && (member !== null || this.#holdings !== null))
      this.links.send(link, encodeStanding(this.#standing(isOurGroup && theirs.cluster === '')));
    if (member === null || !isOurGroup) return;
    const { peers, store } = member.node;
    const { cluster } = store.state.header;
    const { id, description } = theirs.node;
    if (theirs.joins === cluster) {
      member.admit(theirs);
    } else if (theirs.cluster === cluster && id !== store.id) {
      member.node.table.heard(theirs.node.process);
      peers.learn(id, { ip: description.ip || link.peerIp, busPort: description.busPort });
    } else if (
      peer !== undefined &&
      theirs.cluster !== cluster &&
      !['', this.#rival].includes(theirs.cluster)
    ) {
      this.#rival = theirs.cluster;
      this.world.log(
        'warning',
        `${formatPeer(peer)} belongs to another group of this name. Groups never merge.`,
      );
    }
  }
}
