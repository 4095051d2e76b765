/** The connections of call() and callSync() after CLIENT KILL. */
import { expect, test } from 'vitest';
import { startEmbedded } from '../../support/embedded.js';
import { RespClient } from '../../support/resp-client.js';

type Server = Awaited<ReturnType<typeof startEmbedded>>;

async function killClients(server: Server) {
  const operator = await RespClient.connect({ port: server.address!.port });
  await operator.send('CLIENT', 'KILL', 'TYPE', 'normal');
  operator.close();
}

const databaseOf = (info: unknown) => Number(/ db=(\d+)/.exec(`${info}`)?.[1]);

test.each([false, true])('call() stays in its database (worker: %s)', async (worker) => {
  const server = await startEmbedded({ worker });
  const expectAfterKill = async (db: number) => {
    await killClients(server);
    // A call that races with the close is rejected.
    const info = await server.call('CLIENT', 'INFO').catch(() => server.call('CLIENT', 'INFO'));
    expect(databaseOf(info)).toBe(db);
  };
  await server.call('SELECT', 1);
  await expect(server.call('SELECT', 99)).rejects.toThrow('out of range');
  await expectAfterKill(1);
  await server.multi([['SELECT', 2]]);
  await expectAfterKill(2);
  await Promise.all([server.call('MULTI'), server.call('SELECT', 3), server.call('EXEC')]);
  await Promise.all([server.call('MULTI'), server.call('SELECT', 4), server.call('DISCARD')]);
  await expectAfterKill(3);
  await server.reset();
  await expectAfterKill(0);
});

test('callSync() stays in its database', async () => {
  const server = await startEmbedded();
  server.callSync('SELECT', 1);
  await killClients(server);
  expect(databaseOf(server.callSync('CLIENT', 'INFO'))).toBe(1);
  await server.reset();
  expect(databaseOf(server.callSync('CLIENT', 'INFO'))).toBe(0);
});
