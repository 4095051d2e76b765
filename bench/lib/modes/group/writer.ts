/** A client in Sentinel mode without a library's back-off, so that the servers alone decide how long it cannot write. */
import { setTimeout as sleep } from 'node:timers/promises';
import { clientAddress, PORT } from '../../../../test/support/namespaces.js';
import { RespClient } from '../../servers/resp.js';
import type { Acknowledgement } from './outcome.js';

export const NAME = 'main';
export const POLL_MS = 10;

interface Address {
  readonly host: string;
  readonly port: number;
}

/** Sets one new key after another, a millisecond apart, on the server that a Sentinel has most recently begun to name. */
export class SentinelWriter {
  readonly acknowledged: Acknowledgement[] = [];
  #primary = '';
  #connection: Promise<RespClient> | null = null;
  /** Ends the wait for a reply from a former primary. */
  #abandon = (): void => {};
  #isRunning = true;

  /** The client shares the partitions of `home`. */
  constructor(
    private readonly home: number,
    sentinels: readonly Address[],
  ) {
    for (const sentinel of sentinels) void this.#watch(sentinel);
    void this.#write();
  }

  stop(): Acknowledgement[] {
    this.#isRunning = false;
    return [...this.acknowledged];
  }

  #open(address: Address): Promise<RespClient> {
    return RespClient.open({ ...address, localAddress: clientAddress(this.home) });
  }

  async #watch(sentinel: Address): Promise<void> {
    let client: RespClient | null = null;
    for (let named = ''; this.#isRunning; await sleep(POLL_MS)) {
      try {
        client ??= await this.#open(sentinel);
        const host = (await client.command('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME)).split('\n')[0]!;
        if (host === '' || host === named) continue;
        named = host;
        if (host !== this.#primary) this.#abandon();
        this.#primary = host;
      } catch {
        client?.close();
        client = null;
      }
    }
  }

  async #write(): Promise<void> {
    let server = '';
    for (let count = 0; this.#isRunning; await sleep(1)) {
      if (this.#primary === '') continue;
      if (server !== this.#primary) this.#disconnect();
      server = this.#primary;
      const key = `${this.home}-${count++}`;
      this.#connection ??= this.#open({ host: server, port: PORT });
      const written = this.#connection.then((client) => client.command('SET', key, 'x'));
      const isAcknowledged = await new Promise<boolean>((resolve) => {
        this.#abandon = () => resolve(false);
        written.then(
          () => resolve(true),
          () => resolve(false),
        );
      });
      if (isAcknowledged) this.acknowledged.push({ key, server, time: performance.now() });
      else this.#disconnect();
    }
  }

  #disconnect(): void {
    this.#connection?.then(
      (client) => client.close(),
      () => {},
    );
    this.#connection = null;
  }
}
