import { Field, FULL_HEADER, LIGHT, LIGHT_HEADER, MessageType, PREFIX, SIGNATURE } from './wire.js';

/** Large enough for the 65,535 gossip entries that a header can announce, and the extensions. */
export const MAX_CONTROL_MESSAGE = 16 * 2 ** 20;
/**
 * The size limit of messages that carry a client's data. It equals the default of client-query-buffer-limit.
 */
export const MAX_DATA_MESSAGE = 2 ** 30;
/** The estimated heap overhead of one Buffer, in bytes. */
const CHUNK_OVERHEAD = 512;
const DATA_TYPES: readonly number[] = [MessageType.publish, MessageType.publishshard, MessageType.module];

/**
 * Splits the bytes of one connection into messages. A message may be a view of the input chunk. No chunk is referred to
 * after push() has returned.
 */
export class Framer {
  #pending: Buffer[] = [];
  #held = 0;
  /** The length of the current message; 0 while its prefix is incomplete. */
  #length = 0;
  #broken = false;

  /** Only a known node may send more than MAX_CONTROL_MESSAGE. */
  constructor(private readonly isFromKnownNode: () => boolean = () => false) {}

  /** Bytes that wait for the rest of a message. */
  get held(): number {
    return this.#held;
  }

  /** An estimate of the memory that those bytes take. */
  get memory(): number {
    return this.#held + this.#pending.length * CHUNK_OVERHEAD;
  }

  /**
   * Calls `message` for each complete message; the callback returns false to stop. Returns false if a signature or length is
   * invalid, and the caller must then close the connection. `takeRun` may first handle whole light messages at the start of its
   * argument, and returns their total length.
   */
  push(chunk: Buffer, message: (bytes: Buffer) => boolean, takeRun?: (bytes: Buffer) => number): boolean {
    let rest = chunk;
    while (!this.#broken) {
      const isLight = rest.length >= PREFIX && rest[Field.type]! >= LIGHT >> 8;
      const taken = this.#held === 0 && isLight ? (takeRun?.(rest) ?? 0) : 0;
      if (taken === rest.length) return true;
      if (taken > 0) rest = rest.subarray(taken);
      if (this.#length === 0 && !this.#begin(rest)) break;
      if (this.#held + rest.length < this.#length) break;
      if (this.#held === 0 && rest.length === this.#length) {
        this.#length = 0;
        message(rest);
        return true;
      }
      const missing = this.#length - this.#held;
      const whole = this.#held === 0 ? rest.subarray(0, missing) : this.#join(rest.subarray(0, missing));
      rest = rest.subarray(missing);
      this.#pending = [];
      this.#held = 0;
      this.#length = 0;
      if (!message(whole) || rest.length === 0) return true;
    }
    if (this.#broken) return false;
    if (rest.length > 0) {
      this.#pending.push(Buffer.from(rest));
      this.#held += rest.length;
    }
    return true;
  }

  /** Reads the message length. Returns false if the prefix is incomplete or invalid. */
  #begin(rest: Buffer): boolean {
    if (this.#held + rest.length < PREFIX) return false;
    const prefix = this.#held === 0 ? rest : this.#join(rest.subarray(0, PREFIX));
    const length = prefix.readUInt32BE(Field.length);
    const type = prefix.readUInt16BE(Field.type);
    const maxLength =
      length > MAX_CONTROL_MESSAGE && DATA_TYPES.includes(type & ~LIGHT) && this.isFromKnownNode()
        ? MAX_DATA_MESSAGE
        : MAX_CONTROL_MESSAGE;
    const minLength = (type & LIGHT) !== 0 ? LIGHT_HEADER : FULL_HEADER;
    if (prefix.readUInt32BE(0) !== SIGNATURE || length < minLength || length > maxLength) {
      this.#broken = true;
      return false;
    }
    this.#length = length;
    return true;
  }

  #join(more: Buffer): Buffer {
    return Buffer.concat([...this.#pending, more]);
  }
}
