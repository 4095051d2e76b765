/**
 * A network between cluster nodes that can be partitioned. Nodes reach each other through relays, and a relay identifies the
 * sending node by its source address (`bind-source-addr`).
 *
 * A cut connection stays open but carries nothing, like a pulled cable: neither data nor a close passes until it is healed. A
 * connection can also be held when a given word appears on it, to pause a protocol at that step.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

export interface Hold {
  /** Node names. Applies to a connection that `from` opened to `to`. */
  from: string;
  to: string;
  /** Which of the two nodes sends the word. */
  by: 'from' | 'to';
  word: string;
}

/** One direction of a connection. */
class Stream {
  readonly #waiting: Buffer[] = [];
  #ended = false;
  #held = false;
  /** The last bytes seen, which may be the start of the word that `Hold` waits for. */
  #last = '';

  constructor(
    private readonly network: Network,
    readonly from: string,
    readonly to: string,
    private readonly by: 'from' | 'to',
    private readonly source: Socket,
    private readonly sink: Socket,
  ) {
    source.on('data', (chunk: Buffer) => this.#take(chunk));
    sink.on('drain', () => source.resume());
    source.on('error', () => {});
    source.on('close', () => {
      this.#ended = true;
      this.flush();
    });
  }

  get #closed(): boolean {
    return this.#held || this.network.isCut(this.from, this.to);
  }

  #take(chunk: Buffer): void {
    const { word } = this.network.holdOf(this.from, this.to, this.by) ?? {};
    if (word === undefined || this.#held) {
      this.#pass(chunk);
      return;
    }
    const seen = this.#last + chunk.toString('latin1');
    const at = seen.indexOf(word);
    if (at < 0) {
      this.#last = seen.slice(-(word.length - 1));
      this.#pass(chunk);
      return;
    }
    // If the start of the word has already been forwarded, holding the rest is enough.
    const before = Math.max(0, at - this.#last.length);
    this.#last = '';
    if (before > 0) this.#pass(chunk.subarray(0, before));
    this.#held = true;
    this.#pass(chunk.subarray(before));
    this.network.reached();
  }

  #pass(chunk: Buffer): void {
    if (this.#closed || this.#waiting.length > 0) this.#waiting.push(chunk);
    else if (!this.sink.write(chunk)) this.source.pause();
  }

  release(): void {
    this.#held = false;
    this.flush();
  }

  /** Forwards the buffered data, unless the stream is still cut or held. */
  flush(): void {
    if (this.#closed) return;
    for (const chunk of this.#waiting.splice(0)) this.sink.write(chunk);
    if (this.#ended) this.sink.end();
  }
}

export class Network {
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #streams = new Set<Stream>();
  readonly #names = new Map<string, string>();
  readonly #cuts = new Set<string>();
  #hold: Hold | null = null;
  #reached = false;

  /** Registers a node's source address. */
  name(address: string, node: string): void {
    this.#names.set(address, node);
  }

  /** Opens a relay to a node's port. @returns the port of the relay */
  async relay(to: string, port: number): Promise<number> {
    const server = createServer((socket) => this.#accept(socket, to, port));
    this.#servers.push(server);
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    return (server.address() as AddressInfo).port;
  }

  #accept(socket: Socket, to: string, port: number): void {
    const from = this.#names.get(socket.remoteAddress ?? '') ?? '';
    const upstream = connect({ port, host: '127.0.0.1' });
    const streams = [
      new Stream(this, from, to, 'from', socket, upstream),
      new Stream(this, from, to, 'to', upstream, socket),
    ];
    for (const one of [socket, upstream]) {
      one.setNoDelay(true);
      this.#sockets.add(one);
      one.on('close', () => this.#sockets.delete(one));
    }
    for (const stream of streams) this.#streams.add(stream);
    const forget = () => {
      if (socket.destroyed && upstream.destroyed) for (const stream of streams) this.#streams.delete(stream);
    };
    socket.on('close', forget);
    upstream.on('close', forget);
  }

  // ------------------------------------------------------------------ holding

  /** Holds a connection when the given word appears on it. There is at most one hold at a time. */
  hold(hold: Hold): void {
    this.#hold = hold;
    this.#reached = false;
  }

  holdOf(from: string, to: string, by: 'from' | 'to'): Hold | null {
    const hold = this.#reached ? null : this.#hold;
    return hold !== null && hold.from === from && hold.to === to && hold.by === by ? hold : null;
  }

  reached(): void {
    this.#reached = true;
  }

  get holding(): boolean {
    return this.#reached;
  }

  release(): void {
    this.#hold = null;
    this.#reached = false;
    for (const stream of this.#streams) stream.release();
  }

  // ------------------------------------------------------------------ cutting

  isCut(a: string, b: string): boolean {
    return this.#cuts.has(a) || this.#cuts.has(b) || this.#cuts.has([a, b].sort().join(' '));
  }

  /** Cuts the node off from all others. */
  isolate(node: string): void {
    this.#cuts.add(node);
  }

  cut(a: string, b: string): void {
    this.#cuts.add([a, b].sort().join(' '));
  }

  heal(): void {
    this.#cuts.clear();
    for (const stream of this.#streams) stream.flush();
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
