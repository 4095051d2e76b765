/** Writes this node's state into the header of a message. */

import { writeHeader } from '../../bus/wire/codec.js';
import { Field, MessageFlag } from '../../bus/wire/wire.js';
import type { WordBuffer } from '../view/gossip-records.js';
import type { BusContext } from './context.js';
import type { Audience } from './slots/own-slots.js';

export class HeaderWriter {
  /** What the header of the last ping was made from, as values that compare by identity. */
  #basis: readonly unknown[] = [];

  constructor(private readonly context: BusContext) {}

  /** A replica sends its primary's slots and epoch. */
  write(target: Buffer, type: number, length: number, flags: number, audience: Audience): void {
    const { context } = this;
    const { myself, settings, slots } = context;
    const shown = context.myPrimary ?? myself;
    const offset = this.#offset;
    writeHeader(target, type, length, {
      currentEpoch: context.currentEpoch,
      configEpoch: shown.configEpoch,
      offset,
      sender: myself.id,
      slots:
        shown === myself ? { writeTo: (bytes, at) => slots.writeClaims(bytes, at, audience) } : shown.slots,
      replicaOf: myself.primary?.id ?? null,
      ip: settings.ip,
      port: settings.tls ? settings.tlsPort : settings.tcpPort,
      otherPort: settings.tls ? settings.tcpPort : settings.tlsPort,
      busPort: settings.busPort,
      flags: myself.flags & 0xffff,
      state: context.up ? 0 : 1,
      messageFlags:
        flags |
        (this.#isFromFile(offset) ? MessageFlag.offsetFromFile : 0) |
        (myself.wantsController ? MessageFlag.wantsController : 0) |
        (this.#stoppedForReplica ? MessageFlag.paused : 0) |
        (slots.withholdsFrom(audience) ? MessageFlag.withholds : 0),
    });
  }

  /** `target` still has the header of the last ping. Usually only the type, the length and the offset differ. */
  writePing(target: WordBuffer, type: number, length: number, audience: Audience): void {
    const { currentEpoch, manual, myPrimary, myself, settings, slots, table, up } = this.context;
    const shown = myPrimary ?? myself;
    const offset = this.#offset;
    const isPlain =
      !manual.pending && !slots.hasHandovers && table.unclaimed.count === 0 && !this.#isFromFile(offset);
    const last = this.#basis;
    const basis = [
      currentEpoch,
      up,
      settings,
      myself.id,
      myself.flags,
      myself.wantsController,
      myself.primary?.id,
      shown.configEpoch,
      shown.slots.cachedRanges(),
    ];
    if (isPlain && basis.every((value, i) => value === last[i])) {
      target.fields.setUint32(Field.length, length);
      target.fields.setUint16(Field.type, type);
      target.setNumber(Field.offset, offset);
      return;
    }
    // Always advertise extension support, even in a message without extensions.
    this.write(target.bytes, type, length, MessageFlag.extensions, audience);
    this.#basis = isPlain ? basis : [];
  }

  /**
   * Whether to report writes as paused for a manual failover. Not while slots are offered or granted: the promoted replica
   * would claim them too.
   */
  get #stoppedForReplica(): boolean {
    const { manual, myself, slots } = this.context;
    return manual.active && myself.isPrimary && !slots.hasHandovers;
  }

  /**
   * The offset to report. A recovering primary reports the higher offset of the replica that takes over, so
   * that the replica does not wait for more writes (recovery.ts).
   */
  get #offset(): number {
    const { recovering, manual, world } = this.context;
    const { replica } = manual;
    return recovering && replica !== null && this.context.hasNewerData(replica)
      ? replica.offset
      : world.offset();
  }

  #isFromFile(offset: number): boolean {
    const { loadedOffset, myself, world } = this.context;
    return offset > 0 && offset <= loadedOffset && myself.isReplica && world.dataAge() === Infinity;
  }
}
