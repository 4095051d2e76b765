import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { Writable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { unsentBytes, writePaced } from '../../../src/bus/paced-writes.js';

test('a large write shows its progress, and later writes stay behind it', async () => {
  const sent: Buffer[] = [];
  let finish = () => {};
  const socket = new Writable({
    writev: (chunks, done) => {
      sent.push(...chunks.map(({ chunk }) => chunk));
      finish = done;
    },
  }) as Socket;
  const writes = [10, 3_000_000, 5, 300_000].map((length) => randomBytes(length));
  for (const bytes of writes) writePaced(socket, bytes, { wrap: (_task, _recovery, work) => work });
  for (let left = unsentBytes(socket); left > 0; left = unsentBytes(socket)) {
    finish();
    await setImmediate();
    expect(left - unsentBytes(socket)).toBeGreaterThan(0);
    expect(left - unsentBytes(socket)).toBeLessThan(600_000);
  }
  expect(Buffer.concat(sent).equals(Buffer.concat(writes))).toBe(true);
});
