/**
 * Simulated TCP. A connection keeps its order. Data for a cut direction waits until the cut heals. A host whose process has
 * died refuses connections, and one without power does not answer.
 */
import type { Clock } from '../clock.js';
import type { Random } from '../random.js';

export interface SocketHandler {
  connected?(): void;
  received(what: unknown): void;
  closed(refused: boolean): void;
}

/** A running process. `deliver` runs an event as a turn of the process, or keeps it while the process is frozen. */
export interface Endpoint {
  readonly ip: string;
  readonly isAlive: boolean;
  readonly sockets: Set<Socket>;
  deliver(event: () => void): void;
  accept(socket: Socket, port: number): SocketHandler;
}

export interface Machine {
  readonly process: Endpoint | null;
  readonly isPowered: boolean;
}

const FIN = Symbol('fin');
const SYN_RETRY = 1000;
const RETRANSMIT = 200;

export class Socket {
  handler!: SocketHandler;
  peer: Socket | null = null;
  isClosed = false;
  #waiting: unknown[] = [];
  #arrives = 0;
  #stalledAt: number | null = null;

  constructor(
    private readonly network: Network,
    readonly owner: Endpoint,
    readonly peerIp: string,
  ) {
    owner.sockets.add(this);
  }

  send(what: unknown): void {
    if (!this.isClosed) this.#push(what);
  }

  /** Closes our end. The handler is not told. */
  close(): void {
    if (this.isClosed) return;
    this.abandon();
    this.#push(FIN);
  }

  /** Forgets the connection without telling the peer. */
  abandon(): void {
    this.isClosed = true;
    this.owner.sockets.delete(this);
  }

  reset(refused = false): void {
    this.owner.deliver(() => {
      if (this.isClosed) return;
      this.abandon();
      this.handler.closed(refused);
    });
  }

  #push(what: unknown): void {
    this.#waiting.push(what);
    this.flush();
  }

  flush(): void {
    const { network, peer } = this;
    if (peer === null) return;
    if (network.isCut(this.owner.ip, this.peerIp)) {
      this.#stalledAt ??= network.clock.now;
      network.stalled.add(this);
      return;
    }
    if (this.#stalledAt !== null && network.backsOff)
      this.#arrives = Math.max(this.#arrives, 2 * network.clock.now - this.#stalledAt);
    this.#stalledAt = null;
    for (const what of this.#waiting.splice(0)) {
      this.#arrives = Math.max(this.#arrives, network.clock.now + network.delay());
      network.clock.at(this.#arrives, () => this.#arrive(peer, what));
    }
  }

  #arrive(peer: Socket, what: unknown): void {
    const { network } = this;
    if (what === FIN) peer.reset();
    else if (!peer.isClosed) peer.owner.deliver(() => peer.isClosed || peer.handler.received(what));
    else if (network.machines.get(this.peerIp)?.isPowered && !network.isCut(this.peerIp, this.owner.ip))
      network.clock.at(Math.max(peer.#arrives, network.clock.now + network.delay()), () => this.reset());
  }
}

export class Network {
  readonly machines = new Map<string, Machine>();
  readonly stalled = new Set<Socket>();
  /** Addresses that get no new connections, as behind a firewall. They can still open their own. */
  readonly firewalled = new Set<string>();
  maxDelay = 2;
  /** The share of packets that have to be sent again. */
  loss = 0;
  /** After a cut, a connection's data wait as long again, as TCP's doubling timeout can make them. */
  backsOff = false;
  attempts = 0;
  readonly #cuts = new Set<string>();

  constructor(
    readonly clock: Clock,
    private readonly random: Random,
  ) {}

  delay(): number {
    let delay = this.random.between(0.1, this.maxDelay);
    for (let timeout = RETRANSMIT; this.#losesPacket(); timeout *= 2) delay += timeout;
    return delay;
  }

  /** In one direction. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`);
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.size > 0 && this.#cuts.has(`${from} ${to}`);
  }

  heal(): void {
    this.#cuts.clear();
    this.firewalled.clear();
    const stalled = [...this.stalled];
    this.stalled.clear();
    for (const socket of stalled) socket.flush();
  }

  /** The kernel accepts for a frozen process too. */
  attemptConnection(from: string, ip: string) {
    const attempt = { isAccepted: false, close: () => {} };
    this.attempts++;
    this.clock.after(this.delay() + this.delay(), () => {
      attempt.isAccepted =
        !this.#blocks(from, ip) && Boolean(this.machines.get(ip)?.process) && !this.#losesPacket();
    });
    return attempt;
  }

  #blocks(from: string, ip: string): boolean {
    return this.firewalled.has(ip) || this.isCut(from, ip) || this.isCut(ip, from);
  }

  #losesPacket(): boolean {
    return this.loss > 0 && this.random.chance(this.loss);
  }

  connect(from: Endpoint, ip: string, port: number, handler: SocketHandler): Socket {
    const socket = new Socket(this, from, ip);
    socket.handler = handler;
    const syn = () => {
      const machine = this.machines.get(ip);
      if (socket.isClosed) return;
      if (!machine?.isPowered || this.#blocks(from.ip, ip)) {
        this.clock.after(SYN_RETRY, syn);
        return;
      }
      const target = machine.process;
      if (target === null) {
        this.clock.after(this.delay(), () => socket.reset(true));
        return;
      }
      const accepted = new Socket(this, target, from.ip);
      accepted.peer = socket;
      target.deliver(() => {
        accepted.handler = target.accept(accepted, port);
      });
      this.clock.after(this.delay(), () => {
        socket.peer = accepted;
        from.deliver(() => socket.isClosed || socket.handler.connected?.());
        socket.flush();
      });
    };
    this.clock.after(this.delay(), syn);
    return socket;
  }
}
