/** The channels of whole databases, and what a user with `db=` can learn of other databases. */
import { expect, onTestFinished, test } from 'vitest';
import { parseInfo } from '../../../src/base/info-text.js';
import { connectTo, say, startWithPorts } from '../../support/database-ports.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import type { RespClient } from '../../support/resp-client.js';

const NO_RIGHT = '-NOPERM No permissions to access database';

async function inDatabase(server: RunningKvasir, db: number): Promise<RespClient> {
  const client = await server.connect();
  await say(client, 'HELLO 3', `SELECT ${db}`);
  return client;
}

async function subscribe(client: RespClient, ...commands: string[]): Promise<RespClient> {
  for (const command of commands) {
    client.write(`${command}\r\n`);
    await client.readPush();
  }
  return client;
}

/** The payloads of the messages so far. */
async function heard(client: RespClient): Promise<unknown[]> {
  await client.send('PING');
  const pushes = await Promise.all(Array.from({ length: client.pendingPushes }, () => client.readPush()));
  return pushes.map((push) => push.at(-1));
}

test('messages, counts and keyspace events stay in a whole database, also on a replica', async () => {
  const options = [
    '--first-whole-database',
    '7',
    '--notify-keyspace-events',
    'E$',
    '--repl-diskless-sync-delay',
    '0',
  ];
  const { server, ports } = await startWithPorts(...options);
  const replica = (await startWithPorts(...options, '--replicaof', '127.0.0.1', `${server.port}`)).server;
  await replica.logged(/Finished with success/);
  const subscribers = await Promise.all(
    [server, replica].flatMap((node) =>
      [0, 1, 7, 8].map(async (db) =>
        subscribe(await inDatabase(node, db), 'SUBSCRIBE news', 'PSUBSCRIBE *e*', 'SSUBSCRIBE shard'),
      ),
    ),
  );
  const [shared, seven] = [await inDatabase(server, 2), await connectTo(ports[7])];
  expect(await say(shared, 'PUBLISH news 2', 'SET key2 1')).toEqual([4, 'OK']);
  expect(await say(seven, 'PUBLISH news 7', 'SPUBLISH shard s7', 'SET key7 1', 'WAIT 1 0')).toEqual([
    2,
    1,
    'OK',
    1,
  ]);
  const expected = [['2', '2', 'key2'], ['2', '2', 'key2'], ['7', '7', 's7', 'key7'], []];
  expect(await Promise.all(subscribers.map(heard))).toEqual([...expected, ...expected]);

  const counts = ['PUBSUB CHANNELS', 'PUBSUB NUMSUB news', 'PUBSUB NUMPAT', 'PUBSUB SHARDCHANNELS'];
  expect(await say(seven, ...counts)).toEqual([['news'], ['news', 1], 1, ['shard']]);
  expect(await say(await inDatabase(server, 9), ...counts)).toEqual([[], ['news', 0], 0, []]);
  const channels = async (client: RespClient) => parseInfo(`${await client.send('INFO')}`).pubsub_channels;
  expect([await channels(seven), await channels(await server.connect())]).toEqual(['1', '3']);
});

test('a subscriber cannot change into or out of a whole database', async () => {
  const { server } = await startWithPorts('--first-whole-database', '7', '--acl-select-database', 'yes');
  await say(await server.connect(), 'ACL SETUSER t8 on >secret db=8 &* +@all');
  const refused = expect.stringContaining('A subscriber cannot change');
  const shared = await subscribe(await inDatabase(server, 0), 'SUBSCRIBE news');
  expect(await say(shared, 'SELECT 1', 'SELECT 7', 'AUTH t8 secret')).toEqual(['OK', refused, refused]);
  const whole = await subscribe(await inDatabase(server, 7), 'SUBSCRIBE news');
  expect(await say(whole, 'SELECT 7', 'SELECT 8', 'SELECT 0', 'RESET')).toEqual([
    'OK',
    refused,
    refused,
    'RESET',
  ]);
  expect(await say(whole, 'SELECT 7', 'PUBLISH news 1')).toEqual(['OK', 0]);
});

test('after a refused SELECT, a transaction runs nothing in the wrong database', async () => {
  const { server } = await startWithPorts();
  const client = await subscribe(await inDatabase(server, 0), 'SUBSCRIBE news');
  const replies = await say(client, 'SET a 1', 'MULTI', 'SELECT 7', 'FLUSHDB', 'SELECT 0', 'INCR a', 'EXEC');
  expect(replies.at(-1)).toMatchObject([
    { message: expect.stringContaining('A subscriber cannot change') },
    { message: 'ERR The command was queued for database 7, but the connection is in database 0' },
    'OK',
    2,
  ]);
});

test("channel commands need the right to the selected database, except to follow Sentinel's", async () => {
  const { server } = await startWithPorts();
  const admin = await server.connect();
  await say(admin, 'ACL SETUSER t7 on >secret db=7 ~* &* +@all');
  const [tenant, follower] = [await server.connect(), await server.connect()];
  for (const client of [tenant, follower]) await say(client, 'AUTH t7 secret');
  const commands = [
    'PUBLISH a 1',
    'PUBLISH +sdown 1',
    'SPUBLISH a 1',
    'SUBSCRIBE +sdown a',
    'PSUBSCRIBE *',
    'SSUBSCRIBE a',
    'PUBSUB CHANNELS',
  ];
  expect(await say(tenant, ...commands)).toEqual(commands.map(() => NO_RIGHT));
  expect(await say(follower, 'SUBSCRIBE +switch-master')).toEqual([['subscribe', '+switch-master', 1]]);
  expect(await say(tenant, 'SELECT 7', 'SUBSCRIBE a')).toEqual(['OK', ['subscribe', 'a', 1]]);

  await say(admin, 'ACL SETUSER t7 resetdbs db=8');
  await tenant.closed();
  expect(await say(follower, 'PING')).toEqual([['pong', '']]);
});

test('without whole databases, channels need no such right, but other databases stay hidden', async () => {
  const server = await startKvasir(['--slowlog-log-slower-than', '0']);
  onTestFinished(() => server.kill());
  const [admin, tenant, monitor] = [await server.connect(), await server.connect(), await server.connect()];
  await say(admin, 'ACL SETUSER t7 on >secret db=7 ~* &* +@all');
  expect(await say(tenant, 'AUTH t7 secret', 'PUBLISH a 1', 'SYNC', 'PSYNC ? -1')).toEqual([
    'OK',
    0,
    NO_RIGHT,
    NO_RIGHT,
  ]);
  await say(monitor, 'AUTH t7 secret', 'MONITOR');
  await say(admin, 'SET a private', 'SELECT 7', 'SET a public');
  expect([await monitor.readReply(), await monitor.readReply()]).toEqual([
    expect.stringContaining('"SELECT"'),
    expect.stringContaining('"public"'),
  ]);
  for (const command of ['SLOWLOG GET -1', 'COMMANDLOG GET -1 slow']) {
    expect(`${await say(tenant, command)}`.match(/private|public/g)).toEqual(['public']);
    expect(`${await say(admin, command)}`.match(/private|public/g)).toEqual(['public', 'private']);
  }
});
