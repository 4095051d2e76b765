import { expect, test } from 'vitest';
import { type BusKeys, hashOf, keysOf, PasswordChannel } from '../../../src/bus/bus-password.js';

type Keys = Omit<BusKeys, 'allowsNone'>;

/** Each end sends a message. Returns what the connecting and the listening end have received, and all that was sent. */
function link(connecting: Keys, listening: Keys) {
  const inFlight: [to: number, bytes: Buffer][] = [];
  const received = ['', ''];
  const channels = [connecting, listening].map(
    (keys, end) =>
      new PasswordChannel(
        end === 1,
        { ...keys, allowsNone: false },
        {
          write: (bytes) => inFlight.push([1 - end, bytes]),
          deliver: (bytes) => {
            received[end] += bytes.toString();
            return true;
          },
          established: () => {},
        },
      ),
  );
  for (const channel of channels) channel.send(Buffer.from('hello'));
  for (const [to, bytes] of inFlight) if (!channels[to]!.receive(bytes)) break;
  return { received, wire: Buffer.concat(inFlight.map(([, bytes]) => bytes)).toString('latin1') };
}

const [OLD, NEW] = ['the old password'.repeat(5), 'the new password'];
const BOTH = [OLD, NEW].map(hashOf);

test("nodes link if they share a password, or accept each other's", () => {
  for (const other of [keysOf([OLD], []), keysOf([NEW, OLD], BOTH), keysOf([NEW], BOTH)]) {
    const { received, wire } = link(keysOf([OLD], BOTH), other);
    expect(received).toEqual(['hello', 'hello']);
    expect(wire).not.toContain('password');
  }
});

test('hashes alone open no link, in either direction', () => {
  const { keys } = keysOf([NEW], BOTH);
  const pair = keys[1]!;
  const guess = new Map([[pair, { password: hashOf(NEW), expectedHash: hashOf(OLD) }]]);
  const strangers = [keysOf(['other'], BOTH), { keys: [...BOTH, pair] }, { keys: [pair], exchanges: guess }];
  for (const member of [keysOf([OLD], [hashOf(OLD)]), keysOf([OLD], BOTH)])
    for (const stranger of strangers) {
      expect(link(stranger, member).received).toEqual(['', '']);
      expect(link(member, stranger).received[0]).toBe('');
    }
});

test('a node that accepts only passwords that it knows never shows one', () => {
  expect(keysOf([NEW, OLD], BOTH).exchanges?.size).toBe(0);
});
