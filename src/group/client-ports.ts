/** The ports that a node of a group opens for clients, beside the server's own, and where those and the ports of databases lead. */
import type { InfoField } from '../base/info-field.js';
import { isAnyWhole } from '../config/databases.js';
import { LostRelays } from '../node/lost-relays.js';
import {
  databasesWithPorts,
  NO_TARGETS,
  Routes,
  type RoutesDependencies,
  targetsOf,
} from '../node/routes.js';
import { FailoverPort } from './failover-port.js';
import type { Member } from './member.js';
import { SentinelPort, type SentinelPortDependencies } from './sentinel-port.js';

export class ClientPorts {
  readonly #failoverPorts: FailoverPort[] = [];
  #sentinel: SentinelPort | null = null;
  /** Null if this node has no port that leads to the primary. */
  readonly #routes: Routes | null;
  /** Null if no member relays. The others are taken to have a `failover-port` if this node has. */
  readonly #lostRelays: LostRelays | null;
  /** The ports that lead to the primary accept connections. */
  #isOpen = false;
  /** The server is about to stop. It takes no client that it would have to relay. */
  isStopping = false;

  constructor(private readonly deps: SentinelPortDependencies & RoutesDependencies) {
    const { config } = deps;
    const hasFailoverPort = config.int('failover-port') !== 0 || config.int('failover-tls-port') !== 0;
    this.#routes = hasFailoverPort || databasesWithPorts(config).size > 0 ? new Routes(deps) : null;
    this.#lostRelays = hasFailoverPort || isAnyWhole(config) ? new LostRelays(deps, !hasFailoverPort) : null;
  }

  /** @throws ServerError */
  async listen(): Promise<void> {
    const { deps } = this;
    const { config } = deps;
    for (const name of ['failover-port', 'failover-tls-port'] as const) {
      if (config.int(name) === 0) continue;
      const port = new FailoverPort(deps, name === 'failover-port' ? 'failover' : 'failover-tls');
      this.#failoverPorts.push(port);
      // Only to fail the start if the port is taken.
      await port.listen(config.int(name), 'failover');
      port.setSuspended(true);
    }
    if (config.int('failover-sentinel-port') === 0) return;
    const isProtected = () => deps.isProtected() && config.str('failover-sentinel-password') === '';
    this.#sentinel = new SentinelPort({ ...deps, isProtected });
    await this.#sentinel.listen(config.int('failover-sentinel-port'), 'failover');
  }

  /** A node that may not relay refuses the connections of `failover-port`, so that clients try another. */
  update(member: Member | null): void {
    if (member !== null) this.#lostRelays?.update(member.node);
    if (this.#routes === null) return;
    // Without its start entry, this process may run on a copy of a member's directory.
    const store = member?.node.store.isRegistered ? member.node.store : null;
    const primaryId = member?.announcedPrimary?.id ?? '';
    const isOpen = store !== null && (primaryId === store.id || !this.isStopping);
    if (this.#isOpen && !isOpen) this.#drain();
    this.#isOpen = isOpen;
    for (const port of this.#failoverPorts) port.setSuspended(!isOpen);
    const targets = targetsOf(store?.state.nodes.values() ?? [], store?.id ?? '');
    this.#routes.leadTo({ nodes: [...targets.values()], primary: targets.get(primaryId) });
  }

  /** The primary goes on serving, and may have taken a job for a relayed client. So the relays pass on its last replies. */
  #drain(): void {
    this.deps.native.reactor.drainRoutedClients();
  }

  /** Closes the relayed clients now, and refuses new ones until the next update(). */
  stopRelaying(): void {
    this.#isOpen = false;
    for (const port of this.#failoverPorts) port.setSuspended(true);
    this.deps.native.reactor.dropRoutedClients();
  }

  infoFields(): InfoField[] {
    if (this.#routes === null) return [];
    const { relayed, waiting } = this.deps.native.reactor.routedClients();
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

  /** For a witness that leaves its group. Its empty databases would take the applications' writes. */
  removeDatabasePorts(): void {
    const { config, native } = this.deps;
    for (const kind of ['database', 'database-tls'] as const) {
      config.assign(`${kind}-ports`, '');
      native.reactor.closeListeners(kind);
    }
  }

  rebind(): void {
    for (const port of [...this.#failoverPorts, this.#sentinel]) port?.rebind();
  }

  close(): void {
    for (const port of [...this.#failoverPorts, this.#sentinel]) port?.close();
    this.#routes?.leadTo(NO_TARGETS);
    this.#lostRelays?.close();
  }
}
