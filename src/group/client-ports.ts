/** The ports that a node of a group opens for clients, beside the server's own. */
import type { Description } from '../controller/metadata/state.js';
import { PrimaryPort } from './primary-port.js';
import { SentinelPort, type SentinelPortDependencies } from './sentinel-port.js';

export class ClientPorts {
  readonly #relays: PrimaryPort[] = [];
  #sentinel: SentinelPort | null = null;

  constructor(private readonly deps: SentinelPortDependencies) {}

  /** @throws ServerError */
  async listen(): Promise<void> {
    const { deps } = this;
    const { config } = deps;
    for (const name of ['failover-port', 'failover-tls-port'] as const) {
      if (config.int(name) === 0) continue;
      const port = new PrimaryPort(deps, name !== 'failover-port');
      this.#relays.push(port);
      // Only to fail the start if the port is taken.
      await port.listen(config.int(name));
      port.setSuspended(true);
    }
    if (config.int('failover-sentinel-port') === 0) return;
    const isProtected = () => deps.isProtected() && config.str('failover-sentinel-password') === '';
    this.#sentinel = new SentinelPort({ ...deps, isProtected });
    await this.#sentinel.listen(config.int('failover-sentinel-port'));
  }

  /** A node that may not relay refuses connections, so that clients try another. */
  leadTo(primary: Description | undefined, mayRelay: boolean): void {
    for (const port of this.#relays) {
      port.setSuspended(!mayRelay);
      port.leadTo(
        mayRelay && primary?.ip
          ? { host: primary.ip, port: port.isTls ? primary.tlsPort : primary.tcpPort }
          : null,
      );
    }
  }

  publish(channel: string, message: string): void {
    this.#sentinel?.publish(channel, message);
  }

  rebind(): void {
    for (const port of [...this.#relays, this.#sentinel]) port?.rebind();
  }

  close(): void {
    for (const port of [...this.#relays, this.#sentinel]) port?.close();
  }
}
