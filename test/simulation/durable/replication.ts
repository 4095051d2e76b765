/**
 * Replication on a simulated server. It runs the real state machines of both sides (replica-core.ts, primary-core.ts), and stands
 * in for the native core: the log, acknowledgements and the commit offset (native/core/engine/replication/committer.cc).
 */

import { alarmInterval } from '../../../src/replication/in-sync-set.js';
import {
  NO_REPLICAS,
  type PrimaryEffect,
  type PrimaryEvent,
  primaryStep,
} from '../../../src/replication/primary-core.js';
import { NOT_A_REPLICA, replicaStep } from '../../../src/replication/replica-core.js';
import type {
  ReplicaEffect,
  ReplicaEnvironment,
  ReplicaEvent,
} from '../../../src/replication/replica-types.js';
import type { ReplicaConnection } from '../../../src/shard/core.js';
import type { Change, Snapshot } from './data.js';
import { PORT, type SimServer } from './server.js';
import type { Socket } from './sockets.js';

const BACKLOG = 60;
const TIMEOUT = 8000;

type Downstream = string | { readonly snapshot: Snapshot } | { readonly change: Change };

export interface Ack {
  readonly ack: number;
  readonly copyId: number;
}

interface Feed {
  readonly client: number;
  readonly socket: Socket;
  nodeId: string;
  stage: string;
  /** The changes since its snapshot; null once they are sent as they come. */
  held: Change[] | null;
  ackOffset: number;
  copyId: number;
  ackedAt: number;
}

export function wordsOf(text: string): string[][] {
  return text
    .split(/(?:^|\r\n)\*\d+(?=\r\n)/)
    .slice(1)
    .map((command) => command.split('\r\n').filter((line, i) => i > 0 && i % 2 === 0 && line !== ''));
}

export class SimReplication {
  id: string;
  offset = 0;
  copyId = 0;
  discarded = false;
  fullSyncs = 0;
  committed = -1;
  lastWrite = 0;
  /** The last offset at which every key counts as changed. */
  allChangedAt = 0;
  /** Null while commits are suspended. */
  required: readonly number[] | null = null;
  #second = { id: '', offset: -1 };
  #backlog: Change[] = [];
  #replica = NOT_A_REPLICA;
  #primary = NO_REPLICAS;
  readonly #feeds = new Map<number, Feed>();
  #clients = 0;
  #link: Socket | null = null;
  #inbox: Downstream[] = [];
  #reads: 'nothing' | 'line' | 'snapshot' | 'log' = 'nothing';
  #received: Snapshot | null = null;
  #inputAt = 0;
  #acknowledged = '';
  readonly #events: ReplicaEvent[] = [];
  #isStepping = false;
  #ticks = 0;
  #isTiming = false;

  constructor(private readonly server: SimServer) {
    this.id = server.simulation.random.id();
  }

  get following(): boolean {
    return this.#replica.primary !== null;
  }

  get state() {
    return this.#replica;
  }

  get replicas(): ReplicaConnection[] {
    const { now } = this.server;
    return [...this.#feeds.values()]
      .filter(({ stage }) => stage !== 'none')
      .map((feed) => ({
        ...feed,
        online: feed.stage === 'online',
        silentMs: Math.floor((now - feed.ackedAt) / 1000) * 1000,
      }));
  }

  record(change: Change): void {
    this.offset++;
    if (change.kind !== 'ping') this.lastWrite = this.offset;
    this.#backlog.push(change);
    if (this.#backlog.length > BACKLOG) this.#backlog.shift();
    for (const feed of this.#feeds.values()) {
      if (feed.held !== null) feed.held.push(change);
      else if (feed.stage === 'online') this.server.send(feed.socket, { change });
    }
  }

  /** After the load at the start. `id`: the history that the data continue. */
  resume(id: string | null, offset: number): void {
    this.offset = offset;
    if (id === null) return;
    this.id = id;
    if (this.following) this.step({ type: 'restored' });
    else this.#rename(this.server.simulation.random.id());
  }

  suspend(): void {
    this.required = null;
    this.committed = Math.min(this.committed, this.offset - 1);
    this.lastWrite = this.allChangedAt = this.offset;
  }

  /** Ends a turn. `logged`: the offset up to which the AOF is written. */
  persisted(logged: number, minReplicas: number): void {
    if (this.following) {
      const ack = { ack: logged, copyId: this.copyId };
      if (`${ack.ack} ${ack.copyId}` !== this.#acknowledged) this.#acknowledge(ack);
    } else if (this.required !== null && this.required.length >= minReplicas) {
      const acks = this.required.map((client) => this.#feeds.get(client)?.ackOffset ?? -1);
      this.committed = Math.max(this.committed, Math.min(logged, ...acks));
      if (!this.#isTiming) this.#timeWrite(this.lastWrite, this.server.now);
    }
  }

  /** Gives the control plane turns while this write waits. */
  #timeWrite(offset: number, since: number): void {
    const { server } = this;
    const { replicaMaxLag, replicaTimeout } = server.simulation.settings;
    const interval = alarmInterval(replicaMaxLag, replicaTimeout);
    this.#isTiming = interval > 0 && this.required !== null && this.committed < offset;
    if (this.#isTiming)
      server.after(Math.max(interval, (server.now - since) / 16), () => this.#timeWrite(offset, since));
  }

  /** Called ten times a second. */
  tick(isPaused: boolean): void {
    this.step({ type: 'tick' });
    if (++this.#ticks % 10 !== 0) return;
    const { now } = this.server;
    this.#stepPrimary({ type: 'tick', now, busy: false });
    if (this.#ticks % 30 === 0 && !this.following && !isPaused && this.#feeds.size > 0)
      this.record({ kind: 'ping' });
    for (const feed of this.#feeds.values()) if (now - feed.ackedAt > TIMEOUT) this.closed(feed.client);
  }

  // ------------------------------------------------------------------ as a primary

  accepted(socket: Socket): number {
    const client = ++this.#clients;
    const feed = {
      nodeId: '',
      stage: 'none',
      held: null,
      ackOffset: -1,
      copyId: 0,
      ackedAt: this.server.now,
    };
    this.#feeds.set(client, { client, socket, ...feed });
    return client;
  }

  closed(client: number): void {
    this.#feeds.get(client)?.socket.close();
    if (this.#feeds.delete(client)) this.#stepPrimary({ type: 'gone', client });
  }

  asked(client: number, what: string | Ack): void {
    const { server } = this;
    const feed = this.#feeds.get(client);
    if (feed === undefined) return;
    feed.ackedAt = server.now;
    if (typeof what !== 'string') {
      feed.ackOffset = what.ack;
      feed.copyId = what.copyId;
      if (feed.held === null || feed.stage !== 'online') return;
      for (const change of feed.held) server.send(feed.socket, { change });
      feed.held = null;
      return;
    }
    for (const [name, first, second] of wordsOf(what)) {
      if (first === 'SET-CLUSTER-NODE-ID') feed.nodeId = second!;
      const lines = name === 'PSYNC' ? [] : first === 'MYID' ? ['$40', server.id] : ['+OK'];
      for (const line of lines) server.send(feed.socket, line);
      if (name === 'PSYNC') this.#psync(feed, first!, Number(second) - 1);
    }
  }

  #psync(feed: Feed, id: string, offset: number): void {
    const { server } = this;
    if (server.refusesSyncs || (this.following && this.#replica.phase !== 'connected')) {
      server.send(feed.socket, '-NOMASTERLINK');
      return;
    }
    const isKnown = id === this.id || (id === this.#second.id && offset <= this.#second.offset);
    const missing = this.offset - offset;
    if (isKnown && missing >= 0 && missing <= this.#backlog.length) {
      feed.stage = 'online';
      server.send(feed.socket, `+CONTINUE ${this.id}`);
      for (const change of this.#backlog.slice(this.#backlog.length - missing))
        server.send(feed.socket, { change });
      return;
    }
    feed.stage = 'wait-save';
    const plain = {
      oldProtocol: false,
      withoutData: false,
      withoutFunctions: false,
      rdbChannel: false,
      rdbOnly: false,
    };
    const requirements = { name: feed.nodeId, eof: true, rdbVersion: 80, ...plain };
    this.#stepPrimary({ type: 'sync', client: feed.client, now: server.now, requirements, busy: false });
  }

  #stepPrimary(event: PrimaryEvent): void {
    const settings = {
      diskless: true,
      disklessDelay: 0,
      disklessMaxReplicas: 0,
      rdbVersion: 80,
      hasSavePoints: false,
    };
    const { state, effects } = primaryStep(this.#primary, event, settings);
    this.#primary = state;
    for (const effect of effects) this.#applyPrimary(effect);
  }

  #applyPrimary(effect: PrimaryEffect): void {
    const { server } = this;
    if (effect.type === 'stage') {
      const feed = this.#feeds.get(effect.client);
      if (feed !== undefined) feed.stage = effect.stage;
    } else if (effect.type === 'close') {
      this.closed(effect.client);
    } else if (effect.type === 'save') {
      const snapshot = server.snapshot();
      const feeds = effect.plan.clients.flatMap((client) => this.#feeds.get(client) ?? []);
      for (const feed of feeds) {
        feed.held = [];
        server.send(feed.socket, `+FULLRESYNC ${this.id} ${this.offset}`);
        server.send(feed.socket, `$EOF:${this.id}`);
      }
      server.after(server.simulation.random.between(5, 300), () => {
        for (const { socket } of feeds) server.send(socket, { snapshot });
        this.#stepPrimary({ type: 'save-ended', outcome: { kind: 'done' } } as PrimaryEvent);
      });
    }
  }

  #dropReplicas(): void {
    for (const { client, stage } of [...this.#feeds.values()]) if (stage !== 'none') this.closed(client);
  }

  // ------------------------------------------------------------------ as a replica

  step(event: ReplicaEvent): void {
    this.#events.push(event);
    if (this.#isStepping) return;
    this.#isStepping = true;
    for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift()) {
      const { state, effects } = replicaStep(this.#replica, next, this.server.now, this.#environment);
      this.#replica = state;
      for (const effect of effects) this.#applyReplica(effect);
    }
    this.#isStepping = false;
  }

  get #environment(): ReplicaEnvironment {
    const { server } = this;
    return {
      ...{ port: PORT, address: null, user: null, password: null, version: '9.1.2', nodeId: server.id },
      ...{ dualChannel: false, skipsChecksum: false, failingOver: false, timeout: TIMEOUT },
      primaryNode: server.plane.topology.primaryNode,
      mode: server.host.loadMode,
      position: { id: this.id, offset: this.offset },
      linkInputAt: this.#inputAt,
    };
  }

  #applyReplica(effect: ReplicaEffect): void {
    const { server } = this;
    switch (effect.type) {
      case 'log':
        server.log(effect.text);
        break;
      case 'connect':
        this.#connect(effect.primary.host);
        break;
      case 'send':
        if (this.#link !== null) server.send(this.#link, effect.bytes);
        break;
      case 'read-line':
        this.#read('line');
        break;
      case 'receive':
        if (effect.mode === 'direct') server.lists.clear();
        this.#read('snapshot');
        break;
      case 'start-streaming':
        this.#acknowledged = '';
        if (this.#link === null) this.step({ type: 'gone', broken: false });
        else this.#read('log');
        break;
      case 'acknowledge':
        this.#acknowledged = '';
        break;
      case 'disconnect':
        this.#received = null;
        this.#disconnect();
        break;
      case 'close-primary':
        this.#disconnect();
        this.step({ type: 'gone', broken: false });
        break;
      case 'prepare-load':
        server.shard.snapshotArriving(this.#replica.start!.id, this.#replica.start!.offset);
        server.files.stopAof();
        break;
      case 'install':
        this.step({
          type: 'installed',
          ok: server.files.installRdb(this.#replica.start!.id, this.#received!),
        });
        break;
      case 'load':
        this.#load();
        break;
      case 'clear-dataset':
        server.lists.clear();
        break;
      case 'forget-history':
        this.discarded = true;
        this.#backlog = [];
        this.#dropReplicas();
        server.migrations.resynchronised();
        break;
      case 'adopt':
        this.fullSyncs++;
        this.discarded = false;
        this.#second = { id: '', offset: -1 };
        this.id = effect.position!.id;
        this.offset = effect.position!.offset;
        this.suspend();
        server.shard.snapshotLoaded(this.id, this.offset);
        break;
      case 'rename':
        this.#rename(effect.id);
        break;
      case 'branch-history':
        this.discarded = false;
        this.#rename(server.simulation.random.id());
        break;
      case 'drop-replicas':
        this.#dropReplicas();
        break;
      case 'role':
        if (effect.primary !== null) server.abandonReplies();
        this.suspend();
        break;
      case 'restart-aof':
        server.files.rewriteSoon();
        break;
    }
  }

  #rename(id: string): void {
    this.#second = { id: this.id, offset: this.offset };
    this.id = id;
  }

  #connect(ip: string): void {
    const { server } = this;
    this.#disconnect();
    this.#inputAt = server.now;
    const socket = server.simulation.network.connect(server, ip, PORT, {
      connected: () => this.step({ type: 'connected', channel: 'main' }),
      received: (what) => {
        this.#inputAt = server.now;
        this.#inbox.push(what as Downstream);
        this.#consume();
      },
      closed: () => {
        if (this.#link !== socket) return;
        const wasLoading = this.#reads === 'snapshot' && this.#replica.mode !== 'file';
        this.#disconnect();
        if (this.#replica.phase === 'connected') this.step({ type: 'gone', broken: false });
        else if (wasLoading) this.step({ type: 'loaded', outcome: 'failed' });
        else this.step({ type: 'failed', channel: 'main', error: 'closed' });
      },
    });
    this.#link = socket;
  }

  #disconnect(): void {
    this.#link?.close();
    this.#link = null;
    this.#inbox = [];
    this.#reads = 'nothing';
  }

  #read(what: 'line' | 'snapshot' | 'log'): void {
    this.#reads = what;
    if (this.#inbox.length > 0) this.server.after(0, () => this.#consume());
  }

  #consume(): void {
    while (this.#reads !== 'nothing' && this.#inbox.length > 0) {
      const what = this.#inbox.shift()!;
      if (typeof what !== 'string' && 'change' in what) {
        this.server.replay(what.change);
        continue;
      }
      this.#reads = 'nothing';
      if (typeof what === 'string') {
        this.step({ type: 'line', channel: 'main', text: what });
      } else {
        this.#received = what.snapshot;
        this.step({ type: 'received' });
        if (this.#replica.mode !== 'file') this.#load();
      }
    }
  }

  #load(): void {
    const { server } = this;
    const snapshot = this.#received!;
    const { syncLoadMs } = server.host;
    server.after(server.simulation.random.between(syncLoadMs / 2, syncLoadMs), () => {
      if (this.#received !== snapshot) return;
      server.load(snapshot);
      this.step({ type: 'loaded', outcome: 'ok' });
    });
  }

  #acknowledge(ack: Ack): void {
    if (this.#link === null || this.#replica.phase !== 'connected') return;
    this.#acknowledged = `${ack.ack} ${ack.copyId}`;
    this.server.send(this.#link, ack);
  }
}
