/**
 * Runs gossip or the controller (topology.ts), and changes between them. Like them it has no sockets, files or clocks of its
 * own. The variable `controller` in nodes.conf says which one a start resumes.
 */

import { randomId } from '../base/node-id.js';
import { hasWholeDatabases } from '../base/whole-databases.js';
import { decodeFrame, encodeFrame, frameKind } from '../bus/frames.js';
import type { BusLinks } from '../bus/link.js';
import { KVASIR_MODULE, KvasirEvent } from '../bus/wire/wire.js';
import type { Founder } from '../controller/metadata/cluster-rules.js';
import type { Image } from '../controller/metadata/state.js';
import { FORMAT, type Message } from '../controller/node/messages.js';
import type { Saved } from '../controller/node/storage/saved.js';
import { firstSaved } from '../controller/node/storage/saved.js';
import type { Ending } from '../controller/node/world.js';
import type { LoadedData } from '../node/data-files.js';
import { controllerSettings } from '../node/settings.js';
import { loneSaved, resumeSaved } from './durable/resume.js';
import { type ControllerHost, ControllerTopology } from './durable/topology.js';
import { ClusterBus } from './gossip/core.js';
import { decodeAbort } from './gossip/migration.js';
import { GossipTopology } from './gossip/topology.js';
import type { BusWorld } from './gossip/world.js';
import { ModeChange } from './mode-change.js';
import type { Topology, TopologySettings } from './topology.js';
import type { Link } from './view/node.js';
import { NodeTable } from './view/node-table.js';
import { parseNodesConf, restoreTable, type SavedCluster } from './view/nodes-conf.js';

const ENDED = 'endedController';

export type TopologyWorld = Omit<BusWorld, 'moduleMessage'>;

export interface PlaneHost extends ControllerHost {
  hasMigrations(): boolean;
  /** `topology` is another object now. */
  topologyChanged(): void;
}

export class ControlPlane implements BusLinks<Link> {
  topology: GossipTopology | ControllerTopology;
  readonly #world: BusWorld;
  /** The random ID of this run of the server. */
  readonly #process: string;
  #settings: TopologySettings;
  #loaded: LoadedData | null = null;
  #modeChange: ModeChange | null = null;
  #vars = new Map<string, string>();
  /** The ID of the controller's file, should gossip hand over. */
  #file: string;
  /** The state of the log that we have promised to follow. */
  #promisedImage: Image | null = null;
  #links = new Set<Link>();
  /** The links of the previous topology. They stay open until its last messages have left. */
  #retired: Link[] = [];
  #hasWarned = false;

  /** `saved` is null for a new node. */
  constructor(
    world: TopologyWorld,
    private readonly host: PlaneHost,
    settings: TopologySettings,
    saved: SavedCluster | null,
  ) {
    this.#world = Object.assign(Object.create(world) as TopologyWorld, {
      connect: (link: Link, address: string, port: number) => {
        this.#links.add(link);
        world.connect(link, address, port);
      },
      close: (link: Link) => {
        this.#links.delete(link);
        world.close(link);
      },
      moduleMessage: (sender: string, module: bigint, event: number, payload: Buffer) => {
        if (module !== KVASIR_MODULE) return;
        if (event === KvasirEvent.abort) host.data.migrationAborted(sender, ...decodeAbort(payload));
        else if (event === KvasirEvent.modeChange) this.#modeChange?.received(sender, payload);
      },
    });
    this.#settings = settings;
    this.#process = randomId(world);
    this.#file = randomId(world);
    if (saved?.vars.has('controller')) {
      world.log('notice', `Node configuration loaded, I'm ${saved.myself}`);
      this.topology = this.#controller(saved, (view) => resumeSaved(world, host.read(), saved, view));
    } else {
      this.topology = this.#gossip(saved, new Map(saved?.vars));
    }
  }

  get controller(): ControllerTopology | null {
    return this.topology instanceof ControllerTopology ? this.topology : null;
  }

  /** Right after settle(): another call would do nothing. The controller cannot tell. */
  get isSettled(): boolean {
    return (
      this.topology instanceof GossipTopology &&
      !this.#modeChange?.isBusy &&
      !this.topology.bus.hasPendingWork
    );
  }

  get isLoaded(): boolean {
    return this.#loaded !== null;
  }

  get idleTicks(): number {
    return this.#retired.length > 0 || this.#modeChange?.isBusy ? 0 : this.topology.idleTicks;
  }

  configured(settings: TopologySettings): void {
    this.#settings = settings;
    this.topology.configured(settings);
  }

  loaded(data: LoadedData): void {
    this.#loaded = data;
    this.topology.loaded(data);
  }

  /** See ClusterBus.replicasChanged. */
  replicasChanged(): boolean {
    return this.topology instanceof GossipTopology && this.topology.bus.replicasChanged();
  }

  tick(skipped: number): void {
    for (const link of this.#retired.splice(0)) this.#world.close(link);
    this.topology.tick(skipped);
    if (this.#settings.wantsController && this.#modeChange !== null) this.#warnIfNotInForce();
  }

  settle(): void {
    for (let topology: Topology | null = null; topology !== this.topology;) {
      topology = this.topology;
      const image = this.#promisedImage ?? this.#modeChange?.update() ?? null;
      topology.settle();
      const ending = this.controller?.node.ending ?? null;
      if (image !== null) this.#startController(image);
      else if (ending !== null && this.#loaded !== null) this.#endController(this.controller!, ending);
    }
  }

  #warnIfNotInForce(): void {
    const { mode, reason } = this.topology.durableStatus;
    if (mode === 'not-in-force' && !this.#hasWarned)
      this.#world.log(
        'warning',
        `durable-replication is not in force: ${reason}. A failover can lose acknowledged writes.`,
      );
    this.#hasWarned = mode === 'not-in-force';
  }

  // ------------------------------------------------------------------ changing

  #gossip(saved: SavedCluster | null, vars: Map<string, string>): GossipTopology {
    const bus = new ClusterBus(this.#world, this.#settings, saved);
    this.#vars = vars;
    this.#modeChange = new ModeChange(bus, {
      world: this.#world,
      vars,
      founder: () => this.#founder(bus.myself.id),
      isIdle: () => this.#loaded !== null && !this.host.hasMigrations(),
    });
    return new GossipTopology(bus, vars, this.host);
  }

  #controller(view: SavedCluster, savedOf: (restored: NodeTable) => Saved): ControllerTopology {
    const world = this.#world;
    const table = new NodeTable(this.#settings.tls);
    const myself = restoreTable(table, view, {
      now: world.now(),
      randomId: () => randomId(world),
      notice: () => {},
    });
    this.#modeChange = this.#promisedImage = null;
    const start = { process: this.#process, saved: savedOf(table), table, myself };
    return new ControllerTopology(world, this.host, this.#settings, start);
  }

  #founder(id: string): Founder {
    const { description } = controllerSettings(this.#settings);
    return { id, process: this.#process, description: { ...description, file: this.#file, leaving: false } };
  }

  get #view(): SavedCluster {
    const parsed = parseNodesConf(this.topology.nodesConfBytes(null).toString('latin1'), this.#settings.tls);
    if (!parsed.ok) throw new Error(`The cluster's view cannot be read back: ${parsed.line}`);
    return parsed.saved;
  }

  /** The controller's file is written first. It counts only once nodes.conf names it. */
  #replace(topology: GossipTopology | ControllerTopology): void {
    for (const link of this.#links) link.closed = true;
    this.#retired.push(...this.#links);
    this.#links = new Set();
    Object.assign(topology.debug, this.topology.debug);
    this.topology = topology;
    this.#file = randomId(this.#world);
    this.controller?.node.store.saveNow();
    this.#world.saveNodes(true);
    this.#world.setWriteLease(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY);
    this.host.topologyChanged();
  }

  #startController(image: Image): void {
    const view = this.#view;
    const saved = firstSaved(image, this.#founder(view.myself), this.#promisedImage === null);
    if (image.nodes.length > 1)
      this.#world.log('notice', 'All nodes have durable-replication on. The controller takes over.');
    this.#replace(this.#controller(view, () => saved));
    this.topology.loaded(this.#loaded!);
  }

  #endController(old: ControllerTopology, ending: Ending): void {
    const world = this.#world;
    const { myself, up } = old.view;
    const { meeting, role, store } = old.node;
    if (ending.kind === 'reset') {
      const founder = this.#founder(ending.hard ? randomId(world) : myself.id);
      const { view, saved } = loneSaved(world, founder, old.view, ending.hard);
      if (ending.hard) world.log('notice', `Node hard reset, now I'm ${founder.id}`);
      old.node.end();
      this.#replace(this.#controller(view, () => saved));
      this.topology.loaded(this.#loaded!);
      return;
    }
    old.node.end();
    const vars = new Map(ending.kind === 'gossip' ? [[ENDED, store.state.header.cluster]] : []);
    if (ending.kind === 'gossip')
      world.log('notice', 'No node has durable-replication on. Gossip takes over.');
    const gossip = this.#gossip(this.#view, vars);
    this.#replace(gossip);
    this.host.remove();
    const { bus } = gossip;
    bus.continues(up);
    gossip.loaded(
      role.hasBegun ? { ...this.#loaded!, outdatedAt: null, rdbOffset: Infinity } : this.#loaded!,
    );
    const invited = [...meeting.invited, ...(ending.kind === 'meet-gossip' ? [ending] : [])];
    for (const { address, port } of invited)
      bus.commands.meet(address.ip, port, address.busPort, 'the controller');
  }

  // ------------------------------------------------------------------ links

  /** The result of `BusWorld.resolve`. */
  resolved(id: string, addresses: readonly string[]): void {
    if (this.topology instanceof GossipTopology) this.topology.bus.resolved(id, addresses);
  }

  accepted(peerIp: string, localIp: string, handle: unknown): Link {
    const link = this.topology.links.accepted(peerIp, localIp, handle);
    this.#links.add(link);
    return link;
  }

  linkUp(link: Link): void {
    if (!link.closed) this.topology.links.linkUp(link);
  }

  linkFailed(link: Link, error: string): void {
    if (this.#links.delete(link)) this.topology.links.linkFailed(link, error);
  }

  linkDown(link: Link): void {
    if (this.#links.delete(link)) this.topology.links.linkDown(link);
  }

  received(link: Link, bytes: Buffer): void {
    if (link.closed) return;
    if (this.#modeChange !== null && frameKind(bytes) !== null) this.#answerController(link, bytes);
    // Such a node runs gossip only until its data are loaded, and must stay alone meanwhile.
    else if (this.#modeChange !== null && hasWholeDatabases(this.#settings.databases))
      this.invalidFrame(link);
    else this.topology.links.received(link, bytes);
  }

  /** Whether the event that was just reported needs no settle(). */
  takeRoutine(): boolean {
    return this.topology.links.takeRoutine() && this.#modeChange?.isBusy !== true;
  }

  receivedPublishes(link: Link, bytes: Buffer): number {
    return this.topology.links.receivedPublishes(link, bytes);
  }

  invalidFrame(link: Link): void {
    if (!link.closed) this.topology.links.invalidFrame(link);
  }

  /** A node of a durable cluster has sent us a message while we run gossip. */
  #answerController(link: Link, bytes: Buffer): void {
    const envelope = decodeFrame(bytes);
    const { id } = this.topology.view.myself;
    if (envelope === null || this.#loaded === null) return;
    const { cluster, message } = envelope;
    const isPromised = this.#modeChange?.promised?.cluster === cluster;
    if (isPromised && message.type === 'state' && message.image.nodes.some((node) => node.id === id)) {
      this.#promisedImage = message.image;
      return;
    }
    // A node that was forgotten while it was down must not continue from its old state.
    const isKnown = this.topology.commands.find(envelope.from) !== undefined;
    const answer: Message = isPromised
      ? { type: 'want-state' }
      : { type: 'gossip', ended: isKnown ? (this.#vars.get(ENDED) ?? null) : null };
    const sender = { cluster: '', generation: { number: 0, id: '' }, from: id, process: this.#process };
    const { ip, busPort } = this.#settings;
    this.#world.send(link, encodeFrame({ ...sender, to: '', ip, busPort, format: FORMAT, message: answer }));
  }
}
