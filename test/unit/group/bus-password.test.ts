import { expect, test } from 'vitest';
import { hashPassword } from '../../../src/acl/user.js';
import { keyOf, NO_PASSWORD, PasswordChannel } from '../../../src/bus/bus-password.js';

/** Each end sends a message. Returns what the connecting and the listening end have received, their keys, and all that was sent. */
function link(connecting: string[], listening: string[]) {
  const inFlight: [to: number, bytes: Buffer][] = [];
  const received = ['', ''];
  const channels = [connecting, listening].map(
    (keys, end) =>
      new PasswordChannel(end === 1, keys, {
        write: (bytes) => inFlight.push([1 - end, bytes]),
        deliver: (bytes) => {
          received[end] += bytes.toString();
          return true;
        },
        established: () => {},
      }),
  );
  for (const channel of channels) channel.send(Buffer.from('hello'));
  for (const [to, bytes] of inFlight) if (!channels[to]!.receive(bytes)) break;
  const wire = Buffer.concat(inFlight.map(([, bytes]) => bytes)).toString('latin1');
  return { received, keys: channels.map(({ key }) => key), wire };
}

const PASSWORDS = ['the old password'.repeat(5), 'the new password'];
const [OLD, NEW] = PASSWORDS.map(keyOf) as [string, string];

test('nodes link on the first key of the listening end that both have', () => {
  for (const [connecting, listening, key] of [
    [[OLD], [OLD], OLD],
    [[OLD], [NEW, OLD], OLD],
    [[OLD, NEW], [NEW, OLD], NEW],
    [[NEW, NO_PASSWORD], [NO_PASSWORD], NO_PASSWORD],
  ] as [string[], string[], string][]) {
    const { received, keys, wire } = link(connecting, listening);
    expect([received, keys]).toEqual([
      ['hello', 'hello'],
      [key, key],
    ]);
    expect(wire).not.toMatch(new RegExp(`password|${key}`));
  }
});

test('hashes, other passwords and no password open no link, in either direction', () => {
  const hashes = PASSWORDS.map(hashPassword);
  for (const stranger of [hashes, hashes.map(keyOf), [keyOf('other')], [NO_PASSWORD]]) {
    expect(link(stranger, [OLD, NEW]).received).toEqual(['', '']);
    expect(link([OLD, NEW], stranger).received).toEqual(['', '']);
  }
});
