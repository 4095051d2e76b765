/** Lets a command wait until replicas have acknowledged it, before it takes effect here. */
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
   * Called from the handler of a replicated command. Resolves to true when `replicas` have acknowledged it, or to
   * false after `timeout` ms (0: no limit) or a demotion.
   */
  async waitFor(replicas: number, timeout: number): Promise<boolean> {
    const native = this.#native;
    // The command enters the replication log after its handler has returned.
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

  /**
   * Fails all waits when this primary is demoted. Otherwise a later replication history could reach the
   * awaited offsets without containing these commands.
   */
  failAll(): void {
    for (const { done } of this.#waits) done(false);
  }

  /** Handles the event `replica-ack`. */
  onAck(): void {
    if (this.#waits.size === 0) return;
    const acked = this.#native.replication
      .replicas()
      .filter(({ observer }) => !observer)
      // A replica that lacks an earlier write, such as a JSON document, has still applied the command.
      .map(({ receivedOffset }) => receivedOffset);
    for (const { offset, replicas, done } of this.#waits) {
      if (acked.filter((at) => at >= offset).length >= replicas) done(true);
    }
  }
}
