/** The listeners of the bus port, which the core serves. */
import { lookup } from 'node:dns';
import { getSystemErrorMap } from 'node:util';
import { withRealTicks } from '../base/real-ticks.js';
import type { Config } from '../config/config.js';
import type { BusBinding } from '../native/bus.js';
import { PortListeners } from './listen.js';
import { MAX_CONNECTIONS } from './unknown-peers.js';

export class BusListeners extends PortListeners {
  readonly #ids: number[] = [];

  constructor(
    config: Config,
    private readonly native: BusBinding,
  ) {
    super(config);
  }

  protected async open(host: string, port: number): Promise<NodeJS.ErrnoException | null> {
    const address = await new Promise<Error | string>((resolve) =>
      withRealTicks(() => lookup(host, (error, found) => resolve(error ?? found))),
    );
    if (typeof address !== 'string') return address;
    if (!this.isWanted) return null;
    const id = this.native.listen(address, port, Math.max(MAX_CONNECTIONS, this.config.int('tcp-backlog')));
    if (id > 0) {
      this.#ids.push(id);
      return null;
    }
    const [code, text] = getSystemErrorMap().get(id) ?? ['UNKNOWN', `error ${-id}`];
    return Object.assign(new Error(`listen ${code}: ${text} ${address}:${port}`), { code });
  }

  protected stop(): void {
    for (const id of this.#ids.splice(0)) this.native.close(id);
  }
}
