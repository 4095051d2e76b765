/** failover-sentinel-port */

import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { TLS_REFUSED } from '../../support/errors.js';
import { errorOf, NAME, primaryAmong, startGroup, startWith } from '../../support/group.js';
import { freePort } from '../../support/kvasir.js';
import { RespClient } from '../../support/resp-client.js';

test('the port is a Sentinel with its own login and channels, and no data', async () => {
  const { nodes, ports } = await startWith('--failover-sentinel-port', (node) => {
    node.password = 'data';
    return ['--requirepass', 'data'];
  });
  const [primary, replica, third] = nodes;
  const port = ports.get(replica)!;
  const open = await RespClient.connect({ port });
  expect(await open.send('INFO')).toMatch(
    new RegExp(`redis_mode:sentinel.*status=ok,address=${primary.address},slaves=2,sentinels=3`, 's'),
  );
  expect(await open.send('INFO', 'all')).toMatch(/uptime_in_seconds:\d+\r.*connected_clients:1\r/s);
  expect(await open.send('ROLE')).toEqual(['sentinel', [NAME]]);
  const others = (await open.send('SENTINEL', 'SENTINELS', NAME)) as string[][];
  expect(others.map((one) => Number(one[one.indexOf('port') + 1])).sort()).toEqual(
    [ports.get(primary), ports.get(third)].sort(),
  );
  for (const line of [
    'GET a',
    'CONFIG GET *',
    'PUBLISH +switch-master x',
    'SENTINEL RESET *',
    'sentinel|myid',
  ])
    expect(errorOf(await open.send(...line.split(' ')))).toMatch(/^ERR unknown/);
  expect(errorOf(await open.send('SENTINEL'))).toMatch(/wrong number/);
  await open.send('AUTH', 'default', '');
  expect(errorOf(await open.send('SENTINEL', 'FAILOVER', NAME))).toMatch(/^NOPERM/);
  expect(errorOf(await primary.send('SENTINEL', 'MASTERS'))).toMatch(/data port/);

  const redis = new Redis({ name: NAME, sentinels: [{ host: '127.0.0.1', port }], password: 'data' });
  expect(await redis.incr('a').finally(() => redis.disconnect())).toBe(1);

  await replica.send('CONFIG', 'SET', 'failover-sentinel-password', 'watch');
  const admin = await RespClient.connect({ port });
  expect(errorOf(await admin.send('AUTH', 'data'))).toMatch(/^WRONGPASS/);
  for (const line of ['HELLO 3', 'INFO', 'SUBSCRIBE a', 'SENTINEL MASTERS'])
    expect(errorOf(await admin.send(...line.split(' ')))).toMatch(/^NOAUTH/);
  expect(await admin.send('HELLO', 2, 'AUTH', 'default', 'watch')).toContain('sentinel');

  expect(await open.send('SUBSCRIBE', '+switch-master')).toEqual(['subscribe', '+switch-master', 1]);
  expect(await open.send('PSUBSCRIBE', '+sw*')).toEqual(['psubscribe', '+sw*', 2]);
  expect(await open.send('PING')).toEqual(['pong', '']);
  expect(await admin.send('SENTINEL', 'FAILOVER', NAME)).toBe('OK');
  const next = await primaryAmong([replica, third]);
  const event = ['+switch-master', `${NAME} 127.0.0.1 ${primary.port} 127.0.0.1 ${next.port}`];
  expect(await open.readReply()).toEqual(['message', ...event]);
  expect(await open.readReply()).toEqual(['pmessage', '+sw*', ...event]);
  expect(await open.send('UNSUBSCRIBE')).toEqual(['unsubscribe', '+switch-master', 1]);
});

test("the port accepts valkey-go's handshake", async () => {
  const port = await freePort();
  await startGroup(1, '--failover-sentinel-port', `${port}`);
  const client = await RespClient.connect({ port });
  await client.send('HELLO', 3);
  for (const line of ['TRACKING ON OPTIN', 'NO-TOUCH ON', 'NO-EVICT ON', 'CAPA redirect', 'TRACKING off'])
    expect(await client.send('CLIENT', ...line.split(' '))).toBe('OK');
  expect(errorOf(await client.send('CLIENT', 'NO-TOUCH', 'maybe'))).toMatch(/syntax/);
});

test('a client that found no usable replica gets an event, although it subscribes after their return', async () => {
  const { nodes, ports } = await startWith('--failover-sentinel-port', () => ['--replica-announced', 'no']);
  const [primary, replica] = nodes;
  const client = await RespClient.connect({ port: ports.get(primary)! });
  const replicas = () => client.send('SENTINEL', 'REPLICAS', NAME);
  expect(await replicas()).toEqual([]);
  await replica.send('CONFIG', 'SET', 'replica-announced', 'yes');
  await expect.poll(replicas).toHaveLength(1);
  await client.send('SUBSCRIBE', '+slave');
  expect(await client.readReply()).toEqual([
    'message',
    '+slave',
    expect.stringContaining(`slave ${replica.address} `),
  ]);
});

test('with tls-cluster, the port checks certificates and names the TLS port', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const [port, tlsPort] = [await freePort(), await freePort()];
  const [node] = await startGroup(
    1,
    ...certificates.serverOptions(tlsPort),
    '--tls-cluster',
    'yes',
    '--failover-sentinel-port',
    `${port}`,
  );
  const ask = async (name: string | null) =>
    (await RespClient.connect({ port, tls: certificates.client(name) })).send(
      'SENTINEL',
      'GET-MASTER-ADDR-BY-NAME',
      NAME,
    );
  expect(await ask('client')).toEqual(['127.0.0.1', `${tlsPort}`]);
  await expect(ask(null)).rejects.toThrow(TLS_REFUSED);
  await expect(ask('stranger')).rejects.toThrow(TLS_REFUSED);
  await node!.send('CONFIG', 'SET', 'tls-auth-clients', 'no');
  expect(await ask(null)).toHaveLength(2);
});

test('the port starts no failover for a stranger if SENTINEL is renamed', async () => {
  const port = await freePort();
  await startGroup(1, '--failover-sentinel-port', `${port}`, '--rename-command', 'SENTINEL', 'secret');
  const client = await RespClient.connect({ port });
  expect(errorOf(await client.send('SENTINEL', 'FAILOVER', NAME))).toMatch(/^NOPERM/);
});
