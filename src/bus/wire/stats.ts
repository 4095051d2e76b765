import { MESSAGE_NAMES, MessageType } from './wire.js';

/** The bus's traffic counters, for CLUSTER INFO. The arrays are indexed by message type. */
export class BusStats {
  readonly sent: number[] = MESSAGE_NAMES.map(() => 0);
  readonly received: number[] = MESSAGE_NAMES.map(() => 0);
  bytesSent = 0;
  bytesReceived = 0;
  pubsubBytesSent = 0;
  pubsubBytesReceived = 0;
  moduleBytesSent = 0;
  moduleBytesReceived = 0;
  linksOverLimit = 0;
  linksAccepted = 0;
  linksConnected = 0;
  publishBytesDropped = 0;

  countSent(type: number, bytes: number, messages = 1): void {
    this.sent[type]! += messages;
    this.bytesSent += bytes;
    if (isPublish(type)) this.pubsubBytesSent += bytes;
    else if (type === MessageType.module) this.moduleBytesSent += bytes;
  }

  /** Ignores messages of unknown types. */
  countReceived(type: number, bytes: number): void {
    if (type >= MESSAGE_NAMES.length) return;
    this.received[type]!++;
    this.bytesReceived += bytes;
    if (isPublish(type)) this.pubsubBytesReceived += bytes;
    else if (type === MessageType.module) this.moduleBytesReceived += bytes;
  }

  /** CONFIG RESETSTAT */
  reset(): void {
    Object.assign(this, new BusStats());
  }
}

function isPublish(type: number): boolean {
  return type === MessageType.publish || type === MessageType.publishshard;
}
