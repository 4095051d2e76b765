/** The tools keep the data and the logins of whole databases. With two shards, database 2 begins on the first. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { prepareConfig } from '../../../src/cli/cluster/local/node-config.js';
import { backedUp, startServer, TestStore } from '../../support/backup.js';
import { type Member, memberOptions } from '../../support/cluster.js';
import { connectTo, say, startWithPorts } from '../../support/database-ports.js';
import { FaultyDisk } from '../../support/faulty-disk.js';
import { freePort } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { addressOf, createCluster, slotCount, startNode, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';
import { inDatabase, wholeOptions } from '../../support/whole-databases.js';

const LIBRARY = "#!lua name=jobs\nserver.register_function('one', function() return 1 end)";
const CACHE = ['--maxmemory', '100mb', '--maxmemory-policy', 'allkeys-lru'];

const twoShards = async (...options: string[]) =>
  (await createCluster(2, 0, ...wholeOptions(), ...options)) as [Member, Member];

async function kvasir(code: number, ...args: (string | number)[]): Promise<string> {
  const result = await new ToolProcess([...KVASIR, ...args], { TMPDIR: temporaryDirectory() }).finish();
  expect(result, result.stdout + result.stderr).toMatchObject({ code });
  return result.stdout + result.stderr;
}

test("imports and restores take a database's port only under that database's number", async () => {
  const store = new TestStore();
  const source = await startServer(store.options);
  await source.client.send('SET', 'new', 1);
  await backedUp(source.client);
  const { server, ports } = await startWithPorts();
  const [own, port] = [`127.0.0.1:${server.port}`, `127.0.0.1:${ports[7]}`];
  const tenant = await connectTo(ports[7]);
  await tenant.send('SET', 'old', 1);

  for (const args of [
    ['import', source.address, port, '--db', 0, '--flush'],
    ['import', source.address, port, '--no-follow', '--flush'],
    ['import', own, port, '--db', '7:0', '--flush'],
    ['import', port, own, '--db', '0:8'],
  ])
    expect(await kvasir(1, ...args)).toContain('this port serves only database 7');
  await expect(store.restore(port, { db: { from: 0, to: 0 }, flush: true })).rejects.toThrow(
    'only database 7',
  );
  expect(await tenant.send('KEYS', '*')).toEqual(['old']);

  expect(await kvasir(0, 'import', source.address, port, '--db', '0:7', '--flush')).toContain(
    'The undo copy has 1 key',
  );
  expect(await tenant.send('KEYS', '*')).toEqual(['new']);
  expect(await kvasir(0, 'cli', '-p', ports[7], '--delete', '--pattern', '*', '--dry-run')).toContain(
    'in database 7 of',
  );

  await (await connectTo(server.port)).send(
    'CONFIG',
    'SET',
    'maxmemory',
    '1gb',
    'database-maxmemory',
    '7 1mb',
  );
  expect(await kvasir(1, 'import', source.address, port, '--db', '0:7')).toContain(
    "Name the server's own port",
  );
});

test('a whole database moves only to a shard with its users, functions and protection', async () => {
  const [source, target] = await twoShards(...CACHE);
  const plan = ['--plan-file', join(temporaryDirectory(), 'plan')];
  const move = (code: number, ...options: string[]) =>
    tool(code, 'move-database', addressOf(source), '--db', 2, '--to', addressOf(target), ...plan, ...options);
  await say(
    source.client,
    'ACL SETUSER t2 on >new db=2 ~* +@all',
    'ACL SETUSER t4 on >other db=4,6 ~* +@all',
  );
  await source.client.send('FUNCTION', 'LOAD', LIBRARY);
  expect(await move(1)).toContain(': user t2, library jobs.');
  expect(
    await tool(1, 'rebalance', addressOf(source), '--weight', `${addressOf(source)}=0`, ...plan),
  ).toContain(': user t2, user t4, library jobs.');

  await target.client.send('FUNCTION', 'LOAD', LIBRARY);
  await say(
    target.client,
    'ACL SETUSER t2 on >old db=2 ~* +@all',
    'ACL SETUSER removed on >pw db=1,2 ~* +@all',
  );
  await say(target.client, 'ACL SETROLE all ~* +@all', 'ACL SETUSER indirect on >pw db=9 role=all');
  expect(await move(1)).toContain(': user t2, role all, user indirect, user removed.');
  await say(target.client, 'ACL SETUSER t2 resetpass >new', 'ACL SETUSER removed off');
  await say(target.client, 'ACL DELUSER indirect', 'ACL DELROLE all');
  await move(0, '--dry-run');

  await source.client.send('CONFIG', 'SET', 'noeviction-databases', '2 4');
  expect(await move(1)).toContain('never evicts from database 2, but');
  await source.client.send('CONFIG', 'SET', 'noeviction-databases', '', 'maxmemory-policy', 'noeviction');
  expect(await move(1)).toContain('never evicts from database 2, but');
  await source.client.send('CONFIG', 'SET', 'maxmemory-policy', 'volatile-lru');
  expect(await move(1)).toContain('evicts only keys with a TTL from database 2, but');
  expect(await slotCount(source)).toBe(8192);
  await target.client.send('CONFIG', 'SET', 'noeviction-databases', '2');
  await move(0);
  expect(await slotCount(source)).toBe(8191);
});

test('form completes a grown server that has no keys left, and gives new nodes its users and protection', async () => {
  const start = () => startNode(...wholeOptions(), ...CACHE, '--repl-diskless-sync-delay', '0');
  const [first, added] = [await start(), await start()];
  await say(
    first.client,
    'CLUSTER ADDSLOTS 4096',
    'CONFIG SET noeviction-databases 2',
    'ACL SETROLE reader ~* +@read db=2',
    'ACL SETUSER t2 on >pw db=2 ~* &* +@all -@dangerous (~log:* +get db=3) role=reader',
  );
  expect(await tool(0, 'form', addressOf(first), addressOf(added), '--replicas', 1)).toContain(
    'gets role reader, user t2',
  );
  expect(await slotCount(first)).toBe(16384);
  const setup = ({ client }: Member) => say(client, 'ACL LIST', 'CONFIG GET noeviction-databases');
  expect(await setup(added)).toEqual(await setup(first));
  expect(await added.client.send('AUTH', 't2', 'pw')).toBe('OK');
});

test('a node that accepts a revoked password or a removed user does not join', async () => {
  const start = () => startNode(...wholeOptions(), '--repl-diskless-sync-delay', '0');
  const [first, added] = [await start(), await start()];
  await say(first.client, 'ACL SETUSER t1 on >new >next db=1', 'ACL SETUSER t2 off >pw db=2');
  await say(
    added.client,
    ...['t1 on >old db=1', 't2 on >pw db=2', 't3 on nopass db=3'].map((user) => `ACL SETUSER ${user}`),
  );
  const form = (code: number) => tool(code, 'form', addressOf(first), addressOf(added), '--replicas', 1);
  const refusal = `accepts logins that ${addressOf(first)} refuses: user t1, user t2, user t3.`;
  expect(await form(1)).toContain(refusal);
  await say(first.client, 'CLUSTER ADDSLOTSRANGE 0 16383');
  await expect.poll(() => first.client.send('SET', 'k', 'v')).toBe('OK');
  expect(await form(1)).toContain(refusal);
  expect(await tool(1, 'add-node', addressOf(added), addressOf(first), '--replica')).toContain(refusal);
  await say(added.client, 'ACL SETUSER t1 resetpass >new', 'ACL DELUSER t2', 'ACL SETUSER t3 off');
  await form(0);
});

test('form gives all nodes the setup of a first node that has no slots', async () => {
  const [first, second] = [await startNode(...wholeOptions()), await startNode(...wholeOptions())];
  await say(first.client, 'ACL SETUSER t1 on >pw db=1 ~* +@all', ['FUNCTION', 'LOAD', LIBRARY]);
  await tool(0, 'form', addressOf(first), addressOf(second));
  expect(await say(second.client, 'AUTH t1 pw', 'SELECT 1', 'FCALL one 0')).toEqual(['OK', 'OK', 1]);
});

test('the tools name a replica that cannot log in to its primary', async () => {
  const nodes = [await startNode(...wholeOptions()), await startNode(...wholeOptions())];
  for (const { client } of nodes) await client.send('CONFIG', 'SET', 'requirepass', 'pw');
  const seed = addressOf(nodes[0]!);
  const warning = `${addressOf(nodes[1]!)} has requirepass but no primaryauth`;
  expect(await tool(0, 'form', ...nodes.map(addressOf), '--replicas', 1, '-a', 'pw')).toContain(warning);
  const output = await kvasir(0, 'cluster', 'check', seed, '-a', 'pw', '--timeout', 3000);
  expect(output).toContain(warning);
  expect(output).toContain('0 of 1 replicas in sync');
});

test('check names a node that cannot write its AOF', async () => {
  const disk = new FaultyDisk();
  const options = [...memberOptions(await freePort()), ...wholeOptions(), '--appendonly', 'yes'];
  const server = await KvasirProcess.launch(disk.directory, options, { env: disk.env });
  onTestFinished(() => server.kill().then(() => disk.remove()));
  await server.ready();
  const client = await connectTo(server.port);
  await client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await expect.poll(() => client.send('SET', 'a', 1)).toBe('OK');
  disk.fail('write', { path: '*.aof', error: 'ENOSPC' });
  client.send('SET', 'a', 2).catch(() => {});
  const observer = await connectTo(server.port);
  await expect.poll(() => observer.send('INFO', 'persistence')).toContain('aof_last_write_status:err');
  expect(await tool(1, 'check', `127.0.0.1:${server.port}`)).toContain('cannot write its AOF');
});

test("a tenant's flush is undone from the backup of its shard alone", async () => {
  const store = new TestStore();
  const [even, odd] = await twoShards(...store.options);
  await backedUp(even.client, odd.client);
  const tenant = await inDatabase(even, 2);
  await say(tenant, 'SET old 1', 'FLUSHDB', 'SET new 1');
  await backedUp(even.client, odd.client);
  const [flush] = (await store.list()).flatMap(({ flushes }) => flushes);
  const at = flush!.time;
  await store.restore(addressOf(even), { at, beforeFlush: true, db: { from: 2, to: 2 }, flush: true });
  expect(await tenant.send('KEYS', '*')).toEqual(['old']);
});

test('kvasir databases lists the whole databases of the shards that are up', async () => {
  const [even, odd] = await twoShards();
  await (await inDatabase(even, 2)).send('SET', 'a', 1);
  await odd.server.kill();
  const output = await kvasir(1, 'databases', addressOf(even));
  expect(output.match(/^ *\d+ .*/gm)).toEqual([expect.stringMatching(/^ *2 +1 /)]);
  expect(output).toContain(`${addressOf(odd)}: could not connect`);
});

test("the ports given to cluster start replace those in a node's file", () => {
  const file = join(temporaryDirectory(), 'kvasir.conf');
  writeFileSync(file, 'database-ports 1-9 6401\ndatabase-tls-ports 1-9 6501\n');
  prepareConfig(file, ['database-ports 1-3 7401']);
  expect(readFileSync(file, 'utf8')).toBe('database-tls-ports 1-9 6501\n');
});
