/** Leads the ports of whole databases to the primaries that own their slots. */

import { slotOfWholeDatabase } from '../base/whole-databases.js';
import type { ControllerNode } from '../controller/node/controller-node.js';
import { LostRelays } from '../node/lost-relays.js';
import {
  databasesWithPorts,
  NO_TARGETS,
  Routes,
  type RoutesDependencies,
  type Target,
  targetsOf,
} from '../node/routes.js';
import type { ClusterView } from './view/cluster-view.js';

export class DatabaseRoutes {
  readonly #databases: ReadonlySet<number>;
  readonly #routes: Routes;
  readonly #lostRelays: LostRelays;

  constructor(deps: RoutesDependencies) {
    this.#databases = databasesWithPorts(deps.config);
    this.#routes = new Routes(deps);
    this.#lostRelays = new LostRelays(deps, true);
  }

  /** Call when the slot map has been written. Without a controller, clients wait. */
  mapChanged({ table }: ClusterView, node: ControllerNode | undefined): void {
    if (this.#databases.size === 0) return;
    const targets = targetsOf(node?.store.state.nodes.values() ?? [], node?.store.id ?? '');
    const owners = new Map<number, Target>();
    for (const db of this.#databases) {
      const owner = targets.get(table.owner(slotOfWholeDatabase(db))?.id ?? '');
      if (owner !== undefined) owners.set(db, owner);
    }
    this.#routes.leadTo({ nodes: [...targets.values()], owners });
  }

  /** Any node may relay to this one, whatever ports this one has. */
  watchRelays(node: ControllerNode | undefined): void {
    if (node !== undefined) this.#lostRelays.update(node);
  }

  close(): void {
    this.#routes.leadTo(NO_TARGETS);
    this.#lostRelays.close();
  }
}
