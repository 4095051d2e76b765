import { inflateRawSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import {
  decode,
  decodeGossip,
  type Header,
  lightHeader,
  moduleBody,
  updateBody,
  writeCounts,
  writeHeader,
} from '../../../src/bus/wire/codec.js';
import { decodeExtensions, encodeExtensions } from '../../../src/bus/wire/extensions.js';
import { Framer } from '../../../src/bus/wire/framer.js';
import {
  Field,
  Flag,
  FULL_HEADER,
  GOSSIP_ENTRY,
  LIGHT,
  LIGHT_HEADER,
  MessageFlag,
  MessageType,
} from '../../../src/bus/wire/wire.js';
import { ranges, SlotSet, slotsOf } from '../../../src/cluster/view/slot-set.js';
import { Random } from '../../simulation/random.js';
import { publishBody } from '../../support/bus-messages.js';

const A = 'a'.repeat(40);
const B = 'b1'.repeat(20);

/**
 * A PONG of Valkey 9.1.2 with hostname, human nodename, client address and port, and availability zone, of a primary
 * with slots 0 to 2, 100 and 16383 and configEpoch 7 that knows two nodes; deflated.
 */
const PONG = inflateRawSync(
  Buffer.from(
    '7da9agJBEAfw/xHR2Gl3oOQNPO523Z29OuQFUtnOjrtccZcLKCJWgo+QFw6KCUeaVKmyv2I+YGbqeX3uPDBtkD1dkOHL5EeGqYmFY1Ra24qZSPtoiGti' +
      'JcaqGJWjmpz5XgAwQ5IkSZIk/8D5j+6Ofxt4+VjOs9GtzK+h6Xf7Ihy5e2/DfSS//jdtfwgtSxis5hgBVa2KslAFDd+XMbDYDPpH4NS/hVV160s8AMFW' +
      'a/GkrV57FnHWBBLrxJTs1DaSYWdFxH4C',
    'base64',
  ),
);

const HEADER = {
  currentEpoch: 2 ** 40 + 3,
  configEpoch: 7,
  offset: 2 ** 33 + 1,
  sender: A,
  replicaOf: B,
  ip: '192.0.2.1',
  port: 7000,
  otherPort: 7001,
  busPort: 17000,
  flags: Flag.replica | Flag.myself | Flag.myPrimaryFail,
  state: 1,
  messageFlags: MessageFlag.paused,
};

function slotSet(...slots: number[]): SlotSet {
  const set = new SlotSet();
  for (const slot of slots) set.add(slot);
  return set;
}

function full(type: number, body: Uint8Array = Buffer.alloc(0), header: Partial<Header> = {}): Buffer {
  const bytes = Buffer.alloc(FULL_HEADER + body.length);
  writeHeader(bytes, type, bytes.length, { ...HEADER, ...header, slots: slotSet(0, 9, 16383) });
  bytes.set(body, FULL_HEADER);
  return bytes;
}

function light(type: number, body: Uint8Array): Buffer {
  const bytes = Buffer.alloc(LIGHT_HEADER + body.length);
  lightHeader(bytes, type, bytes.length);
  bytes.set(body, LIGHT_HEADER);
  return bytes;
}

function decoded(bytes: Buffer) {
  const result = decode(bytes);
  if (!result.ok) throw new Error(result.reason);
  return result.message;
}

function refused(bytes: Buffer): string {
  const result = decode(bytes);
  if (result.ok) throw new Error('it is taken');
  return result.reason;
}

/** A ping with a gossip entry and extensions. */
function ping(extensions: Buffer, count: number, gossip = 1): Buffer {
  const body = Buffer.concat([Buffer.alloc(gossip * GOSSIP_ENTRY, 'a'), extensions]);
  const bytes = full(MessageType.ping, body, { messageFlags: MessageFlag.extensions });
  writeCounts(bytes, gossip, count);
  return bytes;
}

describe('messages', () => {
  test('a PONG from Valkey decodes, and encodes to the same bytes', () => {
    const message = decoded(PONG);
    const { header, body } = message;
    expect(header).toMatchObject({
      currentEpoch: 7,
      configEpoch: 7,
      offset: 0,
      sender: '597acaff23361aa773bf57a97a2c562ff2879785',
      replicaOf: null,
      ip: '',
      port: 7811,
      otherPort: 0,
      busPort: 17811,
      state: 1,
    });
    expect([...slotsOf(header!.slots)]).toEqual([0, 1, 2, 100, 16383]);
    const flags = Flag.primary | Flag.myself | Flag.extensions | Flag.lightPublish | Flag.lightModule;
    expect(header!.flags).toBe(flags);
    if (body.kind !== 'pong') throw new Error(body.kind);
    const { extensions } = decodeExtensions(PONG, body.extensions);
    expect(extensions).toEqual({
      announced: {
        hostname: 'host.example',
        nodename: 'lovelace',
        clientIpv4: '192.0.2.7',
        clientIpv6: '',
        clientPort: 7000,
        clientTlsPort: 0,
        availabilityZone: 'zone-1',
      },
      forgotten: [],
      shardId: 'e614cb73634bacc865e7c68c50a82df75a86ccc6',
    });

    const ours = Buffer.alloc(PONG.length);
    writeHeader(ours, MessageType.pong, PONG.length, {
      ...header!,
      slots: slotSet(...slotsOf(header!.slots)),
    });
    const encoded = encodeExtensions(extensions);
    writeCounts(ours, body.gossip.length / GOSSIP_ENTRY, encoded.count);
    ours.set(body.gossip, FULL_HEADER);
    ours.set(encoded.bytes, FULL_HEADER + body.gossip.length);
    expect(ours.equals(PONG)).toBe(true);
  });

  test('a header round-trips', () => {
    const { header } = decoded(full(MessageType.mfstart));
    const { slots, ...rest } = header!;
    expect(rest).toEqual(HEADER);
    expect([...slotsOf(slots)]).toEqual([0, 9, 16383]);
  });

  test('every message type round-trips', () => {
    const channel = Buffer.from('news');
    const text = Buffer.from('rain\0');
    for (const make of [full, light]) {
      for (const [type, kind] of [
        [MessageType.publish, 'publish'],
        [MessageType.publishshard, 'publishshard'],
      ] as const) {
        const message = decoded(make(type, publishBody(channel, text)));
        expect(message.header === null).toBe(make === light);
        expect(message.body).toEqual({ kind, channel, message: text });
      }
      const module = decoded(make(MessageType.module, moduleBody(0x0102030405060708n, 200, text)));
      expect(module.body).toEqual({ kind: 'module', module: 0x0102030405060708n, event: 200, payload: text });
    }
    expect(decoded(full(MessageType.fail, Buffer.from(B))).body).toEqual({ kind: 'fail', about: B });
    for (const [type, kind] of [
      [MessageType.authRequest, 'auth-req'],
      [MessageType.authAck, 'auth-ack'],
      [MessageType.mfstart, 'mfstart'],
    ] as const) {
      expect(decoded(full(type)).body).toEqual({ kind });
    }
    const bitmap = Buffer.alloc(2048);
    slotSet(5, 8000).writeTo(bitmap, 0);
    const update = decoded(full(MessageType.update, updateBody(2 ** 35, B, bitmap))).body;
    if (update.kind !== 'update') throw new Error(update.kind);
    expect(update).toMatchObject({ configEpoch: 2 ** 35, about: B });
    expect([...slotsOf(update.slots)]).toEqual([5, 8000]);
    // A message of an unknown type may have any length.
    expect(decoded(full(300, Buffer.alloc(5))).body).toEqual({ kind: 'unknown' });
  });

  test('all extensions round-trip', () => {
    const extensions = {
      announced: {
        hostname: 'h',
        nodename: '12345678',
        clientIpv4: '192.0.2.1',
        clientIpv6: '::1',
        clientPort: 1,
        clientTlsPort: 65535,
        availabilityZone: 'z'.repeat(300),
      },
      forgotten: [
        { id: A, ttl: 60 },
        { id: B, ttl: 2 ** 35 },
      ],
      shardId: B,
    };
    const { bytes, count } = encodeExtensions(extensions);
    expect(count).toBe(10);
    expect(bytes.length % 8).toBe(0);
    const { body } = decoded(ping(bytes, count));
    if (body.kind !== 'ping') throw new Error(body.kind);
    const message = ping(bytes, count);
    expect(decodeExtensions(message, body.extensions)).toEqual({ extensions, unknown: [] });
    expect(encodeExtensions({ announced: NOTHING_ANNOUNCED, forgotten: [], shardId: A }).bytes.length).toBe(
      48,
    );
  });

  test('an unknown extension type is reported', () => {
    const bytes = Buffer.from('0000001000630000aaaaaaaaaaaaaaaa', 'hex');
    const message = ping(bytes, 1);
    const { body } = decoded(message);
    if (body.kind !== 'ping') throw new Error(body.kind);
    expect(decodeExtensions(message, body.extensions).unknown).toEqual([0x63]);
  });

  test('extensions are read only if the flag is set', () => {
    const bytes = full(MessageType.ping, Buffer.alloc(0), { messageFlags: 0 });
    writeCounts(bytes, 0, 3);
    expect(decoded(bytes).body.kind).toBe('ping');
  });
});

describe('decoding rejects', () => {
  test('lengths that do not match the message', () => {
    const type = MessageType.authAck;
    expect(refused(full(type, Buffer.alloc(1)))).toBe(
      'Received invalid auth-ack packet of length 2257 but expected length 2256',
    );
    expect(refused(full(MessageType.fail, Buffer.alloc(39)))).toMatch(
      /of length 2295 but expected length 2296$/,
    );
    expect(refused(full(MessageType.update, Buffer.alloc(2095)))).toMatch(/but expected length 4352$/);
    const publish = full(MessageType.publish, publishBody(Buffer.from('a'), Buffer.from('b')));
    publish.writeUInt32BE(0xffffffff, FULL_HEADER);
    expect(refused(publish)).toMatch(/^Received invalid publish packet with channel length that exceeds/);
    publish.writeUInt32BE(1, FULL_HEADER);
    publish.writeUInt32BE(2, FULL_HEADER + 4);
    expect(refused(publish)).toMatch(/^Received invalid publish packet with message length that exceeds/);
    const module = light(MessageType.module, moduleBody(1n, 1, Buffer.from('b')));
    module.writeUInt32BE(9, LIGHT_HEADER + 8);
    expect(refused(module)).toMatch(
      /^Received invalid module packet with module payload length that exceeds/,
    );
    const gossip = ping(Buffer.alloc(0), 0, 2);
    gossip.writeUInt16BE(3, Field.count);
    expect(refused(gossip)).toMatch(/^Received invalid ping packet with gossip count 3 that exceeds/);
  });

  test('a light header on a type that has none, and an unknown version', () => {
    const bytes = light(MessageType.ping, Buffer.alloc(0));
    expect(refused(bytes)).toBe(
      "Packet of type 'ping' (0) does not support light cluster header. Marking packet as invalid.",
    );
    const other = full(MessageType.ping);
    other.writeUInt16BE(2, Field.version);
    expect(refused(other)).toBe('');
    expect(decode(Buffer.alloc(3)).ok).toBe(false);
  });

  test('epochs beyond the safe integer range', () => {
    const bytes = full(MessageType.ping);
    bytes.fill(0xff, Field.currentEpoch, Field.currentEpoch + 8);
    expect(refused(bytes)).toMatch(/impossible epochs$/);
  });

  test('extensions that are unpadded, too long, unterminated, or too short for their type', () => {
    const extension = (type: number, length: number, data: number) => {
      const bytes = Buffer.alloc(8 + data, 'x');
      bytes.writeUInt32BE(length, 0);
      bytes.writeUInt16BE(type, 4);
      bytes.writeUInt16BE(0, 6);
      return bytes;
    };
    expect(refused(ping(extension(6, 15, 8), 1))).toBe(
      'Received a ping packet without proper padding (15 bytes)',
    );
    expect(refused(ping(extension(6, 24, 8), 1))).toMatch(/with extension data that exceeds/);
    expect(refused(ping(extension(6, 16, 8), 2))).toMatch(/with extension data that exceeds/);
    expect(refused(ping(extension(6, 0, 8), 1))).toMatch(/with extension data that exceeds/);
    expect(refused(ping(extension(3, 16, 8), 1))).toMatch(/with extension data that exceeds/);
    expect(refused(ping(extension(2, 48, 40), 1))).toMatch(/with extension data that exceeds/);
    // A string without a terminating NUL.
    expect(refused(ping(extension(0, 16, 8), 1))).toMatch(/with extension data that exceeds/);
    expect(decode(ping(extension(99, 16, 8), 1)).ok).toBe(true);
  });

  test('mutated messages cause no exception and no out-of-bounds read', () => {
    const random = new Random(1);
    const { bytes, count } = encodeExtensions({ announced: NOTHING_ANNOUNCED, forgotten: [], shardId: A });
    const seeds = [
      ping(bytes, count),
      PONG,
      full(MessageType.fail, Buffer.from(B)),
      full(MessageType.publish, publishBody(Buffer.from('a'), Buffer.from('b'))),
      light(MessageType.publishshard, publishBody(Buffer.from('a'), Buffer.from('b'))),
      full(MessageType.update, updateBody(1, B, Buffer.alloc(2048))),
      light(MessageType.module, moduleBody(1n, 1, Buffer.from('b'))),
    ];
    const places = [
      4, 8, 10, 12, 13, 14, 15, 2214, 2215, 2253, 2256, 2257, 2258, 2259, 2260, 2263, 2360, 2363, 2365,
    ];
    let taken = 0;
    for (let round = 0; round < 20_000; round++) {
      const mutant = Buffer.from(random.pick(seeds));
      for (let i = random.below(4); i >= 0; i--) {
        const place = random.chance(0.7) ? random.pick(places) : random.below(mutant.length);
        if (place < mutant.length)
          mutant[place] = random.pick([0, 1, 8, 0x7f, 0x80, 0xff, random.below(256)]);
      }
      const cut = random.chance(0.3) ? mutant.subarray(0, random.below(mutant.length + 1)) : mutant;
      const result = decode(cut);
      if (!result.ok) continue;
      taken++;
      const { body } = result.message;
      if (body.kind !== 'ping' && body.kind !== 'pong' && body.kind !== 'meet') continue;
      for (let i = 0; i < body.gossip.length / GOSSIP_ENTRY; i++) decodeGossip(body.gossip, i);
      decodeExtensions(result.message.bytes, body.extensions);
    }
    expect(taken).toBeGreaterThan(1000);
  });
});

describe('the framer', () => {
  const stream = [
    full(MessageType.ping),
    light(MessageType.publish, publishBody(Buffer.from('a'), Buffer.from('b'))),
    PONG,
    full(MessageType.update, Buffer.alloc(2096)),
  ];

  test('splits a stream into its messages, whatever the chunk sizes', () => {
    const whole = Buffer.concat(stream);
    for (const sizes of [[1], [13], [14], [15, 1], [2256], [2257, 7], [whole.length]]) {
      const framer = new Framer();
      const messages: Buffer[] = [];
      for (let at = 0, i = 0; at < whole.length; i++) {
        const end = at + sizes[i % sizes.length]!;
        const chunk = whole.subarray(at, end);
        expect(framer.push(chunk, (bytes) => messages.push(bytes) > 0)).toBe(true);
        at = end;
      }
      expect(messages.map((bytes) => bytes.toString('hex'))).toEqual(
        stream.map((bytes) => bytes.toString('hex')),
      );
      expect(framer.held).toBe(0);
    }
  });

  test('fails on a wrong signature, or a length shorter than the header', () => {
    const wrong = full(MessageType.ping);
    wrong[0] = 0x72;
    expect(new Framer().push(wrong, () => true)).toBe(false);
    const short = full(MessageType.ping);
    short.writeUInt32BE(2255, Field.length);
    expect(new Framer().push(short.subarray(0, 14), () => true)).toBe(false);
    const tooLight = light(MessageType.publish, Buffer.alloc(0));
    tooLight.writeUInt32BE(15, Field.length);
    expect(new Framer().push(tooLight, () => true)).toBe(false);
    // After an error, the framer rejects valid input too.
    const framer = new Framer();
    framer.push(wrong, () => true);
    expect(framer.push(PONG, () => true)).toBe(false);
    // A light message may be shorter than the full header.
    expect(light(MessageType.publish, Buffer.alloc(0)).readUInt16BE(Field.type)).toBe(
      MessageType.publish | LIGHT,
    );
    expect(new Framer().push(light(MessageType.publish, Buffer.alloc(0)), () => true)).toBe(true);
  });

  test('stops when the callback returns false', () => {
    const seen: number[] = [];
    new Framer().push(Buffer.concat(stream), (bytes) => {
      seen.push(bytes.length);
      return false;
    });
    expect(seen).toEqual([2256]);
  });
});

describe('sets of slots', () => {
  test('behave like a plain set of numbers', () => {
    const random = new Random(2);
    const set = new SlotSet();
    const model = new Set<number>();
    for (let i = 0; i < 20_000; i++) {
      const slot = random.chance(0.5) ? 8000 + random.below(100) : random.below(16384);
      if (random.chance(0.6)) expect(set.add(slot)).toBe(!model.has(slot) && model.add(slot) !== undefined);
      else expect(set.delete(slot)).toBe(model.delete(slot));
      if (!random.chance(0.01)) continue;
      const last = Math.min(16383, slot + random.below(300));
      const add = random.chance(0.5);
      for (let one = slot; one <= last; one++) add ? model.add(one) : model.delete(one);
      if (add) set.addRange(slot, last);
      else set.deleteRange(slot, last);
    }
    const sorted = [...model].sort((a, b) => a - b);
    expect([...set]).toEqual(sorted);
    expect(set.count).toBe(model.size);
    expect(set.ranges()).toEqual(ranges(sorted));
    const bitmap = Buffer.alloc(2048, 0xff);
    set.writeTo(bitmap, 0);
    expect([...slotsOf(bitmap)]).toEqual(sorted);
    expect(set.equals(bitmap)).toBe(true);
    for (const slot of [0, 8050, 16383]) {
      bitmap[slot >> 3]! ^= 1 << (slot & 7);
      expect(set.equals(bitmap)).toBe(false);
      bitmap[slot >> 3]! ^= 1 << (slot & 7);
    }
  });

  test('find their runs, and their differences from a bitmap', () => {
    const random = new Random(2);
    const all = Array.from({ length: 16384 }, (_, slot) => slot);
    for (const longest of [1, 9, 40, 3000]) {
      const [ours, theirs] = [slotSet(0), slotSet(16383)];
      for (let i = 0; i < 12_000 / longest; i++) {
        const first = random.below(16384 - longest);
        (i % 2 === 0 ? ours : theirs).addRange(first, first + random.below(longest));
      }
      const bitmap = Buffer.alloc(2051).subarray(3);
      theirs.writeTo(bitmap, 0);
      expect(ours.missing(bitmap)).toEqual(ranges([...theirs].filter((slot) => !ours.has(slot))));
      expect(ours.surplus(bitmap)).toEqual(ranges([...ours].filter((slot) => !theirs.has(slot))));
      const ends = all.filter((slot) => slot === 16383 || ours.has(slot) !== ours.has(slot + 1));
      expect([...new Set(all.map((slot) => ours.endOfRun(slot)))]).toEqual(ends);
    }
  });

  test('handle only the last slot, and no slot', () => {
    const set = slotSet(16383);
    const bitmap = Buffer.alloc(2048);
    expect(set.equals(bitmap)).toBe(false);
    bitmap[2047] = 0x80;
    expect(set.equals(bitmap)).toBe(true);
    set.delete(16383);
    expect(set.equals(Buffer.alloc(2048))).toBe(true);
    expect(set.ranges()).toEqual([]);
  });
});
