/** Kvasir as a replica of Valkey: it has the same data after full and partial syncs. */
import { afterEach, describe, expect, test } from 'vitest';
import { dataset } from '../support/dataset.js';
import { type RunningKvasir, startKvasir } from '../support/kvasir.js';
import { expired, infoField, Load, linked, same, until } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { findValkeyServer, type RunningValkey, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

const DEBUG = ['--enable-debug-command', 'yes'];

describe.skipIf(binary === undefined)('a replica of Valkey', () => {
  const running: { stop(): Promise<void> }[] = [];
  afterEach(async () => {
    for (const server of running.splice(0)) await server.stop();
  });

  async function valkey(...options: string[]): Promise<{ server: RunningValkey; client: RespClient }> {
    const server = await startValkey(binary!, [...DEBUG, '--repl-diskless-sync-delay', '0', ...options]);
    running.push(server);
    return { server, client: await server.connect() };
  }

  async function kvasir(...options: string[]): Promise<{ server: RunningKvasir; client: RespClient }> {
    const server = await startKvasir([...DEBUG, ...options]);
    running.push({ stop: () => server.kill() });
    return { server, client: await server.connect() };
  }

  const partial = (primary: RespClient) => infoField(primary, 'sync_partial_ok').then(Number);
  const full = (primary: RespClient) => infoField(primary, 'sync_full').then(Number);

  for (const diskless of ['yes', 'no']) {
    for (const load of ['disabled', 'on-empty-db', 'swapdb', 'flush-before-load']) {
      test(`follows under load: diskless sync ${diskless}, diskless load ${load}`, async () => {
        const primary = await valkey('--repl-diskless-sync', diskless);
        const replica = await kvasir('--repl-diskless-load', load);
        await primary.client.pipeline(dataset());
        await replica.client.send('SET', 'old', 'data');
        const writes = new Load(await primary.server.connect());
        expect(await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port)).toBe('OK');
        await linked(replica.client);
        await writes.waitForCommands(1000);
        await writes.stop();
        expect(writes.commands).toBeGreaterThan(100);
        await same(primary.client, replica.client);
        expect(await replica.client.send('EXISTS', 'old')).toBe(0);
        await expect
          .poll(() => replica.server.log)
          .toContain('PRIMARY <-> REPLICA sync: Finished with success');
        expect(await replica.client.send('ROLE')).toEqual([
          'slave',
          '127.0.0.1',
          primary.server.port,
          'connected',
          expect.any(Number),
        ]);
        // Valkey treats it as a normal replica.
        await until(
          'replica as its primary sees it',
          () => infoField(primary.client, 'slave0'),
          (line) => line?.includes('state=online') === true,
        );
        await primary.client.send('SET', 'acknowledged', 'x');
        expect(await primary.client.send('WAIT', '1', '5000')).toBe(1);
      });
    }
  }

  for (const load of ['disabled', 'flush-before-load', 'swapdb']) {
    test(`follows over two channels under load: diskless load ${load}`, async () => {
      const primary = await valkey('--dual-channel-replication-enabled', 'yes');
      const replica = await kvasir('--dual-channel-replication-enabled', 'yes', '--repl-diskless-load', load);
      await primary.client.pipeline(dataset());
      const writes = new Load(await primary.server.connect());
      await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
      await linked(replica.client);
      await writes.waitForCommands(600);
      await writes.stop();
      await expect
        .poll(() => replica.server.log)
        .toContain('Dual channel replication: Successfully streamed replication data into memory');
      await same(primary.client, replica.client);
      // A partial resync works after this kind of full sync too.
      await replica.client.send('CLIENT', 'KILL', 'TYPE', 'primary');
      await until(
        'partial synchronisations',
        () => partial(primary.client),
        (n) => n >= 2,
      );
      await linked(replica.client);
      await primary.client.send('SET', 'after', 'that');
      await same(primary.client, replica.client);
    });
  }

  for (const [name, startMiddle] of Object.entries({ Valkey: valkey, Kvasir: kvasir })) {
    for (const dual of ['yes', 'no']) {
      test(`continues in the selected database behind a ${name} replica: dual channel ${dual}`, async () => {
        const options = ['--dual-channel-replication-enabled', dual, '--repl-diskless-sync-delay', '0'];
        const primary = await valkey();
        const middle = await startMiddle(...options);
        const replica = await kvasir(...options);
        await middle.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
        await linked(middle.client);
        await primary.client.pipeline([
          ['SELECT', 3],
          ['SET', 'before', 'x'],
          ['WAIT', 1, 0],
        ]);
        await replica.client.send('REPLICAOF', '127.0.0.1', middle.server.port);
        await linked(replica.client);
        // The forwarded log has no SELECT before this write.
        await primary.client.send('SET', 'after', 'x');
        await expect.poll(() => infoField(replica.client, 'db3')).toMatch(/^keys=2,/);
      });
    }
  }

  test('does a partial resync after a lost connection', async () => {
    const primary = await valkey();
    const replica = await kvasir();
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await linked(replica.client);
    const fullBefore = await full(primary.client);
    const writes = new Load(await primary.server.connect());
    for (let i = 1; i <= 5; i++) {
      await writes.waitForCommands(300);
      const killed =
        i % 2 === 0
          ? primary.client.send('CLIENT', 'KILL', 'TYPE', 'replica')
          : replica.client.send('CLIENT', 'KILL', 'TYPE', 'primary');
      expect(await killed).toBe(1);
      await until(
        'partial synchronisations',
        () => partial(primary.client),
        (n) => n >= i,
      );
      await linked(replica.client);
    }
    await writes.stop();
    await same(primary.client, replica.client);
    expect(await full(primary.client)).toBe(fullBefore);
  });

  test('follows a primary that restarts with and without its replication history', async () => {
    const primary = await valkey('--save', '3600', '1');
    const replica = await kvasir();
    await primary.client.pipeline(dataset());
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await linked(replica.client);
    await primary.server.restart();
    await linked(replica.client);
    let client = await primary.server.connect();
    expect(await partial(client)).toBe(1);
    await client.send('SET', 'after', 'restart');
    await same(client, replica.client);
    await primary.server.restart('kill');
    await until(
      'whole data set',
      async () => replica.server.log.split('Finished with success').length,
      (n) => n >= 3,
    );
    client = await primary.server.connect();
    await same(client, replica.client);
  });

  test('resumes after its own restart', async () => {
    const primary = await valkey();
    const replica = await kvasir('--save', '3600 1', '--replicaof', `127.0.0.1 ${primary.server.port}`);
    await linked(replica.client);
    await primary.client.pipeline([...dataset(), ['SELECT', '3'], ['SET', 'in three', '1']]);
    await same(primary.client, replica.client);
    await replica.server.restart();
    const client = await replica.server.connect();
    await linked(client);
    expect(await partial(primary.client)).toBe(1);
    await primary.client.send('SET', 'still in three', '1');
    await same(primary.client, client);
  });

  test('becomes a primary, and a replica again', async () => {
    const primary = await valkey();
    const replica = await kvasir();
    await primary.client.pipeline(dataset());
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await linked(replica.client);
    await same(primary.client, replica.client);
    expect(await replica.client.send('SET', 'a', 'b')).toMatchObject({
      message: "READONLY You can't write against a read only replica.",
    });
    const id = await infoField(replica.client, 'master_replid');
    expect(await replica.client.send('REPLICAOF', 'NO', 'ONE')).toBe('OK');
    expect(await infoField(replica.client, 'role')).toBe('master');
    expect(await infoField(replica.client, 'master_replid2')).toBe(id);
    expect(await replica.client.send('SET', 'a', 'b')).toBe('OK');
    expect(await replica.client.send('CONFIG', 'GET', 'replicaof')).toEqual(['replicaof', '']);
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await linked(replica.client);
    await same(primary.client, replica.client);
    expect(await replica.client.send('EXISTS', 'a')).toBe(0);
  });

  test('writes the replicated data to its AOF', async () => {
    const primary = await valkey();
    const replica = await kvasir('--appendonly', 'yes');
    await primary.client.pipeline(dataset());
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await linked(replica.client);
    const writes = new Load(await primary.server.connect());
    await writes.waitForCommands(600);
    await writes.stop();
    await expired(primary.client);
    await same(primary.client, replica.client);
    await expect
      .poll(() => replica.server.log)
      .toContain('Reused RDB file from primary sync as AOF base file');
    const before = await replica.client.send('DEBUG', 'DIGEST');
    expect(await replica.client.send('DEBUG', 'LOADAOF')).toBe('OK');
    expect(await replica.client.send('DEBUG', 'DIGEST')).toBe(before);
  });

  test.each(['EX', 'PX', 'EXAT'])('applies and reloads writes that repeat the option %s', async (unit) => {
    const primary = await valkey();
    const replica = await kvasir('--appendonly', 'yes');
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await linked(replica.client);
    const times = [unit, '4000000000', unit, '5000000000'];
    await primary.client.pipeline([
      ['SET', 'set', 'v', ...times],
      ['MSETEX', '2', 'a', 'v', 'b', 'v', ...times, 'NX'],
      ['HSETEX', 'hash', ...times, 'FIELDS', '1', 'f', 'v'],
      ['SET', 'getex', 'v'],
      ['GETEX', 'getex', ...times],
      ['HSET', 'hash', 'g', 'v'],
      ['HGETEX', 'hash', ...times, 'FIELDS', '1', 'g'],
    ]);
    await same(primary.client, replica.client);
    const deadlines = (client: RespClient) =>
      client.pipeline([
        ...['set', 'a', 'b', 'getex'].map((key) => ['PEXPIRETIME', key]),
        ['HPEXPIRETIME', 'hash', 'FIELDS', '2', 'f', 'g'],
      ]);
    const expected = await deadlines(primary.client);
    expect(Math.min(...(expected.flat() as number[]))).toBeGreaterThan(Date.now());
    expect(await deadlines(replica.client)).toEqual(expected);
    expect(await replica.client.send('DEBUG', 'LOADAOF')).toBe('OK');
    expect(await deadlines(replica.client)).toEqual(expected);
  });

  test('is refused without the password and accepted with it', async () => {
    const primary = await valkey('--requirepass', 'secret');
    const replica = await kvasir();
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await replica.server.logged(/Partial resynchronization not possible|Unable to AUTH|NOAUTH/);
    await replica.client.send('CONFIG', 'SET', 'primaryauth', 'secret');
    await linked(replica.client);
  });
});
