/** The port of a whole database, on a standalone server. */
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { join } from 'node:path';
import { createServer } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { parseInfo } from '../../../src/base/info-text.js';
import { Certificates } from '../../support/certificates.js';
import { connectTo, say, startWithPorts, WHOLE } from '../../support/database-ports.js';
import { freePort, runKvasir } from '../../support/kvasir.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const ONLY_7 = '-ERR This port serves only database 7';
const TENANT = 'ACL SETUSER t7 on >secret db=7 ~* &* +@all -flushall';

test.each([[[]], [['--io-threads', '2', '--io-threads-always-active', 'yes']]])(
  'a connection stays in its database %j',
  async (options) => {
    const { server, ports } = await startWithPorts('--acl-select-database', 'yes', ...options);
    const [admin, client] = [await server.connect(), await connectTo(ports[7])];
    await say(admin, TENANT, 'SET other 1');
    const moves = ['PING', 'SELECT 0', 'SELECT 7', 'RESET', 'AUTH t7 secret', 'SELECT 0', 'AUTH default x'];
    for (const move of moves)
      expect(await say(client, move, 'INCR n')).not.toContainEqual(expect.stringMatching(/^-/));
    expect(await say(client, 'MULTI', 'SELECT 0', 'INCR n', 'EXEC')).toEqual([
      'OK',
      'QUEUED',
      'QUEUED',
      ['OK', 8],
    ]);
    expect(
      await say(client, ['EVAL', 'server.call("SELECT", 0) return server.call("INCR", "n")', '0']),
    ).toEqual([9]);

    const crossing = [
      'SELECT 8',
      'SELECT -1',
      'MOVE n 0',
      'COPY n m DB 8',
      'COPY n m REPLACE DB 7 DB 0',
      'SWAPDB 7 8',
    ];
    expect(await say(client, ...crossing)).toEqual(crossing.map(() => ONLY_7));
    for (const command of crossing) {
      const script = ['EVAL', 'return server.pcall(unpack(ARGV))', '0', ...command.split(' ')];
      expect(await say(client, script)).toEqual([expect.stringContaining(ONLY_7)]);
    }
    expect(await say(client, 'COPY n m DB 7', 'GET other')).toEqual([1, null]);
    expect(await say(admin, 'KEYS *', 'SELECT 7', 'GET n')).toEqual([['other'], 'OK', '9']);
  },
);

test('FLUSHALL is checked and logged as FLUSHDB', async () => {
  const { server, ports } = await startWithPorts('--appendonly', 'yes', '--appendfsync', 'always');
  const [admin, client] = [await server.connect(), await connectTo(ports[7])];
  await say(admin, TENANT, 'SET other 1');
  await say(client, 'AUTH t7 secret');
  const ways = [
    ['FLUSHALL'],
    ['flushall ASYNC'],
    ['MULTI', 'FLUSHALL', 'EXEC'],
    [['EVAL', 'server.call("FLUSHALL")', '0']],
  ];
  for (const way of ways) expect((await say(client, 'SET a 1', ...way, 'DBSIZE')).at(-1)).toBe(0);

  // A request that has waited is looked up again.
  await say(admin, 'CLIENT PAUSE 100 WRITE');
  expect(await say(client, 'FLUSHALL', 'FLUSHALL')).toEqual(['OK', 'OK']);
  const folder = join(server.directory, 'appendonlydir');
  const logs = readdirSync(folder).map((name) => readFileSync(join(folder, name), 'latin1'));
  expect(logs.join('').match(/flush\w+/gi)).toEqual(Array(6).fill('flushdb'));
  await say(admin, 'ACL SETUSER t7 -flushdb');
  expect(await say(client, 'FLUSHALL')).toEqual([expect.stringMatching(/^-NOPERM .* 'flushdb'/)]);
  await server.restart({ crash: true });
  expect(await say(await server.connect(), 'GET other')).toEqual(['1']);
});

test('without FLUSHDB there is no FLUSHALL', async () => {
  const { ports } = await startWithPorts('--rename-command', 'flushdb', '');
  expect(await say(await connectTo(ports[7]), 'FLUSHALL')).toEqual([
    expect.stringContaining('unknown command'),
  ]);
});

test('only the users of the database are logged in', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  for (const name of ['t7', 't8']) certificates.issue(name);
  const tlsPort = await freePort();
  const { server, ports } = await startWithPorts(
    ...certificates.serverOptions(await freePort()),
    ...['--database-tls-ports', `7 ${tlsPort}`, '--tls-auth-clients-user', 'CN'],
  );
  const admin = await server.connect();
  await say(admin, TENANT, 'ACL SETUSER t8 on >secret db=8 ~* +@all', 'ACL SETUSER default db=0,8');
  const [noAuth, noRight] = [expect.stringMatching(/^-NOAUTH/), expect.stringMatching(/^-NOPERM/)];
  const client = await connectTo(ports[7]);
  expect(await say(client, 'PING', 'GET a', 'AUTH t8 secret', 'HELLO 3 AUTH t8 secret', 'INFO')).toEqual([
    noAuth,
    noAuth,
    noRight,
    noRight,
    noAuth,
  ]);
  expect(await say(client, 'AUTH t7 secret', 'GET a', 'RESET', 'GET a')).toEqual([
    'OK',
    null,
    'RESET',
    noAuth,
  ]);
  expect(await say(await connectTo(ports[8]), 'GET a')).toEqual([null]);
  for (const [name, reply] of [
    ['t7', 't7'],
    ['t8', noAuth],
  ])
    expect(await say(await connectTo(tlsPort, { tls: certificates.client(name) }), 'ACL WHOAMI')).toEqual([
      reply,
    ]);
  expect(`${await admin.send('ACL', 'LOG', 1)}`).toMatch(/reason,database,.*object,7,username,t8/);
});

test('commands for the whole server are refused, whatever the user may do', async () => {
  const { ports } = await startWithPorts('--enable-debug-command', 'yes');
  const client = await connectTo(ports[7]);
  const refused = [
    ...[
      'FUNCTION LOAD x',
      'FUNCTION DELETE x',
      'FUNCTION FLUSH',
      'FUNCTION RESTORE x',
      'SCRIPT FLUSH',
      'MEMORY PURGE',
    ],
    ...[
      'CONFIG SET hz 5',
      'ACL SETUSER x',
      'CLIENT KILL ID 1',
      'CLIENT PAUSE 1',
      'MONITOR',
      'SLOWLOG GET',
      'SYNC',
    ],
    ...['REPLICAOF no one', 'DEBUG SLEEP 0', 'BGSAVE', 'SHUTDOWN NOSAVE', 'CLIENT TRACKING ON BCAST'],
  ];
  for (const command of refused)
    expect(await say(client, command), command).toEqual([
      expect.stringContaining('not allowed on the port of a database'),
    ]);
  expect(await say(client, 'CONFIG GET hz', 'FUNCTION LIST', 'CLIENT TRACKING ON')).toEqual([
    ['hz', '10'],
    [],
    'OK',
  ]);
});

test('INFO and CLIENT LIST show one database, and no replica', async () => {
  const { server, ports } = await startWithPorts(
    '--maxmemory-policy',
    'allkeys-lru',
    '--noeviction-databases',
    '7',
    '3',
  );
  const replica = await startWithPorts('--replicaof', '127.0.0.1', `${server.port}`);
  const [admin, seven, eight] = [
    await server.connect(),
    await connectTo(ports[7]),
    await connectTo(ports[8]),
  ];
  await say(admin, 'CONFIG SET repl-diskless-sync-delay 0');
  for (const client of [admin, seven, eight]) await say(client, 'SET a 1');
  const onReplica = await connectTo(replica.ports[7]);
  await expect.poll(() => say(onReplica, 'GET a')).toEqual(['1']);

  const text = `${await seven.send('INFO', 'all')}`;
  expect(text.match(/^# .*/gm)).toEqual(`${await admin.send('INFO', 'all')}`.match(/^# .*/gm));
  expect(text.match(/^(db(stats_)?|slave)\d+/gm)).toEqual(['db7', 'dbstats_7']);
  expect(parseInfo(text)).toMatchObject({
    maxmemory_policy: 'noeviction',
    noeviction_databases: '7',
    connected_slaves: '0',
  });
  expect(parseInfo(`${await eight.send('INFO')}`).maxmemory_policy).toBe('allkeys-lru');
  expect(await seven.send('ROLE')).toEqual(['master', expect.any(Number), []]);
  expect(`${await seven.send('CLIENT', 'LIST')}`.match(/ db=\d+/g)).toEqual([' db=7']);
  expect(await say(seven, `CLIENT TRACKING ON REDIRECT ${await eight.send('CLIENT', 'ID')}`)).toEqual([
    expect.stringContaining('does not exist'),
  ]);
  expect(await say(onReplica, 'CLIENT CAPA redirect', 'SET a 2')).toEqual([
    'OK',
    expect.stringMatching(/^-READONLY/),
  ]);
});

test('a header selects a whole database, and is an error otherwise', async () => {
  const { server } = await startWithPorts();
  const answer = async (...pieces: string[]) => {
    const client = await connectTo(server.port);
    const { socket } = client;
    let received = '';
    socket.removeAllListeners('data').on('data', (bytes) => (received += bytes));
    for (const piece of pieces) {
      socket.write(piece);
      await say(await server.connect(), 'PING');
    }
    socket.end();
    await client.closed();
    return received;
  };
  expect(await answer('*', 'db 1', '2\r', '\n', 'CLIENT INFO\r\n')).toMatch(/^\+\$\d+\r\n.* db=12 /);
  expect(await answer('*', '1\r\n$4\r\nPING\r\n')).toBe('+PONG\r\n');
  for (const db of [0, 16])
    expect(await answer(`*db ${db}\r\nSET a 1\r\n`)).toMatch(/^-ERR Database \d+ is not whole[^\n]*\n$/);
  for (const header of ['*db x', '*db 123456', '*db ', 'PING\r\n*db 7'])
    expect(await answer(`${header}\r\n`)).toContain('Protocol error');
  expect(await answer('*db 7')).toBe('');
  expect(await say(await server.connect(), 'DBSIZE')).toEqual([0]);
});

test('the ports follow a change of bind', async () => {
  const { server, ports } = await startWithPorts();
  expect(await (await server.connect()).send('CONFIG', 'SET', 'bind', '127.0.0.2')).toBe('OK');
  expect(await say(await connectTo(ports[7], { host: '127.0.0.2' }), 'PING')).toEqual(['PONG']);
  await expect(connectTo(ports[7])).rejects.toThrow('ECONNREFUSED');
});

test('a port that cannot be used stops the start, with a message that names it', async () => {
  const taken = createTcpServer().listen(0, '127.0.0.1');
  onTestFinished(() => void taken.close());
  await once(taken, 'listening');
  const { port: takenPort } = taken.address() as AddressInfo;
  const [port, other] = [await freePort(), await freePort()];
  const cases: [string, string][] = [
    [`--database-ports 7 ${takenPort}`, `Failed listening on port ${takenPort} (database 7)`],
    [`--database-ports 1-3 ${port - 1}`, `gives database 2 port ${port}, which is also port`],
    [`--database-ports 1 ${other} 2 ${other}`, `port ${other}, which is also that of database 1`],
    [`--database-ports 1 ${other} --failover-group g --cluster-port ${other}`, 'also the port of the bus'],
    [`--database-ports 0-2 ${other}`, 'names database 0, which is not whole'],
    [`--database-ports 15-16 ${other}`, 'names database 16, but the highest is 15'],
    [`--database-tls-ports 1 ${other}`, 'database-tls-ports needs tls-port'],
    ['--database-ports 1 0', 'only an embedded server'],
    ['--database-ports 1-9 65530', 'would end above 65535'],
    ['--database-ports 1-9999999999 1', 'cannot be whole'],
    ['--database-ports 6401', 'pairs of databases and their first port'],
  ];
  for (const [options, message] of cases) {
    const args = ['--port', `${port}`, '--bind', '127.0.0.1', ...WHOLE, ...options.split(' ')];
    const { code, stdout, stderr } = await runKvasir(args, { cwd: temporaryDirectory() });
    expect([code, stdout + stderr]).toEqual([1, expect.stringContaining(message)]);
  }
});

test.each([false, true])('an embedded server gives the URL of each port (worker: %s)', async (worker) => {
  await using server = createServer({ worker, 'first-whole-database': 1, 'database-ports': '1-2 0' });
  expect(() => server.databaseUrl(1)).toThrow();
  await server.listen();
  const url = new URL(server.databaseUrl(2));
  expect(url.href).toMatch(/^redis:\/\/127\.0\.0\.1:\d+\/2$/);
  await say(await connectTo(Number(url.port)), 'SET a 1');
  expect(await server.call('INFO', 'keyspace')).toContain('db2:keys=1');
  expect(() => server.databaseUrl(3)).toThrow('Database 3 has no port');
});
