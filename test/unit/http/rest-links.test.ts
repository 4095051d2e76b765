import { Duplex } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import type { Caller } from '../../../src/http/rest/access.js';
import type { RestBackend } from '../../../src/http/rest/backend.js';
import { Links } from '../../../src/http/rest/links.js';

test('the wait for a primary logs in once, and ends when the caller leaves', async () => {
  let logins = 0;
  const server = new Duplex({
    read() {},
    write(command: Buffer, _, done) {
      if (command.includes('AUTH')) logins++;
      setImmediate(() => this.push(command.includes('HELLO') ? '*2\r\n+id\r\n:1\r\n' : '+OK\r\n'));
      done();
    },
  });
  const links = new Links({
    connect: async () => Object.assign(server, { unref: () => server }),
    origins: new Map(),
    target: () => null,
  } as unknown as RestBackend);
  onTestFinished(() => links.close());
  const caller = { user: 'default', password: 'secret', socket: {} } as Caller;
  let attempts = 0;
  await expect(links.acquire(caller, () => ++attempts === 4)).rejects.toThrow('Nothing has run');
  expect({ attempts, logins }).toEqual({ attempts: 4, logins: 1 });
});
