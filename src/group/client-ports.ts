/** The ports that a node of a group opens for clients, beside the server's own. */
import type { InfoField } from '../base/info-field.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import { LostRelays } from './lost-relays.js';
import { PrimaryPort, type PrimaryPortDependencies } from './primary-port.js';
import { SentinelPort, type SentinelPortDependencies } from './sentinel-port.js';

export class ClientPorts {
  readonly #primaryPorts: PrimaryPort[] = [];
  #sentinel: SentinelPort | null = null;
  readonly #lostRelays: LostRelays;

  constructor(private readonly deps: SentinelPortDependencies & PrimaryPortDependencies) {
    this.#lostRelays = new LostRelays(deps);
  }

  /** @throws ServerError */
  async listen(): Promise<void> {
    const { deps } = this;
    const { config } = deps;
    for (const name of ['failover-port', 'failover-tls-port'] as const) {
      if (config.int(name) === 0) continue;
      const port = new PrimaryPort(deps, name !== 'failover-port');
      this.#primaryPorts.push(port);
      // Only to fail the start if the port is taken.
      await port.listen(config.int(name), 'failover');
      port.setSuspended(true);
    }
    if (config.int('failover-sentinel-port') === 0) return;
    const isProtected = () => deps.isProtected() && config.str('failover-sentinel-password') === '';
    this.#sentinel = new SentinelPort({ ...deps, isProtected });
    await this.#sentinel.listen(config.int('failover-sentinel-port'), 'failover');
  }

  /** A node that may not relay refuses connections, so that clients try another. */
  leadTo(primary: NodeRecord | null, myId: string, mayRelay: boolean): void {
    const { ip = '', tcpPort = 0, tlsPort = 0 } = primary?.description ?? {};
    for (const port of this.#primaryPorts) {
      port.setSuspended(!mayRelay);
      port.leadTo(
        mayRelay && ip !== ''
          ? { host: ip, port: port.isTls ? tlsPort : tcpPort, isSelf: primary?.id === myId }
          : null,
      );
    }
  }

  /** `nodes` are the members of the group. They are taken to relay if this node does. */
  watchRelays(nodes: Iterable<NodeRecord>): void {
    if (this.#primaryPorts.length > 0) this.#lostRelays.update([...nodes]);
  }

  /** Sends the relayed clients to other nodes, and refuses new ones until the next leadTo(). */
  stopRelaying(): void {
    for (const port of this.#primaryPorts) port.setSuspended(true);
    this.deps.native.reactor.dropPrimaryPortClients();
  }

  infoFields(): InfoField[] {
    if (this.#primaryPorts.length === 0) return [];
    const { relayed, waiting } = this.deps.native.reactor.primaryPortClients();
    return [
      ['group_port_relayed_clients', relayed],
      ['group_port_waiting_clients', waiting],
    ];
  }

  publish(channel: string, message: string): void {
    this.#sentinel?.publish(channel, message);
  }

  rebind(): void {
    for (const port of [...this.#primaryPorts, this.#sentinel]) port?.rebind();
  }

  close(): void {
    for (const port of [...this.#primaryPorts, this.#sentinel]) port?.close();
    this.#lostRelays.close();
  }
}
