/** What the nodes in `failover-peers` tell each other, to form a group or to find it. A question and its answer have the same form. */
import { frameOf, payloadOf } from '../bus/frames.js';
import { KvasirEvent } from '../bus/wire/wire.js';
import {
  either,
  integer,
  isBoolean,
  list,
  nullable,
  oneOf,
  parseAs,
  record,
  text,
} from '../controller/guards.js';
import type { Founder } from '../controller/metadata/cluster-rules.js';
import type { Image } from '../controller/metadata/state.js';
import { image, isFounder, isId } from '../controller/shapes.js';
import type { Address, Position } from '../replication/replica-types.js';

/** A node's data. */
export interface Holdings {
  readonly hasData: boolean;
  /** The data are this replication history, up to this offset. Null if that is not known, as after loading an AOF. */
  readonly position: Position | null;
  /** The histories that the data include. */
  readonly includes: readonly Position[];
  /** The primary that the node replicates. */
  readonly follows: Address | null;
  readonly isLinked: boolean;
  /** A newcomer that an operator has made a primary. It accepts writes. */
  readonly isServing: boolean;
  /** An operator has sent REPLICAOF to replace these very data. */
  readonly isGivenUp: boolean;
  /** '' until it is needed to compare data sets. */
  readonly digest: string;
}

/** IDs are '' for none. */
export interface Standing {
  readonly group: string;
  readonly node: Founder;
  readonly isWitness: boolean;
  readonly holdings: Holdings;
  /** The log of which the node is a member. A node without one is a newcomer. */
  readonly cluster: string;
  /** The log that a newcomer wants to begin. */
  readonly claims: string;
  /** The claim that a newcomer supports. */
  readonly backs: string;
  /** The log to which a newcomer asks to be admitted. */
  readonly joins: string;
  /** In a member's answer to a newcomer. */
  readonly image: Image | null;
}

const idOrNone = either(isId, oneOf(''));
const position = record<Position>({ id: isId, offset: integer() });

const isStanding = record<Standing>({
  group: text(),
  node: isFounder,
  isWitness: isBoolean,
  holdings: record<Holdings>({
    hasData: isBoolean,
    position: nullable(position),
    includes: list(position),
    follows: nullable(record<Address>({ host: text(), port: integer() })),
    isLinked: isBoolean,
    isServing: isBoolean,
    isGivenUp: isBoolean,
    digest: text(),
  }),
  cluster: idOrNone,
  claims: idOrNone,
  backs: idOrNone,
  joins: idOrNone,
  image: nullable(image),
});

export function encodeStanding(standing: Standing): Buffer {
  return frameOf(KvasirEvent.group, standing);
}

/** Null for any other message. */
export function decodeStanding(bytes: Buffer): Standing | null {
  const json = payloadOf(bytes, KvasirEvent.group);
  return json === null ? null : parseAs(isStanding, json);
}
