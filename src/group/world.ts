/** What a node of a group needs from its host: a server (group.ts), or the simulator. */

import type { BusLink } from '../bus/link.js';
import type { Peer } from '../config/peers.js';
import type { ControllerSettings, ControllerWorld } from '../controller/node/world.js';
import type { ReplicationPlane } from '../shard/core.js';
import type { Holdings } from './standing.js';

export interface GroupSettings
  extends Omit<ControllerSettings, 'allowReplicaMigration' | 'migrationBarrier'> {
  readonly name: string;
  readonly peers: readonly Peer[];
  readonly isWitness: boolean;
}

export interface GroupWorld
  extends Pick<ControllerWorld, 'now' | 'random' | 'log' | 'file' | 'users' | 'attemptConnection'> {
  /** Unix time in ms. */
  unixNow(): number;
  readonly settings: GroupSettings;
  readonly data: ReplicationPlane;
  /** `withDigest`: histories do not show whose data to keep. Null during a FAILOVER between newcomers. */
  holdings(withDigest: boolean): Holdings | null;

  /** As in BusWorld. */
  connect(link: BusLink, host: string, port: number): void;
  send(link: BusLink, bytes: Buffer): void;
  close(link: BusLink): void;

  /** The node has become a member, and has saved the controller's file. Its role follows. */
  joined(): void;
  /** The node is a newcomer again. */
  left(): void;
}

/** What a node keeps if the controller's file is lost. */
export interface Identity {
  readonly node: string;
  readonly cluster: string;
}
