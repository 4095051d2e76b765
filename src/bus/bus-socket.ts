/** One connection of the bus. The core has its socket (src/native/bus.ts), and this class the output that is unsent. */
import { EventEmitter } from 'node:events';
import { getSystemErrorName } from 'node:util';
import type { BusBinding } from '../native/bus.js';
import type { MessageArena } from './message-arena.js';
import type { UnsentMemory } from './unsent-memory.js';

/** BusEvent in native/core/net/bus/bus_network.h. */
export const SocketEvent = { data: 0, writable: 1, accepted: 2, connected: 3, secured: 4, ended: 5 } as const;

/** The time that an address gets if the host has another one. */
const ATTEMPT_MS = 250;
const HANDSHAKE_MS = 120_000;

/** What the sockets of one server share. */
export interface SocketHost {
  readonly native: BusBinding;
  readonly arena: MessageArena;
  readonly memory: UnsentMemory;
  /** The sockets that are open in the core, by their ID. */
  readonly open: Map<number, BusSocket>;
}

export interface Route {
  /** Numeric, in the order in which to try them. */
  readonly addresses: readonly string[];
  readonly port: number;
  /** The local address, or ''. */
  readonly source: string;
}

/** Emits `connect`, with TLS then `secureConnect`, and `close`. The last never comes during a call of a method. */
export class BusSocket extends EventEmitter {
  /** The bytes are valid only during the call. */
  onData: (bytes: Buffer) => void = ignore;
  /** The socket was full, and has taken some of the unsent output. */
  onDrain: () => void = ignore;
  remoteAddress = '';
  localAddress = '';
  bytesRead = 0;
  unsentBytes = 0;
  /** The peer has closed or reset the connection. */
  hasEnded = false;
  /** Why no TCP connection was made. It names ECONNREFUSED only if every address has refused. */
  connectError: string | null = null;
  #phase: 'connecting' | 'handshaking' | 'open' | 'closed' = 'connecting';
  /** 0: the core has no socket. */
  #id = 0;
  /** While connecting. Its first address is being tried. */
  #route: Route | null = null;
  #timer: NodeJS.Timeout | undefined;
  /** Those before #next have been sent. */
  #backlog: Buffer[] = [];
  #next = 0;
  #isUnsentLimited = false;

  constructor(
    private readonly host: SocketHost,
    readonly usesTls: boolean,
  ) {
    super();
  }

  get destroyed(): boolean {
    return this.#phase === 'closed';
  }

  get isPathBroken(): boolean {
    return this.#phase === 'open' && this.host.native.isPathBroken(this.#id);
  }

  accept(id: number): void {
    this.#attach(id);
    this.#connected(true);
  }

  connect(route: Route): void {
    const { addresses, port, source } = route;
    this.#route = route;
    const id = this.host.native.connect(addresses[0]!, port, source);
    if (id < 0) {
      this.#tryNextAddress(getSystemErrorName(id));
      return;
    }
    this.#attach(id);
    if (addresses.length > 1)
      this.#timer = setTimeout(() => this.#tryNextAddress('ETIMEDOUT'), ATTEMPT_MS).unref();
  }

  write(bytes: Buffer): void {
    if (this.#phase === 'closed') return;
    const { native, arena, memory } = this.host;
    const taken = this.#phase === 'open' && this.unsentBytes === 0 ? native.write(this.#id, bytes) : 0;
    if (taken === bytes.length) return;
    const kept = arena.keep(bytes);
    memory.hold(kept);
    this.#backlog.push(taken === 0 ? kept : kept.subarray(taken));
    this.unsentBytes += bytes.length - taken;
  }

  /** Limits the output that the kernel takes without sending it. Only the first call counts. */
  limitUnsent(bytes: number): void {
    if (!this.#isUnsentLimited) this.host.native.limitUnsent(this.#id, bytes);
    this.#isUnsentLimited = true;
  }

  /** Ends that limit for good, and gives the kernel as much of the unsent output as it takes. */
  liftUnsentLimit(): void {
    if (this.#phase !== 'open') return;
    this.#isUnsentLimited = true;
    this.host.native.limitUnsent(this.#id, 0);
    this.#sendBacklog();
  }

  destroy(): void {
    if (this.#phase === 'closed') return;
    // An address that is still being tried has not failed.
    if (this.#id !== 0) this.connectError = null;
    this.#phase = 'closed';
    this.#detach();
    for (const bytes of this.#backlog.slice(this.#next)) this.host.memory.release(bytes);
    this.#backlog = [];
    this.unsentBytes = this.#next = 0;
    setImmediate(() => this.emit('close'));
  }

  /** Handles an event of the core. */
  handle(event: number, value: number, input: Buffer): void {
    if (event === SocketEvent.data) {
      this.bytesRead += value;
      this.onData(input.subarray(0, value));
    } else if (event === SocketEvent.writable) {
      const before = this.unsentBytes;
      this.#sendBacklog();
      if (this.unsentBytes < before) this.onDrain();
    } else if (event === SocketEvent.connected) {
      this.#connected(false);
    } else if (event === SocketEvent.secured) {
      this.#opened('secureConnect');
    } else if (this.#phase === 'connecting') {
      this.#tryNextAddress(getSystemErrorName(value));
    } else {
      this.hasEnded = value === 0 || getSystemErrorName(value) === 'ECONNRESET';
      this.destroy();
    }
  }

  #attach(id: number): void {
    this.#id = id;
    this.host.open.set(id, this);
  }

  #detach(): void {
    clearTimeout(this.#timer);
    if (this.host.open.delete(this.#id)) this.host.native.close(this.#id);
    this.#id = 0;
  }

  #tryNextAddress(code: string): void {
    const route = this.#route!;
    const [failed, ...addresses] = route.addresses;
    if (this.connectError === null || code !== 'ECONNREFUSED')
      this.connectError = `connect ${code} ${failed}:${route.port}`;
    this.#detach();
    if (addresses.length === 0) this.destroy();
    else this.connect({ ...route, addresses });
  }

  #connected(inbound: boolean): void {
    const { native } = this.host;
    this.#route = this.connectError = null;
    [this.remoteAddress, this.localAddress] = native.prepare(this.#id) as [string, string];
    if (!this.usesTls) {
      this.#opened('connect');
    } else if (native.secure(this.#id, inbound)) {
      this.#phase = 'handshaking';
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.destroy(), HANDSHAKE_MS).unref();
      this.emit('connect');
    } else {
      this.destroy();
    }
  }

  #opened(event: 'connect' | 'secureConnect'): void {
    clearTimeout(this.#timer);
    this.#phase = 'open';
    this.#sendBacklog();
    this.emit(event);
  }

  #sendBacklog(): void {
    const backlog = this.#backlog;
    for (; this.#next < backlog.length; this.#next++) {
      const bytes = backlog[this.#next]!;
      const taken = this.host.native.write(this.#id, bytes);
      this.unsentBytes -= taken;
      backlog[this.#next] = taken < bytes.length ? bytes.subarray(taken) : SENT;
      if (taken < bytes.length) break;
      this.host.memory.release(bytes);
    }
    if (2 * this.#next <= backlog.length) return;
    this.#backlog = backlog.slice(this.#next);
    this.#next = 0;
  }
}

const SENT = Buffer.alloc(0);

function ignore(): void {}
