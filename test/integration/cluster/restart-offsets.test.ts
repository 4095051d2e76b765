/** The offsets that a restarted primary under gossip finds in its files. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { addReplica, startMember, up } from '../../support/cluster.js';
import { FaultyDisk } from '../../support/faulty-disk.js';
import { freePort, KvasirProcess } from '../../support/kvasir-process.js';
import { infoField, linked } from '../../support/replication.js';

/** A cluster of one node with an AOF and one key. */
async function startOnFaultyDisk(appendfsync: string) {
  const disk = new FaultyDisk();
  const options = [
    '--cluster-enabled',
    'yes',
    '--cluster-port',
    `${await freePort()}`,
    '--appendonly',
    'yes',
    '--appendfsync',
    appendfsync,
  ];
  const launch = () => KvasirProcess.launch(disk.directory, options, { env: disk.env });
  let server = await launch();
  onTestFinished(async () => {
    await server.kill();
    disk.remove();
  });
  await server.ready();
  const client = await server.connect();
  await client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await expect.poll(() => client.send('SET', 'key', 1)).toBe('OK');
  const written = () => {
    const folder = join(disk.directory, 'appendonlydir');
    const names = readdirSync(folder).filter((name) => name.endsWith('.incr.aof'));
    return readFileSync(join(folder, names.sort().at(-1)!), 'latin1');
  };
  const restart = async () => {
    await server.kill();
    disk.syncAll();
    server = await launch();
    await server.ready();
    return server;
  };
  return { disk, server, client, written, restart };
}

test.each(['rewrite', 'restart'])('the first offset after a %s survives a power loss', async (event) => {
  let { disk, server, client, written, restart } = await startOnFaultyDisk('no');
  if (event === 'rewrite') {
    await client.send('BGREWRITEAOF');
    await expect.poll(() => infoField(client, 'aof_rewrite_in_progress')).toBe('0');
  } else {
    server = await restart();
  }
  await expect.poll(written).toMatch(/(^|#OFFSET:\d+\r\n)#SUM:0:\w+\r\n#OFFSET:\d+\r\n$/);
  await (await server.connect()).send('PING');
  const before = written();
  await server.kill();
  disk.losePower();
  expect(written()).toBe(before);
});

test.each(['always', 'everysec'])(
  'with appendfsync %s, a server starts, serves reads and stops on a full disk',
  async (appendfsync) => {
    const { disk, written, restart } = await startOnFaultyDisk(appendfsync);
    const before = written();
    const full = disk.fill(0, { path: 'appendonlydir/*' });
    const stopped = await restart();
    const reader = await stopped.connect();
    await expect.poll(() => reader.send('GET', 'key')).toBe('1');
    await reader.send('SHUTDOWN').catch(() => {});
    await stopped.logged(/ready to exit/);
    await restart();
    expect(written()).toBe(before);
    full.end();
    await expect.poll(written).toBe(`${before}#SUM:0:a842e0ce8452693a\r\n#OFFSET:0\r\n`);
  },
);

test('with appendfsync always, a write behind an unwritten offset gets no reply', async () => {
  const { disk, restart } = await startOnFaultyDisk('always');
  disk.fill(0, { path: 'appendonlydir/*' });
  const server = await restart();
  const client = await server.connect();
  await expect.poll(() => client.send('GET', 'key')).toBe('1');
  expect(await client.send('SET', 'key', 2).catch(() => 'closed')).toBe('closed');
  await server.logged(/Can't recover from AOF write error/);
});

test('a history begins at the offset of the RDB file, although keys have expired since the save', async () => {
  const options = ['--cluster-node-timeout', '120000', '--repl-ping-replica-period', '3600'];
  const [primary, replica] = [await startMember(...options), await startMember(...options)];
  onTestFinished(async () => {
    for (const { server } of [primary, replica]) await server.kill();
  });
  await primary.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await addReplica(replica, primary);
  await linked(replica.client);
  await up([primary, replica]);
  const conf = () => readFileSync(join(primary.server.directory, 'nodes.conf'), 'latin1');
  await expect.poll(conf).toContain(`slave ${primary.id}`);
  await replica.client.send('CONFIG', 'SET', 'primaryuser', 'unknown', 'primaryauth', 'wrong');
  await primary.client.send('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
  await primary.client.send('SET', 'kept', 1);
  await primary.client.send('SET', 'session', 1, 'PX', 1);
  await primary.client.send('SAVE');
  const saved = Number(await infoField(primary.client, 'master_repl_offset'));
  await sleep(2);
  await primary.server.restart({ crash: true });
  await primary.server.logged(/No replica has newer data/);
  const client = await primary.server.connect();
  expect(Number(await infoField(client, 'master_repl_offset'))).toBeGreaterThan(saved);
  await expect.poll(conf).toContain(`historyStart ${saved} `);
});
