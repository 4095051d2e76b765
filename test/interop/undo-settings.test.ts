/** The parameters that a tool changes for a while, when the target fails over meanwhile. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { endpointOf } from '../../src/cli/access.js';
import { Deployment } from '../../src/cli/import/deployment.js';
import { TemporarySettings } from '../../src/cli/import/temporary-settings.js';
import { startServer } from '../support/backup.js';
import { run } from '../support/moving.js';
import { temporaryDirectory } from '../support/tool-process.js';

/** Raises maxmemory, and returns the warnings of changing it back. */
function whileRaised(port: number, meanwhile: () => Promise<unknown>): Promise<string[]> {
  return Deployment.use(endpointOf({ port, timeout: 10_000 }), async ({ shards }) => {
    const warnings: string[] = [];
    const settings = new TemporarySettings((line) => warnings.push(line));
    expect(await settings.set(shards[0]!, { name: 'maxmemory', value: `${200 << 20}`, usual: '100mb' })).toBe(
      true,
    );
    await meanwhile().finally(() => settings.end());
    return warnings;
  });
}

test.each([true, false])(
  'the configuration file keeps its value; another client rewrites it: %s',
  async (rewrites) => {
    const configFile = join(temporaryDirectory(), 'kvasir.conf');
    writeFileSync(configFile, 'maxmemory 100mb\n');
    const { server, client } = await startServer([], { config: configFile });
    expect(await whileRaised(server.port, () => run(client, rewrites ? 'CONFIG REWRITE' : 'PING'))).toEqual(
      [],
    );
    expect(readFileSync(configFile, 'utf8')).toMatch(rewrites ? /^maxmemory 100mb$/m : /^maxmemory 100mb\n$/);
  },
);

test('another server at the same address is left alone, and the tool warns', async () => {
  const [first, second] = await Promise.all([startServer([]), startServer(['--maxmemory', '300mb'])]);
  let { port } = first.server;
  const proxy = createServer((socket) => {
    const onward = connect(port, '127.0.0.1').on('error', () => {});
    socket.on('error', () => {}).on('close', () => onward.destroy());
    socket.pipe(onward).pipe(socket);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const warnings = await whileRaised((proxy.address() as AddressInfo).port, async () => {
    ({ port } = second.server);
  });
  expect(warnings).toEqual([expect.stringMatching(/Run CONFIG SET maxmemory 100mb.*another process/)]);
  expect(await second.client.send('CONFIG', 'GET', 'maxmemory')).toEqual(['maxmemory', `${300 << 20}`]);
});

test('a server that has restarted with the temporary value gets its own back', async () => {
  const config = join(temporaryDirectory(), 'kvasir.conf');
  writeFileSync(config, 'maxmemory 100mb\n');
  const { server, client } = await startServer([], { config });
  const restart = async () => {
    await run(client, 'CONFIG REWRITE');
    await server.restart();
  };
  expect(await whileRaised(server.port, restart)).toEqual([]);
  expect(readFileSync(config, 'utf8')).toMatch(/^maxmemory 100mb$/m);
});
