/** Covers the behaviour of those cases in test/valkey-suite.skip that fit no other test file. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePort, KVASIR_SERVER, type KvasirSettings, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';
import { temporaryDirectory } from '../../support/tool-process.js';

async function start(options: string[] = [], settings: KvasirSettings = {}) {
  const server = await startKvasir(['--enable-debug-command', 'yes', ...options], settings);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test('the process title shows each variable of its template', async () => {
  const config = join(temporaryDirectory(), 'kvasir.conf');
  writeFileSync(config, '');
  const { server, client } = await start([], { config, unix: true });
  const template = '{title} {listen-addr} {port} {tls-port} {unixsocket} {config-file}';
  expect(await client.send('CONFIG', 'SET', 'proc-title-template', template)).toBe('OK');
  expect(await client.send('CONFIG', 'SET', 'proc-title-template', '{unknown}')).toBeInstanceOf(RespError);
  expect(readFileSync(`/proc/${server.pid}/cmdline`, 'latin1').replace(/\0+$/, '')).toBe(
    `${KVASIR_SERVER} 127.0.0.1:${server.port} ${server.port} 0 ${server.path} ${config}`,
  );
});

test('the OOM score follows the role, and a save does not change it', async () => {
  const { server, client } = await start(['--rdb-key-save-delay', '100000']);
  const score = () => Number(readFileSync(`/proc/${server.pid}/oom_score_adj`, 'latin1'));
  const expected = (base: number, offset: number) => Math.min(base + offset, 1000);
  const base = score();
  await client.send('CONFIG', 'SET', 'oom-score-adj-values', '10 20 30', 'oom-score-adj', 'relative');
  expect(score()).toBe(expected(base, 10));
  await client.send('REPLICAOF', '127.0.0.1', await freePort());
  expect(score()).toBe(expected(base, 20));
  await client.send('REPLICAOF', 'NO', 'ONE');
  await client.send('DEBUG', 'POPULATE', 10_000);
  await client.send('BGSAVE');
  expect(await infoField(client, 'rdb_bgsave_in_progress')).toBe('1');
  expect(score()).toBe(expected(base, 10));
});

test('the keyspace grows during a save, and the file has the keys from before', async () => {
  const { client } = await start(['--rdb-key-save-delay', '1000']);
  const tableSize = (stats: unknown) =>
    Math.max(...Array.from(String(stats).matchAll(/table size: (\d+)/g), (match) => Number(match[1])));
  await client.send('DEBUG', 'POPULATE', 500, 'old');
  const [digest, before, , , after, info] = await client.pipeline([
    ['DEBUG', 'DIGEST'],
    ['DEBUG', 'HTSTATS', 0],
    ['BGSAVE'],
    ['DEBUG', 'POPULATE', 5000, 'new'],
    ['DEBUG', 'HTSTATS', 0],
    ['INFO', 'persistence'],
  ]);
  expect(tableSize(after)).toBeGreaterThan(tableSize(before));
  expect(info).toContain('rdb_bgsave_in_progress:1');
  await expect.poll(() => infoField(client, 'rdb_bgsave_in_progress')).toBe('0');
  expect(await client.send('DEBUG', 'RELOAD', 'NOSAVE')).toBe('OK');
  expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
});

test('COMMAND DOCS gives clients the options of SET that Valkey has, and the further ones', async () => {
  const { client } = await start();
  const docs = ([await client.send('COMMAND', 'DOCS', 'SET')] as unknown[]).flat(Infinity);
  const tokens = docs.filter((_, i) => docs[i - 1] === 'token');
  const valkey = ['NX', 'XX', 'IFEQ', 'GET', 'EX', 'PX', 'EXAT', 'PXAT', 'KEEPTTL'];
  expect(tokens.filter((token) => valkey.includes(String(token)))).toEqual(valkey);
  expect(tokens.filter((token) => !valkey.includes(String(token)))).toEqual(['IFNE', 'IFDEQ', 'IFDNE']);
});

test('members that arrive while a table shrinks do not pile up in its chains', async () => {
  const { client } = await start();
  const members = (prefix: string) => Array.from({ length: 20_000 }, (_, i) => [i, `${prefix}${i}`]).flat();
  await client.send('ZADD', 'z', ...members('old'));
  const [, shrinking, added, refilled] = await client.pipeline([
    ['ZREMRANGEBYRANK', 'z', 1, -1],
    ['DEBUG', 'HTSTATS-KEY', 'z', 'full'],
    ['ZADD', 'z', ...members('new')],
    ['DEBUG', 'HTSTATS-KEY', 'z', 'full'],
  ]);
  expect(String(shrinking)).toContain('rehashing target');
  expect(added).toBe(20_000);
  const chains = Array.from(String(refilled).matchAll(/max chain length: (\d+)/g), (match) =>
    Number(match[1]),
  );
  expect(chains.length).toBeGreaterThan(0);
  expect(Math.max(...chains)).toBeLessThan(8);
  expect(await client.send('ZMSCORE', 'z', 'old0', 'old1', 'new19999')).toEqual(['0', null, '19999']);
});

test('a client can list all clients right after ACL LOAD has removed their users and its own', async () => {
  const aclfile = join(temporaryDirectory(), 'users.acl');
  const permanent = 'user default on nopass ~* &* +@all\n';
  writeFileSync(aclfile, `${permanent}user gone on nopass ~* &* +@all\n`);
  const { server, client } = await start(['--aclfile', aclfile]);
  const [blocked, subscribed, loading] = await Promise.all([
    server.connect(),
    server.connect(),
    server.connect(),
  ]);
  for (const each of [blocked, subscribed, loading]) await each.send('AUTH', 'gone', '');
  subscribed.write('SUBSCRIBE channel\r\n');
  await subscribed.readReply();
  blocked.write('BLPOP list 0\r\n');
  await expect.poll(() => infoField(client, 'blocked_clients')).toBe('1');
  writeFileSync(aclfile, permanent);
  loading.write('MULTI\r\nACL LOAD\r\nCLIENT LIST\r\nEXEC\r\n');
  await Promise.all([blocked, subscribed, loading].map((each) => each.closed()));
  expect(String(await client.send('CLIENT', 'LIST')).match(/ user=\w*/g)).toEqual([' user=default']);
});

test('signals do not break a diskless load', async () => {
  const primary = await start(['--repl-diskless-sync-delay', '0', '--rdb-key-save-delay', '2000']);
  const replica = await start(['--repl-diskless-load', 'swapdb']);
  await primary.client.send('DEBUG', 'POPULATE', 500, 'key', 1000);
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  await expect
    .poll(() => {
      process.kill(replica.server.pid, 'SIGALRM');
      return infoField(replica.client, 'master_link_status');
    })
    .toBe('up');
  expect(await replica.client.send('DEBUG', 'DIGEST')).toBe(await primary.client.send('DEBUG', 'DIGEST'));
  expect(await infoField(primary.client, 'sync_full')).toBe('1');
});
