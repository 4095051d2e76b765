/** Tests the checks that `kvasir import` runs on the target beforehand, and the target's state afterwards. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../support/certificates.js';
import { startCluster } from '../support/cluster.js';
import { freePort } from '../support/kvasir.js';
import {
  addressOf,
  run,
  runImport,
  type ServerKind,
  startFollowing,
  startRelay,
  startServer,
  startTool,
} from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const MB = 2 ** 20;

/** About 10 MB in Kvasir. */
const fill = (client: RespClient, prefix = 'page') =>
  run(client, [
    'EVAL',
    "for i = 1, 2000 do redis.call('HSET', ARGV[1] .. i, 'html', string.rep('x', 5000), 'at', i) end",
    0,
    prefix,
  ]);

async function leaveRoom(client: RespClient, bytes: number) {
  await run(
    client,
    `CONFIG SET maxmemory ${Math.round(Number(await infoField(client, 'used_memory')) + bytes)}`,
  );
}

describe.skipIf(findRedisServer() === undefined || findValkeyServer() === undefined)('the target', () => {
  test.each(['server', 'file'])(
    "the check compares the keys of a %s with the target's maxmemory",
    async (kind) => {
      const directory = temporaryDirectory();
      const [source, target] = await Promise.all([
        startServer('Redis', '--dir', directory),
        startServer('Kvasir', '--maxmemory-policy', 'allkeys-lru'),
      ]);
      await fill(source.client);
      await run(source.client, 'SAVE');
      const from = kind === 'file' ? join(directory, 'dump.rdb') : source.address;

      await leaveRoom(target.client, 8 * MB);
      expect(await runImport(1, from, target.address)).toMatch(
        /do not fit.*maxmemory.*\nNothing was written/,
      );
      expect(await target.client.send('DBSIZE')).toBe(0);

      await leaveRoom(target.client, 11.5 * MB);
      const doubtful = await runImport(0, '--check', from, target.address);
      expect(doubtful).toContain('may not fit');
      expect(doubtful).not.toContain('[OK]');

      await leaveRoom(target.client, 15 * MB);
      expect(await runImport(0, from, target.address, '--no-follow')).toContain(
        '[OK] 2000 keys can be copied',
      );
      // The memory of the keys that will be overwritten or flushed counts as available.
      for (const option of ['--replace', '--flush'])
        expect(await runImport(0, '--check', from, target.address, option)).toContain('[OK] 2000 keys');
    },
  );

  test('the check finds the one shard that is too small', async () => {
    const [source, members] = await Promise.all([startServer('Valkey'), startCluster(2)]);
    onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
    await fill(source.client, '{a}');
    for (const { client } of members) await leaveRoom(client, 8 * MB);
    const output = await runImport(1, source.address, addressOf(members[0]!.server));
    expect(output.match(/\S+(?= has .* left below)/g)).toEqual([addressOf(members[1]!.server)]);
  });

  test('an import stops before the target evicts keys of its own', async () => {
    const [source, target] = await Promise.all([
      startServer('Kvasir'),
      startServer('Valkey', '--maxmemory-policy', 'volatile-random'),
    ]);
    await fill(source.client);
    await run(
      target.client,
      ...Array.from({ length: 80 }, (_, i) => [`SETRANGE own${i} 100000 x`, `EXPIRE own${i} 9000`]).flat(),
    );
    await leaveRoom(target.client, 7 * MB);
    expect(await runImport(1, source.address, target.address)).toMatch(/may not fit.*may have to evict/s);
    expect(await target.client.send('KEYS', 'own*')).toHaveLength(80);
  });

  test('the check names the kinds of value that the target cannot hold', async () => {
    const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Valkey')]);
    await run(
      source.client,
      'JSON.SET json $ 1',
      'BF.ADD bloom a',
      'CF.ADD cuckoo a',
      'TDIGEST.CREATE digest',
      'VADD vectors VALUES 1 1 e',
      'PHSET paths p FIELDS 1 a 1',
      'HSETEX h EX 9000 FIELDS 1 a 1',
    );
    await run(target.client, 'SET own 1');
    const output = await runImport(1, source.address, target.address, '--flush');
    expect(output.match(/(?<=cannot hold keys such as ')\w+/g)?.sort()).toEqual([
      'bloom',
      'cuckoo',
      'digest',
      'json',
      'paths',
      'vectors',
    ]);
    const old = await startRelay(target.port, (chunk) =>
      chunk.replace('redis_version:7.2', 'redis_version:7.0'),
    );
    expect(await runImport(1, source.address, old, '--flush')).toContain('Redis 7.2 or later');
    expect(await target.client.send('KEYS', '*')).toEqual(['own']);
  });

  test.each<ServerKind>(['Kvasir', 'Valkey'])(
    '%s leaves import-mode when the importer is killed',
    async (kind) => {
      const [source, target] = await Promise.all([startServer('Valkey'), startServer(kind)]);
      await run(target.client, 'CONFIG SET requirepass secret');
      const mode = async () => ((await target.client.send('CONFIG', 'GET', 'import-mode')) as string[])[1];
      const to = `redis://:secret@${target.address}`;
      const tool = await startFollowing(source.address, to);
      expect(await mode()).toBe('yes');
      expect(await runImport(0, '--check', source.address, to)).toContain('is in import-mode');
      tool.child.kill('SIGKILL');
      await expect.poll(mode).toBe('no');
    },
  );

  test('the watchdog reaches a target over TLS, by the rules of the importer', async () => {
    const [certificates, port] = [new Certificates(), await freePort()];
    onTestFinished(() => certificates.remove());
    certificates.issue('server', { names: 'DNS:another-name' });
    const [source, target] = await Promise.all([
      startServer('Valkey'),
      startServer('Valkey', ...certificates.serverOptions(port), '--tls-auth-clients', 'no'),
    ]);
    const mode = () => target.client.send('CONFIG', 'GET', 'import-mode');
    const tool = await startFollowing(
      source.address,
      `rediss://127.0.0.1:${port}`,
      '--target-cacert',
      certificates.ca,
    );
    expect(await mode()).toContain('yes');
    tool.child.kill('SIGKILL');
    await expect.poll(mode).toContain('no');
  });
});

test.skipIf(findValkeyServer() === undefined)(
  "import-mode does not stay in Valkey's file after a CONFIG REWRITE",
  async () => {
    const [file, port] = [join(temporaryDirectory(), 'valkey.conf'), await freePort()];
    writeFileSync(file, `bind 127.0.0.1\nport ${port}\nsave ""\n`);
    const valkey = new ToolProcess([findValkeyServer()!, file]);
    await valkey.printed('Ready to accept');
    const tool = await startFollowing((await startServer('Kvasir')).address, addressOf({ port }));
    await startTool(['cli', '-p', `${port}`, 'CONFIG', 'REWRITE']).ended;
    expect(readFileSync(file, 'utf8')).toContain('import-mode yes');
    await tool.finish();
    expect(readFileSync(file, 'utf8')).not.toContain('import-mode yes');
  },
);
