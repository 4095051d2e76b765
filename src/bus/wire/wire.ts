/**
 * The wire format of the cluster bus: constants, flags, names and field offsets, as in Valkey 9.1 (cluster_legacy.h).
 * All integers are big-endian.
 */

import { SLOTS } from '../../base/slots.js';

export const BITMAP_BYTES = SLOTS / 8;
export const ID_BYTES = 40;
/** The size of an IP field, which holds text followed by at least one NUL. */
export const IP_BYTES = 46;

export const FULL_HEADER = 2256;
export const LIGHT_HEADER = 16;
export const GOSSIP_ENTRY = 104;
/** The leading bytes of a message, which hold its signature, length and type. */
export const PREFIX = 14;
/** 'RCmb' */
export const SIGNATURE = 0x52436d62;
export const VERSION = 1;
/** A bit in the type field: the message has the light header. */
export const LIGHT = 0x8000;

export const MessageType = {
  ping: 0,
  pong: 1,
  meet: 2,
  fail: 3,
  publish: 4,
  authRequest: 5,
  authAck: 6,
  update: 7,
  mfstart: 8,
  module: 9,
  publishshard: 10,
} as const;

/** By type, as CLUSTER INFO and the log call them. */
export const MESSAGE_NAMES = [
  'ping',
  'pong',
  'meet',
  'fail',
  'publish',
  'auth-req',
  'auth-ack',
  'update',
  'mfstart',
  'module',
  'publishshard',
] as const;

export function messageName(type: number): string {
  return MESSAGE_NAMES[type] ?? 'unknown';
}

/** Offsets in the full header. */
export const Field = {
  length: 4,
  version: 8,
  port: 10,
  type: 12,
  count: 14,
  currentEpoch: 16,
  configEpoch: 24,
  offset: 32,
  sender: 40,
  slots: 80,
  replicaOf: 2128,
  ip: 2168,
  extensions: 2214,
  otherPort: 2246,
  busPort: 2248,
  flags: 2250,
  state: 2252,
  messageFlags: 2253,
} as const;

/** Offsets in a gossip entry. */
export const Gossip = {
  id: 0,
  pingSent: 40,
  pongReceived: 44,
  ip: 48,
  port: 94,
  busPort: 96,
  flags: 98,
  otherPort: 100,
} as const;

/** Node flags, used locally and on the wire. */
export const Flag = {
  primary: 1 << 0,
  replica: 1 << 1,
  /** We cannot reach it. */
  pfail: 1 << 2,
  /** A majority cannot reach it. */
  fail: 1 << 3,
  myself: 1 << 4,
  handshake: 1 << 5,
  noaddr: 1 << 6,
  /** We have to send it a MEET. */
  meet: 1 << 7,
  /** A primary that has had replicas, or has replaced a primary that had. Replicas may migrate to it. */
  migrateTo: 1 << 8,
  nofailover: 1 << 9,
  extensions: 1 << 10,
  lightPublish: 1 << 11,
  /** One bit for two features of Valkey 8.1: the light header for MODULE, and support for repeated MEETs. */
  lightModule: 1 << 12,
  multiMeet: 1 << 12,
  myPrimaryFail: 1 << 13,
} as const;

/** The three bytes of message flags, little-endian. Valkey uses the first and ignores the others. */
export const MessageFlag = {
  /** The primary has paused its writes for a manual failover. */
  paused: 1,
  /** Requests a vote even though the primary may be up. */
  forceAck: 2,
  extensions: 4,
  /** The sender is a replica that has not synchronized since its start, so its offset is that of a file. */
  offsetFromFile: 1 << 19,
  /** The sender has durable-replication on, and is ready to change to the controller. */
  wantsController: 1 << 20,
  /**
   * The sender may have slots that this message does not claim: they are offered, granted (handover.ts) or in
   * doubt (doubtful.ts).
   */
  withholds: 1 << 21,
} as const;

export const ExtensionType = {
  hostname: 0,
  nodename: 1,
  forgotten: 2,
  shardId: 3,
  clientIpv4: 4,
  clientIpv6: 5,
  clientPort: 6,
  clientTlsPort: 7,
  availabilityZone: 8,
  /** Since Valkey 9.2. Sent only when it is not 0. */
  replicaPriority: 9,
} as const;

/** Like isNodeId(), for bytes in a message. The caller checks the bounds. */
export function isNodeIdAt(bytes: Uint8Array, at: number): boolean {
  for (let i = at; i < at + ID_BYTES; i++) {
    const byte = bytes[i]!;
    if (!((byte >= 0x61 && byte <= 0x7a) || (byte >= 0x30 && byte <= 0x39))) return false;
  }
  return true;
}

/** Kvasir's own messages are MODULE messages, which Valkey ignores for a module that it has not loaded. "kvasir" in ASCII. */
export const KVASIR_MODULE = 0x6b7661736972n;
export const KvasirEvent = {
  /** The name of an aborted migration job, then the reason. */
  abort: 1,
  /** From a primary to its replica: a bitmap of the slots that it holds but does not claim. */
  withheld: 2,
  /** From a primary with outdated data to its replica, without payload: start a manual failover. */
  takeOver: 3,
  /** A message of the controller, and the first one on a link for published messages (controller/frames.ts). */
  controller: 8,
  publisher: 9,
  /** The change from gossip to the controller (mode-change.ts). */
  modeChange: 10,
  /** Between the peers of a group (src/group/standing.ts). */
  group: 11,
  /** Which keys of the bus are current (key-survey.ts). */
  keys: 12,
} as const;
