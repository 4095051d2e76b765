/** `kvasir cli --delete`. */
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Member } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import type { RespArgument, RespClient } from '../../support/resp-client.js';
import { addressOf, createCluster, route, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';
import { findValkeyServer, startValkey } from '../../support/valkey.js';

const valkey = findValkeyServer();
const cli = (port: number, ...args: RespArgument[]) =>
  new ToolProcess([...KVASIR, 'cli', '-p', port, ...args.map(String)]);
const remove = (port: number, ...args: RespArgument[]) =>
  cli(port, '--delete', '--pattern', 'old:*', ...args);
const failure = (text: RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });
const sets = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => ['SET', prefix + i, 1]);

async function start(program?: string) {
  const server = await (program === undefined ? startKvasir() : startValkey(program, []));
  onTestFinished(() => server.stop());
  const client: RespClient = await server.connect();
  await client.pipeline([...sets('old:', 1500), ...sets('kept:', 500)]);
  return { port: server.port, client };
}

describe.each([
  ['Kvasir', undefined],
  ['Valkey', valkey],
])('on %s', (name, program) => {
  test.skipIf(name === 'Valkey' && !valkey)('names are bytes, and only a yes deletes', async () => {
    const { port, client } = await start(program);
    for (const key of ['old:a kept:1', 'old:\'"', 'old:\nkept:2', 'old:\x1b[2J\xff'])
      await client.send('SET', Buffer.from(key, 'latin1'), 1);
    const counted = await remove(port, '--dry-run', '--yes').finish();
    expect(counted).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^Found 1504 keys.*\n( {2}"old:.*\n){10} {2}and 1494 more\n$/),
    });
    const escaped = await cli(port, '--delete', '--quoted-pattern', '"*\\xff"', '--dry-run').finish();
    expect(escaped.stdout).toContain('  "old:\\x1b[2J\\xff"\n');
    for (const answer of ['', 'y\n', 'no\n']) expect((await remove(port).finish(answer)).code).toBe(1);
    expect(await client.send('DBSIZE')).toBe(2004);
    expect(await remove(port).finish('yes\r\n')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('Deleted 1504 keys'),
    });
    expect(await client.send('DBSIZE')).toBe(500);
    expect(await remove(port).finish()).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^Found 0 keys.*\.\n$/),
    });
  });

  test.skipIf(name === 'Valkey' && !valkey)(
    'a replica is refused, or with -c leads to its primary',
    async () => {
      const [primary, replica] = await Promise.all([start(program), start(program)]);
      await primary.client.send('CONFIG', 'SET', 'repl-diskless-sync-delay', 1000, 'shutdown-timeout', 0);
      await replica.client.send('FLUSHALL');
      await replica.client.send('REPLICAOF', '127.0.0.1', primary.port);
      expect(await remove(replica.port, '--yes').finish()).toMatchObject(failure(/is a replica.*Nothing/s));
      expect(await remove(replica.port, '--yes', '-c').finish()).toMatchObject(failure(/Name its primary/));
      await primary.client.send('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
      await expect.poll(() => replica.client.send('INFO').then(String)).toContain('master_link_status:up');
      expect(await remove(replica.port, '--yes', '-c').finish()).toMatchObject({
        code: 0,
        stdout: expect.stringMatching(`^Deleted 1500 keys .*:${primary.port}:`),
      });
      expect(await primary.client.send('DBSIZE')).toBe(500);
    },
  );
});

test('options that are incomplete delete nothing, and -n chooses the database', async () => {
  const { port, client } = await start();
  for (const args of [[], ['--pattern', ''], ['--quoted-pattern', '""']])
    expect(await cli(port, '--delete', '--yes', ...args).finish()).toMatchObject(
      failure(/needs a --pattern/),
    );
  expect(await remove(port, '--yes', '--pattern', 'kept:*').finish()).toMatchObject(failure(/one pattern/));
  expect(await cli(port, '--delete', '--yes', '--pattern', '[^\ufffd]*').finish()).toMatchObject(
    failure(/not UTF-8/),
  );
  expect(await remove(port, '--yes', 'old:2').finish()).toMatchObject(failure(/takes no command/));
  expect(await cli(port, '--dry-run', 'del', 'old:1').finish()).toMatchObject(failure(/need --delete/));
  expect(await remove(port, '--yes', '-n', 99).finish()).toMatchObject(failure(/out of range/));
  expect((await remove(port, '--yes', '-n', 1).finish()).stdout).toMatch(/^Deleted 0 keys .* database 1 /);
  expect(await client.send('DBSIZE')).toBe(2000);
});

test('the ACL applies to each key, and two commands are enough', async () => {
  const { port, client } = await start();
  await client.send('ACL', 'SETUSER', 'tenant', 'on', '>pw', '~old:1*', '+scan', '+unlink');
  await client.send('ACL', 'SETUSER', 'reader', 'on', '>pw', '~*', '+@read');
  const as = (user: string) => remove(port, '--yes', '--user', user, '-a', 'pw').finish();
  expect(await as('reader')).toMatchObject(failure(/NOPERM.*unlink/));
  expect(await as('tenant')).toMatchObject({
    ...failure(/Kept 889 keys/),
    stdout: expect.stringMatching(/^Deleted 611 keys/),
  });
  expect(await client.send('DBSIZE')).toBe(2000 - 611);
});

test('it shows its progress, and after Ctrl+C how many keys are gone', async () => {
  const { port, client } = await start();
  const slow = remove(port, '--yes', '--count', 1, '-i', 0.2);
  await expect.poll(() => slow.stderr).toMatch(/Deleted \d+ keys? so far/);
  const ended = await slow.kill('SIGINT');
  expect(ended).toMatchObject(failure(/Interrupted.*incomplete/s));
  expect(ended.stdout).toContain(`Deleted ${2000 - Number(await client.send('DBSIZE'))} key`);
});

describe('in a cluster', () => {
  const sizeOf = async (nodes: readonly Member[]) =>
    (await Promise.all(nodes.map(({ client }) => client.send('DBSIZE')))).reduce<number>(
      (sum, n) => sum + Number(n),
      0,
    );

  test('it covers every primary, also from a replica, unless a slot is open or a primary is down', async () => {
    const nodes = await createCluster(2, 1);
    const [first, second, replica] = nodes as [Member, Member, Member];
    await route([first, second], [...sets('old:', 1000), ...sets('old:{tag}', 100), ...sets('kept:', 50)]);
    await second.client.send('CLUSTER', 'SETSLOT', 0, 'IMPORTING', first.id);
    expect(await remove(first.server.port, '--yes').finish()).toMatchObject(failure(/slot 0 is open/));
    await second.client.send('CLUSTER', 'SETSLOT', 0, 'STABLE');
    expect(await sizeOf([first, second])).toBe(1150);
    expect(await remove(replica.server.port, '--yes').finish()).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^Deleted 1100 keys .* 2 primaries/),
    });
    await second.server.kill();
    const size = await sizeOf([first]);
    const all = cli(first.server.port, '--delete', '--pattern', '*', '--yes');
    expect(await all.finish()).toMatchObject(failure(/could not connect.*Nothing was deleted/s));
    expect(await sizeOf([first])).toBe(size);
  });

  test('it fails if a slot is moving, or moves during the scan', async () => {
    const [first, second] = (await createCluster(2, 0, '--enable-debug-command', 'yes')) as [Member, Member];
    await route([first, second], sets('old:', 400));
    await first.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
    await first.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 0, 9, 'NODE', second.id);
    expect(await remove(first.server.port, '--yes').finish()).toMatchObject(failure(/slots 0-9 are moving/));
    await first.client.send('CLUSTER', 'CANCELSLOTMIGRATIONS');
    await first.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 0);

    const slow = remove(first.server.port, '--yes', '--count', 10, '-i', 0.05);
    await expect.poll(() => sizeOf([first, second]), { interval: 5 }).toBeLessThan(400);
    slow.child.kill('SIGSTOP');
    try {
      await tool(
        0,
        'reshard',
        addressOf(first),
        '--from',
        second.id,
        '--to',
        first.id,
        '--slots',
        100,
        '--yes',
      );
    } finally {
      slow.child.kill('SIGCONT');
    }
    expect(await slow.finish()).toMatchObject(failure(/mov(ed|ing).*incomplete/s));
  });
});
