/** Edge cases of Linux and OpenSSL: descriptors, ACLs, terminals, pipes, keys and clocks. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, KVASIR_SERVER, type KvasirSettings, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';

async function start(options: string[] = [], settings: KvasirSettings = {}) {
  const server = await startKvasir(options, settings);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

function makeDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-system-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

const python = (program: string, ...args: string[]) =>
  execFileSync('python3', ['-c', program, ...args], { encoding: 'utf8' }).trim();
const clusterOptions = async () => ['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`];

test('too many clients leave descriptors for saves and nodes.conf', async () => {
  const options = [...(await clusterOptions()), '--appendonly', 'yes', '--io-threads', '4'];
  const { server, client } = await start(options, { wrapper: ['prlimit', '--nofile=160'] });
  await client.send('PING');
  const sockets = Array.from({ length: 160 }, () => connect(server.port, '127.0.0.1').on('error', () => {}));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  const [refusal] = await Promise.race(sockets.map((socket) => once(socket, 'data')));
  expect(String(refusal)).toBe('-ERR max number of clients reached\r\n');
  expect(await client.send('SAVE')).toBe('OK');
  expect(await client.send('CLUSTER', 'SAVECONFIG')).toBe('OK');
  await server.logged(/Refusing clients below maxclients/);
});

test('CLIENT PAUSE never ends early', async () => {
  const { client } = await start();
  for (let round = 0; round < 30; round++) {
    const began = performance.now();
    await client.send('CLIENT', 'PAUSE', 3);
    // Busy-wait, so that the PING arrives just before the pause ends, when no timer can add a delay.
    while (performance.now() < began + 2.5);
    await client.send('PING');
    expect(performance.now() - began).toBeGreaterThanOrEqual(3);
  }
});

test('a replica that stalls at the end of a diskless sync does not make the server spin', async () => {
  const { server, client } = await start(['--repl-diskless-sync-delay', '0', '--rdbcompression', 'no']);
  const sleeps = () => readFileSync(`/proc/${server.pid}/stat`, 'latin1').includes(') S ');
  // Try growing sizes. At one of them, the sync's last bytes are still in the pipe when the socket's buffers
  // are full.
  for (let key = 0; key < 12; key++) {
    await client.send('SET', key, randomBytes(700_000));
    const replica = connect(server.port, '127.0.0.1');
    replica.write('REPLCONF capa eof\r\n');
    await once(replica, 'data');
    replica.pause().write('PSYNC ? -1\r\n');
    await expect.poll(() => infoField(client, 'connected_slaves')).toBe('1');
    await new Promise((resolve) => setTimeout(resolve, 150));
    await expect.poll(sleeps).toBe(true);
    replica.destroy();
    await expect.poll(() => infoField(client, 'connected_slaves')).toBe('0');
  }
});

test('the server exits with 0 after its terminal has hung up', () => {
  const program = `
import os, pty, subprocess, sys
ours, theirs = pty.openpty()
server = subprocess.Popen(sys.argv[1:], stdin=theirs, stdout=theirs, stderr=theirs)
os.close(theirs)
output = b''
while b'Ready to accept' not in output: output += os.read(ours, 4096)
os.close(ours)
server.terminate()
print(server.wait())`;
  const options = ['--dir', makeDirectory(), '--port', '0', '--unixsocket', 'socket'];
  expect(python(program, process.execPath, KVASIR_SERVER, ...options)).toBe('0');
});

describe('POSIX ACLs', () => {
  /** The owner and user 1234 may read and write. The group may not, although the mode shows 660. */
  const SET = `
import os, struct, sys
entries = [(1, 6, -1), (2, 6, 1234), (4, 0, -1), (16, 6, -1), (32, 0, -1)]
os.setxattr(sys.argv[1], 'system.posix_acl_' + sys.argv[2], struct.pack('<I' + 'HHi' * 5, 2, *sum(entries, ())))`;
  const GET = `
import os, sys
print([os.getxattr(sys.argv[1], name).hex() for name in os.listxattr(sys.argv[1]) if 'posix_acl' in name])`;

  test.each(['access', 'default'])('a replaced file grants what it did before: %s ACL', async (kind) => {
    const directory = makeDirectory();
    const [config, users] = [join(directory, 'kvasir.conf'), join(directory, 'users.acl')];
    for (const file of [config, users]) {
      writeFileSync(file, '', { mode: 0o640 });
      if (kind === 'access') python(SET, file, kind);
    }
    if (kind === 'default') python(SET, directory, kind);
    const access = () => [config, users].map((file) => [statSync(file).mode, python(GET, file)]);
    const before = access();
    const { client } = await start(['--aclfile', users], { config });
    expect([await client.send('CONFIG', 'REWRITE'), await client.send('ACL', 'SAVE')]).toEqual(['OK', 'OK']);
    expect(access()).toEqual(before);
  });
});

describe('TLS', () => {
  const certificates = new Certificates();
  afterAll(() => certificates.remove());
  const [cert, key] = [certificates.path('rsa.crt'), certificates.path('rsa.key')];
  const request = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-subj', '/CN=rsa'];
  execFileSync('openssl', [...request, '-keyout', key, '-out', cert], { stdio: 'pipe' });

  test('a certificate is refused with a key of another type', async () => {
    const { server, client } = await start(certificates.serverOptions(await freePort()));
    expect(await client.send('CONFIG', 'SET', 'tls-cert-file', cert)).toMatchObject({
      message: expect.stringContaining('Unable to update TLS configuration'),
    });
    await server.logged(/it does not match .*rsa\.crt/);
    expect(await client.send('CONFIG', 'SET', 'tls-cert-file', cert, 'tls-key-file', key)).toBe('OK');
  });

  test('the cluster bus works with DHE ciphers', async () => {
    const startNode = async () => {
      const [port, bus] = [await freePort(), await freePort()];
      const { client } = await start([
        ...['--cluster-enabled', 'yes', '--cluster-port', `${bus}`, '--tls-cluster', 'yes'],
        ...[
          '--tls-port',
          `${port}`,
          '--tls-cert-file',
          cert,
          '--tls-key-file',
          key,
          '--tls-ca-cert-file',
          cert,
        ],
        ...['--tls-protocols', 'TLSv1.2', '--tls-ciphers', 'DHE-RSA-AES256-GCM-SHA384'],
      ]);
      return { client, port, bus };
    };
    const [a, b] = [await startNode(), await startNode()];
    await a.client.send('CLUSTER', 'MEET', '127.0.0.1', b.port, b.bus);
    await expect
      .poll(async () => `${await b.client.send('CLUSTER', 'INFO')}`)
      .toContain('cluster_known_nodes:2');
  });
});
