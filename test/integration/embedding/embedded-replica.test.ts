/** A replica inside an application. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createGroup, createServer, type ReplicaState } from 'kvasir';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startMember } from '../../support/cluster.js';
import { startEmbedded, startReplicaOf, temporaryDir } from '../../support/embedded.js';
import { freePort } from '../../support/kvasir-process.js';

describe.each([false, true])('worker: %s', (worker) => {
  test('it refuses reads until it has a copy, and reports when that is stale', async () => {
    const primary = await startEmbedded({ dir: temporaryDir(), 'repl-diskless-sync-delay': 1000 });
    const { port } = primary.address!;
    await primary.call('SET', 'k', 'v');
    const replica = createServer({ worker, replicaof: ['127.0.0.1', port], loglevel: 'nothing' });
    onTestFinished(() => replica.close());
    const states: (ReplicaState | undefined)[] = [];
    await replica.on('replicaState', (state) => states.push(state)).listen();
    expect([replica.replicaState, primary.replicaState]).toEqual(['syncing', undefined]);
    await expect(replica.call('GET', 'k')).rejects.toMatchObject({ code: 'MASTERDOWN' });
    await primary.call('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
    await replica.synced();
    expect(await replica.call('GET', 'k')).toBe('v');
    await primary.close();
    await expect.poll(() => replica.replicaState).toBe('stale');
    expect(await replica.call('GET', 'k')).toBe('v');
    await replica.call('REPLICAOF', 'NO', 'ONE');
    await expect.poll(() => states).toEqual(['syncing', 'current', 'stale', undefined]);
  });

  test('close() ends the wait for a primary that is down', async () => {
    const replica = await startEmbedded({ worker, replicaof: ['127.0.0.1', await freePort()] });
    const ended = expect(replica.synced()).rejects.toMatchObject({ code: 'ERR_SERVER_NOT_RUNNING' });
    await replica.close();
    await ended;
  });
});

test('the copy in its files is stale until it has reconnected', async () => {
  const primary = await startEmbedded();
  await primary.call('SET', 'k', 'v');
  const replica = await startReplicaOf(primary, { dir: temporaryDir() });
  await replica.synced();
  await replica.close();
  await primary.close();
  await replica.listen();
  expect([replica.replicaState, replica.callSync('GET', 'k')]).toEqual(['stale', 'v']);
});

test('Sentinel may promote it only with files and a fixed port, and options override both defaults', async () => {
  const replicaof = ['127.0.0.1', await freePort()];
  const settings = async (options: object) => {
    const replica = await startEmbedded({ replicaof, ...options });
    const get = (name: string) => replica.callSync<string[]>('CONFIG', 'GET', name)[1];
    return [get('replica-priority'), get('replica-serve-stale-data')];
  };
  expect(await settings({ port: await freePort() })).toEqual(['0', 'no']);
  expect(await settings({ dir: temporaryDir() })).toEqual(['0', 'no']);
  expect(await settings({ dir: temporaryDir(), port: await freePort() })).toEqual(['100', 'no']);
  expect(await settings({ 'slave-priority': 100, 'replica-serve-stale-data': true })).toEqual(['100', 'yes']);
});

test("it follows a group's primary through failover-port", async () => {
  const port = await freePort();
  const group = await createGroup({ 'failover-port': port, 'repl-diskless-sync-delay': 0 });
  onTestFinished(() => group.close());
  await group.call('SET', 'k', 'before');
  const replica = await startEmbedded({ replicaof: ['127.0.0.1', port] });
  await replica.synced();
  expect(replica.callSync('GET', 'k')).toBe('before');
  await group.faults.failover(0);
  await group.call('SET', 'k', 'after');
  await expect.poll(() => replica.call('GET', 'k')).toBe('after');
  // The group's writes do not wait for it.
  await replica.call('CLIENT', 'PAUSE', 600_000, 'WRITE');
  expect(await group.call('SET', 'k', 'last')).toBe('OK');
  expect(replica.callSync('GET', 'k')).toBe('after');
});

test('a plain FAILOVER passes over it', async () => {
  const primary = await startEmbedded({ 'repl-diskless-sync-delay': 0 });
  await (await startReplicaOf(primary)).synced();
  await primary.call('SET', 'k', 'v');
  await primary.call('WAIT', 1, 0);
  await expect(primary.call('FAILOVER')).rejects.toThrow('replica-priority above 0');
  const standby = await startReplicaOf(primary, { 'replica-priority': 1 });
  await standby.synced();
  await primary.call('FAILOVER');
  await expect.poll(() => standby.replicaState).toBeUndefined();
});

test.each(['+@all', '+psync +replconf +ping'])(
  "it refuses a cluster's node as its primary, as a user with %s",
  async (rules) => {
    const node = await startMember();
    onTestFinished(() => node.server.kill());
    await node.client.send('ACL', 'SETUSER', 'copy', 'on', '>secret', ...rules.split(' '));
    const logfile = join(temporaryDir(), 'log');
    const replica = await startEmbedded({
      replicaof: ['127.0.0.1', node.server.port],
      primaryuser: 'copy',
      primaryauth: 'secret',
      logfile,
      loglevel: 'warning',
    });
    await expect.poll(() => readFileSync(logfile, 'utf8')).toContain('lacks the keys of the other shards');
    await expect(replica.call('GET', 'k')).rejects.toMatchObject({ code: 'MASTERDOWN' });
  },
);
