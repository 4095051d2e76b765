/** Waiting until replicas have what a command has added to the stream, before the command is carried out here. */
import type { NativeServer } from '../native/addon.js';

interface Wait {
  readonly offset: number;
  readonly replicas: number;
  readonly done: (reached: boolean) => void;
}

export class AckWaits {
  readonly #native: NativeServer;
  readonly #waits = new Set<Wait>();

  constructor(native: NativeServer) {
    this.#native = native;
  }

  /**
   * Called in a command that goes to replicas. Resolves to true when so many of them have acknowledged it, to false when
   * that took longer than timeout in ms (0: there is no limit).
   */
  async by(replicas: number, timeout: number): Promise<boolean> {
    const native = this.#native;
    // Only behind the handler is the command in the stream.
    await Promise.resolve();
    const { offset } = native.replication.state();
    native.replication.reportAcks(true);
    native.replication.requestAcks();
    let timer: NodeJS.Timeout | undefined;
    let wait: Wait | undefined;
    const reached = await new Promise<boolean>((done) => {
      wait = { offset, replicas, done };
      this.#waits.add(wait);
      if (timeout > 0) timer = setTimeout(done, timeout, false).unref();
    });
    clearTimeout(timer);
    this.#waits.delete(wait!);
    if (this.#waits.size === 0) native.replication.reportAcks(false);
    return reached;
  }

  /** A replica has said how far it is. */
  heard(): void {
    if (this.#waits.size === 0) return;
    const acked = this.#native.replication.replicas().map(({ ackOffset }) => ackOffset);
    for (const { offset, replicas, done } of this.#waits) {
      if (acked.filter((at) => at >= offset).length >= replicas) done(true);
    }
  }
}
