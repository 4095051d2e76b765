/** The ports that a group opens obey the server's network settings. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { type GroupNode, startGroup } from '../../support/group.js';
import { freePort } from '../../support/kvasir-process.js';

test('bind-source-addr, bind and timeout', async () => {
  const [relay, sentinel] = [await freePort(), await freePort()];
  const options = [
    '--bind',
    '127.0.0.1',
    '--failover-port',
    `${relay}`,
    '--failover-sentinel-port',
    `${sentinel}`,
  ];
  const [node] = (await startGroup(1, ...options)) as [GroupNode];
  await node.send('CONFIG', 'SET', 'bind-source-addr', '127.0.0.3');
  const client = await node.connect({ port: relay });
  expect(await client.send('CLIENT', 'INFO')).toContain(' addr=127.0.0.3:');
  client.close();

  await node.send('CONFIG', 'SET', 'bind', '127.0.0.1 127.0.0.2', 'timeout', 1);
  const accepts = async (port: number) => {
    const socket = connect(port, '127.0.0.2');
    await once(socket, 'connect');
    return socket.destroy().destroyed;
  };
  for (const port of [node.busPort, sentinel]) await expect.poll(() => accepts(port)).toBe(true);
  await once(connect(sentinel, '127.0.0.1').resume(), 'close');
});
