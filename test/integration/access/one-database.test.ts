/** A user with `db=`: where it begins, and what it can learn of other databases. */
import { expect, test } from 'vitest';
import { startServer } from '../../support/backup.js';
import { startHttpServer } from '../../support/http.js';
import { run, startTool } from '../../support/moving.js';
import type { RespClient } from '../../support/resp-client.js';
import { createCluster } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

const NO_DATABASE = { message: 'NOPERM No permissions to access database' };

const databaseOf = async (client: RespClient) =>
  Number(/ db=(\d+)/.exec(`${await client.send('CLIENT', 'INFO')}`)![1]);

test('with acl-select-database, a login selects the only database of its user', async () => {
  const { server, client: admin } = await startServer([]);
  await run(admin, 'ACL SETROLE seventh db=7 ~* +@all');
  const loginAs = async (...rules: string[]) => {
    await run(admin, ['ACL', 'SETUSER', 'app', 'reset', 'on', '>pw', ...rules]);
    const client = await server.connect();
    await run(client, 'SELECT 2', 'AUTH app pw');
    return databaseOf(client);
  };
  expect(await loginAs('db=7', '+@all')).toBe(2);
  await run(admin, 'CONFIG SET acl-select-database yes');
  expect(await loginAs('db=7', '+@all')).toBe(7);
  expect(await loginAs('db=0', '+@all')).toBe(0);
  expect(await loginAs('role=seventh')).toBe(7);
  expect(await loginAs('(db=7 +@all)', '(db=7 +get)')).toBe(7);
  for (const rules of [
    ['+@all'],
    ['db=7,8', '+@all'],
    ['db=7', '+@all', '(db=8 +get)'],
    ['db=7', '+@all', '(+get)'],
    ['db=99', '+@all'],
  ])
    expect(await loginAs(...rules), `${rules}`).toBe(2);
});

test('HELLO, RESET and a new connection select it too, and a failed login does not', async () => {
  const { server, client } = await startServer(['--acl-select-database', 'yes']);
  await run(client, 'ACL SETUSER app on >pw db=7 ~* +@all', 'ACL SETUSER default db=3');
  const fresh = await server.connect();
  expect(await databaseOf(fresh)).toBe(3);
  await fresh.send('AUTH', 'app', 'wrong');
  expect(await databaseOf(fresh)).toBe(3);
  await run(fresh, 'HELLO 2 AUTH app pw', 'SET k v');
  expect(await fresh.send('INFO', 'keyspace')).toContain('db7:keys=1');
  await run(fresh, 'RESET');
  expect(await databaseOf(fresh)).toBe(3);
});

test('a login as a user of several databases returns to the selected one', async () => {
  const { server, client } = await startServer(['--acl-select-database', 'yes']);
  await run(client, 'ACL SETUSER app on >pw db=7 ~* +@all', 'ACL SETUSER admin on >pw ~* +@all');
  await run(client, 'AUTH app pw', 'AUTH admin pw');
  expect(await databaseOf(client)).toBe(0);
  const source = (await startServer([])).client;
  const migrate = (user: string) =>
    source.send('MIGRATE', '127.0.0.1', server.port, 'k', 3, 5000, 'COPY', 'REPLACE', 'AUTH2', user, 'pw');
  await run(source, 'SET k v');
  await run(client, 'SELECT 3', 'AUTH app pw', 'AUTH admin pw');
  expect(await databaseOf(client)).toBe(3);
  expect(await migrate('admin')).toBe('OK');
  expect(await migrate('app')).toMatchObject({ message: expect.stringContaining('NOPERM') });
});

test('the keys of a slot are listed and counted only in a permitted database', async () => {
  const [{ server, client: admin }] = await createCluster(1, 0, '--cluster-databases', '8');
  await run(admin, 'SET k other', 'SELECT 3', 'SET {k}own 1', 'ACL SETUSER app on >pw db=3 ~* +@all');
  const slot = Number(await admin.send('CLUSTER', 'KEYSLOT', 'k'));
  const client = await server.connect();
  await run(client, 'AUTH app pw');
  const read = () =>
    client.pipeline([
      ['CLUSTER', 'GETKEYSINSLOT', slot, 10],
      ['CLUSTER', 'COUNTKEYSINSLOT', slot],
    ]);
  expect(await read()).toMatchObject([NO_DATABASE, NO_DATABASE]);
  await run(client, 'SELECT 3');
  expect(await read()).toEqual([['{k}own'], 1]);
});

test('INFO has only the rows of permitted databases, also in a script', async () => {
  const { server, client: admin } = await startServer([]);
  for (const db of [0, 1, 7, 10]) await run(admin, `SELECT ${db}`, 'SET k v');
  await run(admin, 'ACL SETUSER app on >pw db=1,7 ~* +@all');
  const client = await server.connect();
  await run(client, 'AUTH app pw', 'SELECT 7');
  const rows = (text: unknown) => `${text}`.match(/^db\d+(?=:)/gm);
  for (const command of ['INFO', 'INFO everything', ['EVAL', 'return server.call("INFO")', 0]])
    expect(rows((await run(client, command))[0])).toEqual(['db1', 'db7']);
  expect(rows(await admin.send('INFO'))).toEqual(['db0', 'db1', 'db7', 'db10']);
});

test('the tools do not take its database for database 0', async () => {
  const user = ['app on >pw db=7 ~* +@all'];
  const { server, api } = await startHttpServer({ 'acl-select-database': true, user, port: 0 });
  const address = `127.0.0.1:${server.address.port}`;
  const tool = (...args: string[]) => startTool([...args, '--user', 'app', '-a', 'pw']).ended;
  await startTool(['cli', '-u', `redis://app:pw@${address}`, 'SET', 'k', 'v']).ended;
  const keys = (db: number) => api('keys', { db, pattern: '*', type: '', cursor: '' }, { auth: 'app:pw' });
  await expect(keys(0)).rejects.toThrow(/^403 NOPERM/);
  const refused = { code: 1, output: expect.stringContaining(NO_DATABASE.message) };
  expect(await tool('cli', '-u', `redis://${address}`, '--delete', '--pattern', '*', '--yes')).toMatchObject(
    refused,
  );
  expect(await tool('import', address, '--check')).toMatchObject(refused);
  expect((await keys(7)).keys).toHaveLength(1);
});

test('the shell selects a database 0 that is named, and otherwise stays where the login leads', async () => {
  const { server, client } = await startServer(['--acl-select-database', 'yes']);
  await run(client, 'ACL SETUSER app on >pw db=7 ~* +@all', 'SELECT 7', 'SET own v');
  const url = `redis://app:pw@127.0.0.1:${server.port}`;
  const cli = (...args: string[]) => new ToolProcess([...KVASIR, 'cli', '-u', ...args]);
  const refused = { code: 1, stderr: expect.stringContaining(NO_DATABASE.message) };
  for (const mode of [['FLUSHDB'], ['--scan'], ['--bigkeys']])
    expect(await cli(url, '-n', '0', ...mode).exited).toMatchObject(refused);
  expect(await cli(`${url}/0`, 'FLUSHDB').exited).toMatchObject(refused);
  const script = cli(url);
  script.child.stdin.end('SELECT 0\nFLUSHDB\n');
  expect(await script.exited).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('SELECT has failed'),
  });
  expect(await cli(url, '--scan').exited).toMatchObject({ code: 0, stdout: 'own\n' });
});

test('a user who may not run SELECT can name database 0', async () => {
  const { server, client } = await startServer([]);
  await run(client, 'ACL SETUSER app on >pw ~* +get', 'SET k v');
  const cli = new ToolProcess([
    ...KVASIR,
    'cli',
    '-u',
    `redis://app:pw@127.0.0.1:${server.port}/0`,
    'GET',
    'k',
  ]);
  expect(await cli.exited).toMatchObject({ code: 0, stdout: 'v\n' });
});
