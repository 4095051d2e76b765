/** An embedded server without a password serves only its own account and root. */
import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { createCluster, createGroup, createServer, type ServerOptions } from 'kvasir';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../support/kvasir.js';
import { RespClient } from '../../support/resp-client.js';
import { ToolProcess } from '../../support/tool-process.js';

const OTHER_ACCOUNT = 65_534;
const PING = 'PING\\r\\n';

async function start(options: ServerOptions = {}) {
  const server = createServer({ loglevel: 'nothing', ...options });
  onTestFinished(() => server.close());
  return { server, port: (await server.listen()).port };
}

/** The first `length` bytes of the answer to a request that this account sends. */
async function answerTo(uid: number, port: number, request = PING, length = 5, host = '127.0.0.1') {
  const script = `trap '' PIPE; exec 3<>/dev/tcp/${host}/${port}; printf '${request}' >&3; head -c ${length} <&3; true`;
  return (await promisify(execFile)('bash', ['-c', script], { uid, cwd: '/' })).stdout;
}

test('the own account is served, also from an IPv6 socket', async () => {
  const { port } = await start();
  for (const host of ['127.0.0.1', '::ffff:127.0.0.1']) {
    const client = await RespClient.connect({ host, port });
    onTestFinished(() => client.close());
    expect(await client.send('PING')).toBe('PONG');
  }
});

describe.skipIf(process.getuid!() !== 0)('another account', () => {
  test.each([false, true])(
    'is refused on the port for clients and on http-port (worker: %s)',
    async (worker) => {
      const http = await freePort();
      const { port } = await start({ worker, 'http-port': http });
      for (const host of ['127.0.0.1', '::ffff:127.0.0.1'])
        expect(await answerTo(OTHER_ACCOUNT, port, PING, 26, host)).toBe('-DENIED Without a password');
      const request = 'GET /metrics HTTP/1.1\\r\\nHost: localhost\\r\\n\\r\\n';
      expect([
        await answerTo(0, http, request, 12),
        await answerTo(OTHER_ACCOUNT, http, request, 12),
      ]).toEqual(['HTTP/1.1 200', 'HTTP/1.1 403']);
    },
  );

  /** As in a rootless container, the namespace shows every other account under the server's own ID. */
  const asNobody = ['unshare', `--map-user=${OTHER_ACCOUNT}`, `--map-group=${OTHER_ACCOUNT}`];

  test.skipIf(spawnSync(asNobody[0]!, [...asNobody.slice(1), 'true']).status !== 0)(
    'is refused by a server in a user namespace',
    async () => {
      const port = await freePort();
      const program = `const server = require('kvasir').createServer({ port: ${port}, loglevel: 'nothing' });
      const script = 'exec 3<>/dev/tcp/127.0.0.1/${port}; printf "${PING}" >&3; head -c 5 <&3';
      server.listen().then(() => {
        require('net').connect(${port}, '127.0.0.1').on('data', (reply) => {
          require('child_process').execFile('bash', ['-c', script], (_, out) => console.log('own', String(reply).trim(), out));
        }).write('${PING}');
      });`;
      await new ToolProcess([...asNobody, process.execPath, '-e', program]).printed('own +PONG +PONG');
      expect(await answerTo(1600, port)).toBe('-DENI');
    },
  );

  test('is refused on failover-port and on the bus', async () => {
    const [port, greeting] = [await freePort(), 'KVpw0123456789abcdef'];
    const group = await createGroup({ replicas: 1, 'failover-port': port });
    onTestFinished(() => group.close());
    expect([await answerTo(0, port), await answerTo(OTHER_ACCOUNT, port)]).toEqual(['+PONG', '-DENI']);
    const cluster = await createCluster({ shards: 1 });
    onTestFinished(() => cluster.close());
    const bus = cluster.servers[0]!.address!.port + 10_000;
    expect([await answerTo(0, bus, greeting, 4), await answerTo(OTHER_ACCOUNT, bus, greeting, 4)]).toEqual([
      'KVpw',
      '',
    ]);
  });

  test('is refused on failover-sentinel-port', async () => {
    const [port, bus, sentinel] = [await freePort(), await freePort(), await freePort()];
    await start({
      port,
      'failover-group': 'g',
      'failover-peers': `127.0.0.1:${port}@${bus}`,
      'cluster-port': bus,
      'failover-sentinel-port': sentinel,
    });
    expect([await answerTo(0, sentinel), await answerTo(OTHER_ACCOUNT, sentinel)]).toEqual([
      '+PONG',
      '-DENI',
    ]);
  });

  test('runs nothing on a connection that it has closed before the server looks', async () => {
    const { server, port } = await start();
    // The server shares this thread, so it cannot accept meanwhile.
    const script = `printf 'SET a 1\\r\\n' >/dev/tcp/127.0.0.1/${port}`;
    expect(spawnSync('bash', ['-c', script], { uid: OTHER_ACCOUNT, cwd: '/' }).status).toBe(0);
    await expect.poll(() => server.call('INFO', 'stats')).toContain('rejected_connections:1');
    expect(await server.call('DBSIZE')).toBe(0);
  });

  test.each<[ServerOptions, string]>([
    [{ bind: '127.0.0.1' }, '+PONG'],
    [{ 'protected-mode': false }, '+PONG'],
    [{ password: 'secret' }, '-NOAU'],
  ])('is an ordinary client with %j', async (options, answer) => {
    expect(await answerTo(OTHER_ACCOUNT, (await start(options)).port)).toBe(answer);
  });
});
