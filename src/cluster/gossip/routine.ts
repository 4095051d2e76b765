/**
 * Recognizes a routine ping: a PING or PONG whose header and extensions repeat what the node table has, apart from the
 * replication offset. Nearly all messages of a healthy cluster are such, and need no decoding.
 *
 * The bytes are compared with the table, not with an earlier message, so there is no cache to invalidate. Whatever
 * receiver.ts would act on must fail a comparison here.
 */
import { ExtensionCache } from '../../bus/wire/extensions.js';
import {
  Field,
  Flag,
  FULL_HEADER,
  GOSSIP_ENTRY,
  MessageFlag,
  MessageType,
  VERSION,
} from '../../bus/wire/wire.js';
import type { WordBuffer } from '../view/gossip-records.js';
import type { ClusterNode, Link } from '../view/node.js';
import type { BusContext } from './context.js';

/** The flags that are copied from each of a node's own messages. */
export const COPIED_FLAGS = Flag.lightPublish | Flag.lightModule | Flag.myPrimaryFail;
const UNSETTLED = Flag.myself | Flag.handshake | Flag.meet | Flag.pfail | Flag.fail | Flag.noaddr;

export class RoutinePings {
  readonly #extensions = new WeakMap<ClusterNode, ExtensionCache>();

  constructor(private readonly context: BusContext) {}

  /** Whether a message of this type on this link could be routine. */
  isPossible({ node, inbound, extensions, probe }: Link, type: number): boolean {
    const { context } = this;
    if (type !== MessageType.pong && (type !== MessageType.ping || !inbound)) return false;
    if (
      node === null ||
      probe ||
      !extensions ||
      (node.flags & (UNSETTLED | Flag.extensions)) !== Flag.extensions
    )
      return false;
    return context.debug.dropType === -1 && !context.manual.pending && !context.logs('debug');
  }

  /** `message` has `length` bytes, and at least a full header. */
  matches(link: Link, message: WordBuffer, length: number): boolean {
    const sender = link.node!;
    return (
      this.context.table.isAt(message, Field.sender, sender) &&
      this.#hasSameState(sender, message) &&
      this.#hasSameRole(sender, message) &&
      (!link.inbound || this.#hasSameAddress(link, message)) &&
      this.#hasSameExtensions(sender, message, length)
    );
  }

  #hasSameState(sender: ClusterNode, message: WordBuffer): boolean {
    const { fields } = message;
    const messageFlags = fields.getUint32(Field.state, true) >>> 8;
    return (
      fields.getUint16(Field.version) === VERSION &&
      message.numberAt(Field.currentEpoch) === sender.currentEpoch &&
      sender.currentEpoch <= this.context.currentEpoch &&
      message.numberAt(Field.configEpoch) === sender.epoch &&
      ((fields.getUint16(Field.flags) ^ sender.flags) & (COPIED_FLAGS | Flag.nofailover)) === 0 &&
      messageFlags ===
        (MessageFlag.extensions | (sender.wantsController ? MessageFlag.wantsController : 0)) &&
      sender.wantsController !== null &&
      !sender.withholds &&
      !sender.isOffsetFromFile
    );
  }

  #hasSameRole(sender: ClusterNode, message: WordBuffer): boolean {
    const { myself, table } = this.context;
    const { primary, shardId } = sender;
    if (sender === myself.primary && shardId !== myself.shardId) return false;
    const role = sender.flags & (Flag.primary | Flag.replica);
    if (primary !== null)
      return (
        role === Flag.replica && shardId === primary.shardId && table.isAt(message, Field.replicaOf, primary)
      );
    return (
      role === Flag.primary &&
      message.bytes[Field.replicaOf] === 0 &&
      !(myself.isPrimary && sender.configEpoch === myself.configEpoch) &&
      table.unclaimed.count === 0 &&
      sender.slots.equals(message.bytes, Field.slots)
    );
  }

  #hasSameAddress({ node, peerIp }: Link, { bytes, fields }: WordBuffer): boolean {
    const { ip, tcpPort, tlsPort, busPort } = node!;
    const { tls } = this.context.settings;
    if (fields.getUint16(tls ? Field.otherPort : Field.port) !== tcpPort) return false;
    if (fields.getUint16(tls ? Field.port : Field.otherPort) !== tlsPort) return false;
    if (fields.getUint16(Field.busPort) !== busPort) return false;
    if (bytes[Field.ip] === 0) return peerIp === ip;
    for (let i = 0; i < ip.length; i++) if (bytes[Field.ip + i] !== ip.charCodeAt(i)) return false;
    return bytes[Field.ip + ip.length] === 0;
  }

  #hasSameExtensions(sender: ClusterNode, { bytes, fields }: WordBuffer, length: number): boolean {
    let cache = this.#extensions.get(sender);
    if (cache === undefined) {
      cache = new ExtensionCache();
      this.#extensions.set(sender, cache);
    }
    const known = cache.encode(sender.announced, sender.shardId, sender.replicaPriority);
    const at = FULL_HEADER + fields.getUint16(Field.count) * GOSSIP_ENTRY;
    if (at + known.bytes.length !== length || fields.getUint16(Field.extensions) !== known.count)
      return false;
    for (let i = 0; i < known.bytes.length; i++) if (bytes[at + i] !== known.bytes[i]) return false;
    return true;
  }
}
