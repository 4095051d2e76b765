/** A simulated node of a group: the real control plane, called as src/group/group.ts calls it. */

import { decodeSaved } from '../../../src/controller/file-format.js';
import { GroupPlane } from '../../../src/group/plane.js';
import type { GroupSettings, GroupWorld } from '../../../src/group/world.js';
import { controllerSettings } from '../../../src/node/settings.js';
import { SimServer } from './server.js';
import { planeHost, topologyWorld } from './worlds.js';

const nothing = () => {};

/** A group has no slots to migrate. */
const NO_MIGRATIONS = {
  isIdle: true,
  jobs: [],
  imports: () => [],
  isImporting: () => false,
  hasImportedKeys: false,
  ...Object.fromEntries(
    'tick promoted ownershipChanged topologySettled failoverRequested restored replaced adopt resynchronised'
      .split(' ')
      .map((name) => [name, nothing]),
  ),
};

function groupWorld(server: SimServer): GroupWorld {
  const { host, replication } = server;
  const { now, random, log, connect, send, close } = topologyWorld(server);
  const { data, file, attemptConnection } = planeHost(server);
  let cached: { from: unknown; group: unknown; settings: GroupSettings } | undefined;
  const saveIdentity = () => server.shard.saveConf();
  return {
    ...{ now, random, log, connect, send, close, data, file, attemptConnection },
    users: server.users,
    unixNow: () => 0,
    get settings() {
      if (cached?.from !== host.settings || cached.group !== host.group)
        cached = {
          from: host.settings,
          group: host.group,
          settings: { ...controllerSettings(host.settings), ...host.group! },
        };
      return cached.settings;
    },
    holdings: (withDigest) => ({
      hasData: server.lists.size > 0,
      position: null,
      includes: [],
      follows: replication.state.primary,
      isLinked: replication.state.phase === 'connected',
      isServing: false,
      isGivenUp: false,
      digest: withDigest ? JSON.stringify([...server.lists]) : '',
    }),
    joined: saveIdentity,
    left: saveIdentity,
  };
}

/** Gives a group's plane the members of ControlPlane that the simulator uses. */
function asControlPlane(plane: GroupPlane) {
  const { links } = plane;
  return {
    group: plane,
    get controller() {
      return plane.member;
    },
    get topology() {
      const { member, wakeIn } = plane;
      const store = member?.node.store;
      const primaryId = store?.myShard?.primary ?? plane.id;
      const primary = primaryId === plane.id ? null : store!.state.nodes.get(primaryId);
      return {
        view: { myself: { id: plane.id, primary: primary?.description ?? null } },
        isPrimary: Boolean(member?.leading),
        refusesSyncs: member?.refusesSyncs ?? true,
        primaryNode: member?.primaryNode ?? { id: '', confirmedByBus: false, isDetached: true },
        urgentIn: wakeIn,
      };
    },
    idleTicks: 0,
    tick: nothing,
    configured: nothing,
    settle: () => plane.settle(),
    loaded: plane.loaded.bind(plane),
    accepted: links.accepted.bind(links),
    linkUp: links.linkUp.bind(links),
    linkFailed: links.linkFailed.bind(links),
    linkDown: links.linkDown.bind(links),
    received: links.received.bind(links),
  };
}

export class GroupServer extends SimServer {
  get group(): GroupPlane {
    return this.plane.group;
  }

  protected override createPlane() {
    const { controller, nodesConf } = this.host.directory;
    const decoded = controller && decodeSaved(Buffer.concat(controller));
    const [node, cluster] = nodesConf?.split(' ') ?? [];
    const saved = decoded?.isDamaged === false ? decoded.saved : null;
    return asControlPlane(new GroupPlane(groupWorld(this), saved, node ? { node, cluster: cluster! } : null));
  }

  protected override get confText() {
    const store = this.group.member?.node.store;
    return store ? `${store.id} ${store.state.header.cluster} myself` : null;
  }

  protected override createMigrations() {
    return NO_MIGRATIONS;
  }

  override serves(): boolean {
    const { member, id } = this.group;
    return this.isLoaded && member?.primary?.id === id;
  }
}
