/**
 * A host that vanishes closes none of the connections that its node has relayed. Their blocking pops would take elements that no
 * client gets, until TCP's keepalive ends them minutes later. So they are closed once that host accepts no
 * connection, or its node has failed. A node that was stopped has closed them itself, and the clients beside it may still run.
 */
import { HostNames } from '../bus/host-names.js';
import type { ControllerNode } from '../controller/node/controller-node.js';
import type { RoutesDependencies } from './routes.js';

export class LostRelays {
  readonly #names = new HostNames();
  /** The announced hosts that were lost at the last update. */
  #lost = new Set<string>();

  /** `onlyDatabasePorts`: no other client can have been relayed, because the nodes have no `failover-port`. */
  constructor(
    private readonly deps: RoutesDependencies,
    private readonly onlyDatabasePorts: boolean,
  ) {}

  update({ store, table }: ControllerNode): void {
    const [lost, running] = [new Set<string>(), new Set<string>()];
    for (const node of store.state.nodes.values()) {
      const { ip, leaving, failingDisk } = node.description;
      const wasStopped = leaving && !failingDisk;
      if (node.health === 'failed' || (!wasStopped && table.verdictOn(node) === 'lost')) lost.add(ip);
      else if (node.health === 'up') running.add(ip);
    }
    for (const host of running) lost.delete(host);
    for (const host of lost) if (host !== '' && !this.#lost.has(host)) this.#closeClientsOf(host);
    this.#lost = lost;
  }

  close(): void {
    this.#lost.clear();
  }

  #closeClientsOf(host: string): void {
    const { boundary, config, native } = this.deps;
    const found = (answer: string[] | string): void => {
      if (typeof answer === 'string' || !this.#lost.has(host)) return;
      const closed = answer.reduce(
        (sum, ip) => sum + native.reactor.closeBlockedClientsOf(ip, this.onlyDatabasePorts),
        0,
      );
      if (closed > 0)
        config.log('notice', `Closed ${closed} blocked clients from ${host}, whose node is lost.`);
    };
    this.#names.find(host, 0, boundary.wrap('the clients of a failed node', 'continue', found));
  }
}
