/**
 * The password of the bus (docs/internals/group.md). The two ends of a link prove that they share a key, and then sign all
 * that they send. Messages are not encrypted; that takes `tls-cluster`.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';

const MAGIC = Buffer.from('KVpw');
const NONCE = 16;
const GREETING = MAGIC.length + NONCE;
const TAG = 16;
/** The most keys that a node can offer. */
export const MAX_KEYS = 255;
const LENGTH = 4;
const MAX_RECORD = 64 * 1024;

/** The key of a node without a password. It also opens links that have no handshake, such as Valkey's. */
export const NO_PASSWORD = 'nopass';

/** Cannot be computed from the hash that ACL LIST shows. As an HMAC's key, a long password would be replaced by that hash. */
export function keyOf(password: string): string {
  return createHmac('sha256', MAGIC).update(password, 'latin1').digest('hex');
}

export function sign(key: string | Buffer, ...parts: (string | Buffer)[]): Buffer {
  const hmac = createHmac('sha256', key);
  for (const part of parts) hmac.update(part);
  return hmac.digest().subarray(0, TAG);
}

export interface ChannelEnds {
  write(bytes: Buffer): void;
  /** Returns false to stop. */
  deliver(bytes: Buffer): boolean;
  established(): void;
}

type Stage = 'greeting' | 'proof' | 'signed' | 'plain';

/** One link. It copies the bytes that it keeps. The end that connects proves first, so that a stranger who connects learns nothing. */
export class PasswordChannel {
  /** The key that both ends have; null until the link is established. */
  key: string | null = null;
  #stage: Stage = 'greeting';
  readonly #nonce = randomBytes(NONCE);
  /** Both nonces, that of the connecting end first. */
  #nonces = Buffer.alloc(0);
  #session: Buffer = Buffer.alloc(0);
  #input: Buffer = Buffer.alloc(0);
  #unsent: Buffer[] = [];
  #sent = 0;
  #received = 0;

  constructor(
    private readonly isInbound: boolean,
    /** In order of preference. */
    readonly keys: readonly string[],
    private readonly ends: ChannelEnds,
  ) {
    if (!isInbound) ends.write(Buffer.concat([MAGIC, this.#nonce]));
  }

  get isEstablished(): boolean {
    return this.key !== null;
  }

  /** The bytes that wait for the end of the handshake, or for the rest of a record. */
  get buffered(): number {
    return this.#unsent.reduce((sum, bytes) => sum + bytes.length, this.#input.length);
  }

  send(bytes: Buffer): void {
    if (!this.isEstablished) this.#unsent.push(Buffer.from(bytes));
    else if (this.#stage === 'plain') this.ends.write(bytes);
    else
      for (let at = 0; at < bytes.length; at += MAX_RECORD)
        this.#sendRecord(bytes.subarray(at, at + MAX_RECORD));
  }

  /** Returns false if the far end has no password of ours, or a record was altered. The link must then be closed. */
  receive(chunk: Buffer): boolean {
    this.#input = this.#input.length === 0 ? chunk : Buffer.concat([this.#input, chunk]);
    for (;;) {
      const used = this.#input.length === 0 ? 0 : this.#step(this.#input);
      if (used === null) return false;
      if (used === 0) break;
      this.#input = this.#input.subarray(used);
    }
    if (this.#input.length > 0 && this.#input.buffer === chunk.buffer) this.#input = Buffer.from(this.#input);
    return true;
  }

  /** Returns the number of bytes used, or null to refuse. */
  #step(input: Buffer): number | null {
    switch (this.#stage) {
      case 'greeting':
        return this.#readGreeting(input);
      case 'proof':
        return this.#readProofs(input);
      case 'signed':
        return this.#readRecord(input);
      case 'plain':
        return this.ends.deliver(input) ? input.length : 0;
    }
  }

  #readGreeting(input: Buffer): number | null {
    if (input.length < MAGIC.length) return 0;
    if (!input.subarray(0, MAGIC.length).equals(MAGIC)) {
      if (!this.isInbound || !this.keys.includes(NO_PASSWORD)) return null;
      this.#establish('plain', NO_PASSWORD);
      return this.#step(input);
    }
    if (input.length < GREETING) return 0;
    const theirs = input.subarray(MAGIC.length, GREETING);
    this.#nonces = Buffer.concat(this.isInbound ? [theirs, this.#nonce] : [this.#nonce, theirs]);
    this.#stage = 'proof';
    if (this.isInbound) this.ends.write(Buffer.concat([MAGIC, this.#nonce]));
    else this.#sendProofs(this.keys.slice(0, MAX_KEYS));
    return GREETING;
  }

  #sendProofs(keys: readonly string[]): void {
    const proofs = keys.map((key) => sign(key, `proof ${this.isInbound}`, this.#nonces));
    this.ends.write(Buffer.concat([Buffer.of(proofs.length), ...proofs]));
  }

  #readProofs(input: Buffer): number | null {
    const count = input[0]!;
    const length = 1 + count * TAG;
    if (input.length < length) return 0;
    const proofs = Array.from({ length: count }, (_, i) => input.subarray(1 + i * TAG, 1 + (i + 1) * TAG));
    const key = this.keys.find((one) => {
      const expected = sign(one, `proof ${!this.isInbound}`, this.#nonces);
      return proofs.some((proof) => timingSafeEqual(proof, expected));
    });
    if (key === undefined) return null;
    if (this.isInbound) this.#sendProofs([key]);
    this.#session = sign(key, 'session', this.#nonces);
    this.#establish('signed', key);
    return length;
  }

  #establish(stage: Stage, key: string): void {
    this.#stage = stage;
    this.key = key;
    for (const bytes of this.#unsent.splice(0)) this.send(bytes);
    this.ends.established();
  }

  #sendRecord(payload: Buffer): void {
    const length = Buffer.allocUnsafe(LENGTH);
    length.writeUInt32BE(payload.length);
    this.ends.write(
      Buffer.concat([length, payload, sign(this.#session, `${this.isInbound} ${this.#sent++} `, payload)]),
    );
  }

  #readRecord(input: Buffer): number | null {
    if (input.length < LENGTH) return 0;
    const end = LENGTH + input.readUInt32BE(0);
    if (end > LENGTH + MAX_RECORD) return null;
    if (input.length < end + TAG) return 0;
    const payload = input.subarray(LENGTH, end);
    const expected = sign(this.#session, `${!this.isInbound} ${this.#received++} `, payload);
    if (!timingSafeEqual(expected, input.subarray(end, end + TAG))) return null;
    return this.ends.deliver(payload) ? end + TAG : 0;
  }
}
