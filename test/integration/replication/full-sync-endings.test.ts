/** A full sync ends with the primary's data, ID and database, whatever happens around its last steps. */
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same, until } from '../../support/replication.js';

const OPTIONS = [
  ...['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'],
  ...['--repl-ping-replica-period', '1000'],
];
const DUAL = ['--dual-channel-replication-enabled', 'yes'];

async function start(...options: string[]) {
  const server = await startKvasir([...OPTIONS, ...options]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

type Node = Awaited<ReturnType<typeof start>>;

const beginFollowing = (replica: Node, primary: Node) =>
  replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
const promote = ({ client }: Node) => client.send('REPLICAOF', 'NO', 'ONE');
const signal = ({ server }: Node, name: NodeJS.Signals) => process.kill(server.pid, name);
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function follow(replica: Node, primary: Node): Promise<void> {
  await beginFollowing(replica, primary);
  await linked(replica.client);
}

/** Starts a dual-channel sync in which the replica stops before its PSYNC. */
async function beginPausedSync(replica: Node, primary: Node): Promise<void> {
  await replica.client.send('DEBUG', 'PAUSE-AFTER-FORK', 1);
  await beginFollowing(replica, primary);
}

async function rdbSent(replica: Node, primary: Node): Promise<void> {
  await replica.server.logged(/about to stop/);
  await primary.server.logged(/RDB transfer completed/);
  await primary.client.send('PING');
  await sleep(100);
}

async function resume(replica: Node): Promise<void> {
  signal(replica, 'SIGCONT');
  await replica.client.send('DEBUG', 'PAUSE-AFTER-FORK', 0);
}

test('a promotion keeps a loaded RDB although the main channel has no reply yet', async () => {
  const [a, b] = await Promise.all([start(...DUAL), start(...DUAL)]);
  await a.client.send('SET', 'k', 'v');
  await beginPausedSync(b, a);
  await rdbSent(b, a);
  signal(a, 'SIGSTOP');
  await resume(b);
  await until(
    'the key',
    () => b.client.send('GET', 'k'),
    (value) => value === 'v',
  );
  await promote(b);
  expect(await b.client.send('GET', 'k')).toBe('v');
});

test('a promotion in the turn in which a small RDB is loaded keeps it', async () => {
  const [a, b] = await Promise.all([start(), start()]);
  await a.client.send('SET', 'k', 'new');
  const other = await b.server.connect();
  // Each DEBUG SLEEP takes one event loop iteration, so each round promotes the replica at a later step of
  // the sync.
  for (let turns = 2; turns < 8; turns++) {
    await b.client.send('SET', 'k', 'old');
    const sent = [beginFollowing(b, a), b.client.send('DEBUG', 'SLEEP', '0.04')];
    await sleep(20);
    for (let i = 0; i < turns; i++) {
      sent.push(b.client.send('DEBUG', 'SLEEP', '0.04'));
      await sleep(40);
    }
    await other.send('REPLICAOF', 'NO', 'ONE');
    await Promise.all(sent);
    await until(
      'the promotion',
      () => promote(b),
      (reply) => reply === 'OK',
    );
    expect(await b.client.send('DBSIZE')).toBe(1);
  }
});

test('a dual-channel replica takes the ID of a primary that was promoted after the snapshot', async () => {
  const [a, b, c] = await Promise.all([start(), start(...DUAL), start(...DUAL)]);
  await follow(b, a);
  await beginPausedSync(c, b);
  await rdbSent(c, b);
  await promote(b);
  await resume(c);
  await linked(c.client);
  expect(await infoField(c.client, 'master_replid')).toBe(await infoField(b.client, 'master_replid'));
});

test('a disconnected replica tells its own dual-channel replica the selected database', async () => {
  const [top, a, b, c] = await Promise.all([start(), start(), start(...DUAL), start(...DUAL)]);
  await follow(a, top);
  await top.client.send('SELECT', 5);
  await top.client.send('SET', 'k', 'v');
  await same(top.client, a.client);
  await follow(b, a);
  await b.client.send('CONFIG', 'SET', 'repl-diskless-sync-delay', 1000, 'primaryauth', 'wrong');
  await beginPausedSync(c, b);
  await b.server.logged(/Delay next BGSAVE/);
  await b.client.send('CLIENT', 'KILL', 'TYPE', 'master');
  await b.client.send('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
  await rdbSent(c, b);
  await b.client.send('CONFIG', 'SET', 'primaryauth', '');
  await linked(b.client);
  await resume(c);
  await linked(c.client);
  await top.client.send('SET', 'later', 'v');
  await same(top.client, c.client);
});

test('writes arrive after a diskless SYNC from a primary without PSYNC', async () => {
  const [a, b] = await Promise.all([start('--rename-command', 'PSYNC', ''), start()]);
  await follow(b, a);
  await a.client.send('SET', 'k', 'v');
  await until(
    'the key',
    () => b.client.send('GET', 'k'),
    (value) => value === 'v',
  );
});

test.each(['disabled', 'swapdb', 'flush-before-load'])(
  'WATCH notices a key that a full sync creates (repl-diskless-load %s)',
  async (mode) => {
    const [a, b] = await Promise.all([start(), start('--repl-diskless-load', mode)]);
    await a.client.send('SET', 'k', 'v');
    const other = await b.server.connect();
    await b.client.send('WATCH', 'k');
    await other.send('WATCH', 'absent');
    await follow(b, a);
    const transaction = [['MULTI'], ['GET', 'k'], ['EXEC']];
    expect((await b.client.pipeline(transaction)).at(-1)).toBeNull();
    expect((await other.pipeline(transaction)).at(-1)).toEqual(['v']);
  },
);
