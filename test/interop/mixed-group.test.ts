/**
 * Groups of Kvasir and real Valkey servers: chains in mixed order, roles that swap under load, and a failover by a
 * Valkey Sentinel, after which every write that WAIT had confirmed is there.
 */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { freePort, startKvasir } from '../support/kvasir.js';
import { expired, infoField, Load, linked, same, until } from '../support/replication.js';
import { RespClient } from '../support/resp-client.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

type Kind = 'kvasir' | 'valkey';

interface Member {
  kind: Kind;
  port: number;
  client: RespClient;
  /** Kills the server at once, without a clean shutdown. */
  kill(): Promise<void>;
}

const OPTIONS = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'];

describe.skipIf(binary === undefined)('a group of Kvasir and Valkey', () => {
  const ends: (() => Promise<void>)[] = [];
  afterEach(async () => {
    for (const end of ends.splice(0).reverse()) await end();
  });

  async function start(kind: Kind, ...options: string[]): Promise<Member> {
    const server =
      kind === 'kvasir'
        ? await startKvasir([...OPTIONS, ...options])
        : await startValkey(binary!, [...OPTIONS, ...options]);
    const kill = async () => {
      await ('kill' in server ? server.kill() : server.stop());
    };
    ends.push(kill);
    return { kind, port: server.port, client: await server.connect(), kill };
  }

  const following = (of: Member) => ['--replicaof', '127.0.0.1', `${of.port}`];

  for (const kinds of [
    ['kvasir', 'valkey', 'kvasir'],
    ['valkey', 'kvasir', 'valkey'],
    ['valkey', 'kvasir', 'kvasir'],
  ] as const) {
    test(`a chain of ${kinds.join(', ')} is of one mind`, async () => {
      const first = await start(kinds[0]);
      const load = new Load(first.client);
      const second = await start(kinds[1], ...following(first));
      const third = await start(kinds[2], ...following(second));
      await linked(second.client);
      await linked(third.client);
      // The middle server loses both of its connections, and no server needs a full sync.
      await second.client.send('CLIENT', 'KILL', 'TYPE', 'primary');
      await second.client.send('CLIENT', 'KILL', 'TYPE', 'replica');
      await linked(second.client);
      await linked(third.client);
      await load.stop();
      await same(first.client, second.client);
      await same(first.client, third.client);
      expect(await infoField(first.client, 'sync_full')).toBe('1');
      expect(await infoField(second.client, 'sync_full')).toBe('1');
    });
  }

  for (const kinds of [
    ['kvasir', 'valkey'],
    ['valkey', 'kvasir'],
  ] as const) {
    test(`${kinds.join(' and ')} swap roles without the data set being sent again`, async () => {
      const a = await start(kinds[0]);
      const b = await start(kinds[1], ...following(a));
      await linked(b.client);
      for (let round = 0; round < 3; round++) {
        const [primary, replica] = round % 2 === 0 ? [a, b] : [b, a];
        const load = new Load(primary.client);
        await load.waitForCommands(500);
        await load.stop();
        // Before the roles swap, stop expiry and PINGs from adding to the replication stream, so that both
        // servers have the same offset.
        await expired(primary.client);
        await primary.client.send('CONFIG', 'SET', 'repl-ping-replica-period', '3600');
        await same(primary.client, replica.client);
        await replica.client.send('REPLICAOF', 'NO', 'ONE');
        await primary.client.send('REPLICAOF', '127.0.0.1', `${replica.port}`);
        await linked(primary.client);
        await same(replica.client, primary.client);
      }
      const full =
        Number(await infoField(a.client, 'sync_full')) + Number(await infoField(b.client, 'sync_full'));
      expect(full).toBe(1);
    });

    test(`FAILOVER from ${kinds[0]} to ${kinds[1]}`, async () => {
      const a = await start(kinds[0]);
      const b = await start(kinds[1], ...following(a));
      await linked(b.client);
      await a.client.send('SET', 'before', '1');
      await a.client.send('FAILOVER');
      await until(
        'role',
        async () => [await infoField(a.client, 'role'), await infoField(b.client, 'role')].join(),
        (roles) => roles === 'slave,master',
      );
      await b.client.send('SET', 'after', '1');
      await linked(a.client);
      await same(b.client, a.client);
      expect(await infoField(a.client, 'master_failover_state')).toBe('no-failover');
      expect(await infoField(b.client, 'sync_full')).toBe('0');
    });
  }

  async function sentinel(primary: Member): Promise<RespClient> {
    const port = await freePort();
    const directory = mkdtempSync(join(tmpdir(), 'kvasir-sentinel-'));
    const config = join(directory, 'sentinel.conf');
    writeFileSync(
      config,
      [
        `port ${port}`,
        'bind 127.0.0.1',
        `dir ${directory}`,
        `sentinel monitor group 127.0.0.1 ${primary.port} 1`,
        'sentinel down-after-milliseconds group 1000',
        'sentinel failover-timeout group 10000',
        '',
      ].join('\n'),
    );
    const child = spawn(join(dirname(binary!), 'valkey-sentinel'), [config], { stdio: 'ignore' });
    ends.push(async () => {
      child.kill('SIGKILL');
      rmSync(directory, { recursive: true, force: true });
    });
    return until(
      'sentinel',
      () => RespClient.connect({ port }).catch(() => null),
      (client) => client !== null,
    ) as Promise<RespClient>;
  }

  for (const kinds of [
    ['kvasir', 'valkey', 'kvasir'],
    ['valkey', 'kvasir', 'kvasir'],
  ] as const) {
    test(`a Sentinel fails ${kinds[0]} over to ${kinds.slice(1).join(' or ')}, and no confirmed write is lost`, async () => {
      const primary = await start(kinds[0]);
      const replicas = [
        await start(kinds[1], ...following(primary)),
        await start(kinds[2], ...following(primary)),
      ];
      for (const { client } of replicas) await linked(client);
      const watcher = await sentinel(primary);
      await until(
        'replicas known to the sentinel',
        async () => ((await watcher.send('SENTINEL', 'REPLICAS', 'group')) as unknown[]).length,
        (n) => n === 2,
      );
      const confirmed: string[] = [];
      const writer = await RespClient.connect({ port: primary.port });
      let dead = false;
      const writing = (async () => {
        for (let i = 0; !dead; i++) {
          await writer.send('SET', `key:${i}`, `${i}`);
          if ((await writer.send('WAIT', '2', '1000')) === 2) confirmed.push(`key:${i}`);
        }
      })().catch(() => {});
      await until(
        'confirmed writes',
        async () => confirmed.length,
        (n) => n > 200,
      );
      dead = true;
      await primary.kill();
      await writing;
      const port = await until(
        'new primary',
        async () => {
          const [, now] = (await watcher.send('SENTINEL', 'GET-PRIMARY-ADDR-BY-NAME', 'group')) as [
            string,
            string,
          ];
          return Number(now);
        },
        (now) => now !== primary.port,
      );
      // A Sentinel closes the client connections of a server whose role it changes.
      const fresh = (r: Member): Promise<RespClient> =>
        until(
          'connection',
          () => RespClient.connect({ port: r.port }).catch(() => null),
          (c) => c !== null,
        ) as Promise<RespClient>;
      const ask = async (r: Member, name: string): Promise<string | undefined> => {
        const c = await fresh(r);
        return infoField(c, name)
          .catch(() => undefined)
          .finally(() => c.close());
      };
      const promoted = replicas.find((r) => r.port === port)!;
      const other = replicas.find((r) => r.port !== port)!;
      await until(
        'role',
        () => ask(promoted, 'role'),
        (role) => role === 'master',
      );
      const now = await fresh(promoted);
      for (const key of confirmed) expect(await now.send('GET', key)).toBe(key.slice(4));
      // The other replica is repointed to the new primary.
      await until(
        'primary of the other',
        () => ask(other, 'master_port'),
        (p) => p === String(port),
      );
      await until(
        'link',
        () => ask(other, 'master_link_status'),
        (status) => status === 'up',
      );
      await now.send('SET', 'after', '1');
      await same(now, await fresh(other));
    });
  }
});
