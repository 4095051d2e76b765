/** The ports that a node of a group opens for clients, beside the server's own. */
import type { InfoField } from '../base/info-field.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import { LostRelays } from './lost-relays.js';
import type { Member } from './member.js';
import { PrimaryPort, type PrimaryPortDependencies } from './primary-port.js';
import { SentinelPort, type SentinelPortDependencies } from './sentinel-port.js';

export class ClientPorts {
  readonly #primaryPorts: PrimaryPort[] = [];
  #sentinel: SentinelPort | null = null;
  readonly #lostRelays: LostRelays;
  /** The ports that lead to the primary accept connections. */
  #isOpen = false;
  /** The server is about to stop. It takes no client that it would have to relay. */
  isStopping = false;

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
    const isSelf = primary?.id === myId;
    const isOpen = mayRelay && (isSelf || !this.isStopping);
    if (this.#isOpen && !isOpen) this.#drain();
    this.#isOpen = isOpen;
    for (const port of this.#primaryPorts) {
      port.setSuspended(!isOpen);
      port.leadTo(mayRelay && ip !== '' ? { host: ip, port: port.isTls ? tlsPort : tcpPort, isSelf } : null);
    }
  }

  /** The other members are taken to relay if this node does. */
  watchRelays(member: Member): void {
    if (this.#primaryPorts.length > 0) this.#lostRelays.update(member);
  }

  /** A client may still get a reply through this node. */
  get hasRelays(): boolean {
    return this.#primaryPorts.length > 0 && this.deps.native.reactor.primaryPortClients().relayed > 0;
  }

  /** The primary goes on serving, and may have taken a job for a relayed client. So the relays pass on its last replies. */
  #drain(): void {
    if (this.#primaryPorts.length > 0) this.deps.native.reactor.drainPrimaryPortClients();
  }

  /** Closes the relayed clients now, and refuses new ones until the next leadTo(). */
  stopRelaying(): void {
    this.#isOpen = false;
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

  /** For a node that leaves its group, and goes on running. */
  release(): void {
    this.#drain();
    this.close();
  }

  rebind(): void {
    for (const port of [...this.#primaryPorts, this.#sentinel]) port?.rebind();
  }

  close(): void {
    for (const port of [...this.#primaryPorts, this.#sentinel]) port?.close();
    this.#lostRelays.close();
  }
}
