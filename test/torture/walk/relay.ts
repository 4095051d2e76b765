/** The network between a node and its replicas, which can stall, or end a connection at any byte. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export class Relay {
  readonly #server = createServer({ noDelay: true }, (replica) => this.#accept(replica));
  readonly #sockets = new Set<Socket>();
  #stalled = false;
  #cut: { bytesLeft: number; how: 'close' | 'reset' } | undefined;

  private constructor(private readonly targetPort: number) {}

  static async open(targetPort: number): Promise<Relay> {
    const relay = new Relay(targetPort);
    await once(relay.#server.listen(0, '127.0.0.1'), 'listening');
    return relay;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Ends the connection that carries the given byte towards a replica, counted from now. */
  cutAfter(bytes: number, how: 'close' | 'reset'): void {
    this.#cut = { bytesLeft: bytes, how };
  }

  stall(): void {
    this.#stalled = true;
    for (const socket of this.#sockets) socket.pause();
  }

  resume(): void {
    this.#stalled = false;
    for (const socket of this.#sockets) socket.resume();
  }

  heal(): void {
    this.#cut = undefined;
    this.resume();
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(replica: Socket): void {
    const primary = connect({ port: this.targetPort, host: '127.0.0.1', noDelay: true });
    replica.on('data', (chunk) => primary.write(chunk));
    primary.on('data', (chunk: Buffer) => {
      const cut = this.#cut;
      if (cut === undefined || cut.bytesLeft > chunk.length) {
        if (cut !== undefined) cut.bytesLeft -= chunk.length;
        replica.write(chunk);
        return;
      }
      this.#cut = undefined;
      if (cut.how === 'close') replica.end(chunk.subarray(0, cut.bytesLeft));
      else replica.resetAndDestroy();
      primary.destroy();
    });
    for (const [socket, peer] of [
      [primary, replica],
      [replica, primary],
    ] as const) {
      this.#sockets.add(socket);
      if (this.#stalled) socket.pause();
      socket.on('error', () => {});
      socket.on('close', () => {
        this.#sockets.delete(socket);
        peer.destroySoon();
      });
    }
  }
}
