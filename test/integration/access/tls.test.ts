/** TLS: clients, replicas and nodes of a cluster over encrypted connections, and certificates that change. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as tlsConnect } from 'node:tls';
import { Redis as IoRedis } from 'ioredis';
import { createClient } from 'redis';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { startMember } from '../../support/cluster.js';
import { runCli } from '../../support/cluster-cli.js';
import { freePort, type RunningKvasir, runKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same, until } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';

const MEGABYTE = 1024 * 1024;

let certificates: Certificates;
let server: RunningKvasir;
let port: number;
let plain: RespClient;

async function startSecure(...options: string[]): Promise<{ server: RunningKvasir; port: number }> {
  const port = await freePort();
  return { server: await startKvasir([...certificates.serverOptions(port), ...options]), port };
}

beforeAll(async () => {
  certificates = new Certificates();
  ({ server, port } = await startSecure());
  plain = await server.connect();
});
afterAll(async () => {
  plain.close();
  await server.stop();
  certificates.remove();
});

const secure = (name: string | null = 'client', at = port) =>
  server.connect({ port: at, tls: certificates.client(name) });

/** The error that a refused client gets. TLS 1.3 reports it after the handshake. */
async function refusal(name: string | null): Promise<string> {
  try {
    const client = await secure(name);
    await client.send('PING');
  } catch (error) {
    return (error as Error).message;
  }
  return '';
}

describe('clients', () => {
  test('an encrypted port beside a plain one, with one data set', async () => {
    const client = await secure();
    expect(await client.send('SET', 'k', 'v')).toBe('OK');
    expect(await plain.send('GET', 'k')).toBe('v');
    expect(await client.send('INFO', 'server')).toContain(`listener2:name=tls,bind=127.0.0.1,port=${port}`);
    client.close();
  });

  test('values and pipelines across record boundaries', async () => {
    const client = await secure();
    const value = Buffer.alloc(10 * MEGABYTE, 'abcdefghijklm');
    await client.send('SET', 'big', value);
    expect(await plain.send('STRLEN', 'big')).toBe(value.length);
    expect((await client.send('GET', 'big')) === value.toString('latin1')).toBe(true);
    // All sizes around a record's 16 KB, so that requests and replies end at every position in one.
    const sizes = Array.from({ length: 200 }, (_, i) => 16_200 + i * 2);
    const set = await client.pipeline(sizes.map((size) => ['SET', `r${size}`, 'x'.repeat(size)]));
    expect(new Set(set)).toEqual(new Set(['OK']));
    const got = (await client.pipeline(sizes.map((size) => ['GET', `r${size}`]))) as string[];
    expect(got.map((reply) => reply.length)).toEqual(sizes);
    const many = await client.pipeline(Array.from({ length: 20_000 }, (_, i) => ['ECHO', i]));
    expect(many.map(Number)).toEqual(Array.from({ length: 20_000 }, (_, i) => i));
    client.close();
  });

  test('input that arrived while the client was blocked is not lost', async () => {
    // Sizes between the input that one loop iteration takes from a client and the size of one socket read.
    for (let size = 32_800; size < 36_800; size += 400) {
      const client = await secure();
      const blocked = client.pipeline([['BLPOP', 'wake', '0'], ['ECHO', 'x'.repeat(size)], ['PING']]);
      await until(
        'blocked clients',
        () => infoField(plain, 'blocked_clients'),
        (n) => n === '1',
      );
      await plain.send('RPUSH', 'wake', 'up');
      expect((await blocked).map((reply) => (reply as string).length)).toEqual([2, size, 4]);
      client.close();
    }
  });

  test('a client that reads late gets all its replies', async () => {
    const client = await secure();
    await plain.send('SET', 'late', Buffer.alloc(MEGABYTE, 'z'));
    client.socket.pause();
    client.write('*2\r\n$3\r\nGET\r\n$4\r\nlate\r\n'.repeat(40));
    // The output exceeds the socket buffers, so the server has to buffer the rest.
    await until(
      'output',
      async () => (await plain.send('CLIENT', 'LIST')) as string,
      (list) => /omem=[1-9].* cmd=get /.test(list),
    );
    client.socket.resume();
    for (let i = 0; i < 40; i++) expect(((await client.readReply()) as string).length).toBe(MEGABYTE);
    client.close();
  });

  test('ioredis and node-redis', async () => {
    const tls = certificates.client();
    const io = new IoRedis({ port, host: '127.0.0.1', tls });
    expect(await io.set('io', '1')).toBe('OK');
    await io.quit();
    const node = createClient({ socket: { port, host: '127.0.0.1', tls: true, ...tls } as object });
    await node.connect();
    expect(await node.get('io')).toBe('1');
    await node.close();
  });

  test('clean shutdown: by the server after QUIT, and by the client', async () => {
    const client = await secure();
    expect(await client.send('QUIT')).toBe('OK');
    // If the server sent no close_notify, this would be an error.
    await client.closed();
    const other = await secure();
    const id = await other.send('CLIENT', 'ID');
    other.socket.end();
    await other.closed();
    expect(await plain.send('CLIENT', 'LIST', 'ID', id as number)).toBe('');
  });
});

describe('client authentication', () => {
  test('admits only clients with a trusted certificate', async () => {
    expect(await refusal(null)).toMatch(/certificate required/);
    expect(await refusal('stranger')).toMatch(/unknown ca/);
    await server.logged(
      /Error accepting a client connection: error:\S+:.*peer did not return a certificate \(addr=/,
    );
    expect(await refusal('client')).toBe('');
  });

  test('tls-auth-clients', async () => {
    await plain.send('CONFIG', 'SET', 'tls-auth-clients', 'optional');
    expect(await refusal(null)).toBe('');
    expect(await refusal('stranger')).toMatch(/unknown ca/);
    await plain.send('CONFIG', 'SET', 'tls-auth-clients', 'no');
    expect(await refusal('stranger')).toBe('');
    await plain.send('CONFIG', 'SET', 'tls-auth-clients', 'yes');
    expect(await refusal(null)).toMatch(/certificate required/);
  });

  test("a name in the certificate selects the client's ACL user", async () => {
    const denied = () => infoField(plain, 'acl_access_denied_tls_cert');
    await plain.send('CONFIG', 'SET', 'requirepass', 'secret');
    await plain.send('AUTH', 'secret');
    expect((await (await secure()).send('PING')) as object).toMatchObject({ message: /^NOAUTH/ });
    await plain.send('CONFIG', 'SET', 'tls-auth-clients-user', 'URI');
    expect(await (await secure()).send('PING')).toBe('PONG');
    expect(await denied()).toBe('0');
    await plain.send('CONFIG', 'SET', 'tls-auth-clients-user', 'CN');
    expect((await (await secure()).send('PING')) as object).toMatchObject({ message: /^NOAUTH/ });
    expect(await denied()).toBe('1');
    await plain.send('CONFIG', 'SET', 'tls-auth-clients-user', 'off', 'requirepass', '');
  });

  test('a client that does not speak TLS is closed', async () => {
    const socket = connect(port, '127.0.0.1');
    // Closed, or reset if the server has not read all its input.
    socket.on('error', () => {});
    socket.write('PING\r\n');
    socket.resume();
    await new Promise((resolve) => socket.on('close', resolve));
    await server.logged(/Error accepting a client connection: error:/);
  });
});

test('peers that stop in the middle of a handshake', async () => {
  const from = server.log.length;
  const hello = Buffer.from([22, 3, 1, 2, 0, 1, 0]);
  const silent = connect(port, '127.0.0.1');
  silent.write(hello);
  const gone = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
  gone.end(hello);
  gone.resume();
  await once(gone, 'close');
  await server.logged(/Error accepting a client connection: error:\S+:.*unexpected eof/, from);
  expect(await refusal('client')).toBe('');
  silent.destroy();
});

describe('configuration', () => {
  const set = (...pairs: string[]) => plain.send('CONFIG', 'SET', ...pairs);
  const failed = (name: string) => ({
    message: `ERR CONFIG SET failed (possibly related to argument '${name}') - Unable to update TLS configuration. Check server logs.`,
  });

  test('invalid settings change nothing', async () => {
    for (const [name, value, line] of [
      ['tls-cert-file', '/none', 'Failed to load certificate: /none: error:'],
      ['tls-key-file', '/none', 'Failed to load private key: /none: error:'],
      ['tls-protocols', 'TLSv9', 'Invalid tls-protocols specified.'],
      ['tls-ciphers', 'none', 'Failed to configure ciphers: none'],
      ['tls-ciphersuites', 'none', 'Failed to configure ciphersuites: none'],
      ['tls-groups', 'none', 'Failed to configure TLS groups: none'],
      ['tls-dh-params-file', certificates.ca, 'failed to read DH params.'],
      ['tls-ca-cert-file', '', 'Either tls-ca-cert-file or tls-ca-cert-dir must be specified'],
    ] as const) {
      const from = server.log.length;
      expect(await set(name, value)).toEqual(failed(name));
      await server.logged(new RegExp(line.replaceAll('.', '\\.')), from);
      expect(await refusal('client')).toBe('');
    }
  });

  test('tls-groups limits the key exchange', async () => {
    const handshake = (ecdhCurve: string) => {
      const socket = tlsConnect({ port, host: '127.0.0.1', ...certificates.client(), ecdhCurve });
      return once(socket, 'secureConnect').finally(() => socket.destroy());
    };
    await set('tls-groups', 'P-384');
    await handshake('P-384:X25519');
    await expect(handshake('X25519')).rejects.toThrow();
    await set('tls-groups', '');
    await handshake('X25519');
  });

  test('protocols and ciphers', async () => {
    const spoken = async () => {
      const socket = tlsConnect({ port, host: '127.0.0.1', ...certificates.client() });
      await once(socket, 'secureConnect');
      const found = [socket.getProtocol(), socket.getCipher().name];
      socket.destroy();
      return found;
    };
    await set('tls-ciphersuites', 'TLS_CHACHA20_POLY1305_SHA256');
    expect(await spoken()).toEqual(['TLSv1.3', 'TLS_CHACHA20_POLY1305_SHA256']);
    await set('tls-protocols', 'TLSv1.2', 'tls-ciphers', 'ECDHE-ECDSA-AES128-GCM-SHA256');
    expect(await spoken()).toEqual(['TLSv1.2', 'ECDHE-ECDSA-AES128-GCM-SHA256']);
    await set('tls-protocols', '', 'tls-ciphers', '', 'tls-ciphersuites', '');
    expect((await spoken())[0]).toBe('TLSv1.3');
  });

  test('ports are opened and closed', async () => {
    const other = await freePort();
    await set('tls-port', `${other}`);
    expect(await (await secure('client', other)).send('PING')).toBe('PONG');
    await expect(secure()).rejects.toThrow('ECONNREFUSED');
    await set('tls-port', '0');
    expect(await infoField(plain, 'tls_server_cert_serial', 'tls')).toBe('none');
    await set('tls-port', `${port}`);
    expect(await refusal('client')).toBe('');
  });

  test('a certificate that is replaced', async () => {
    const { server: other, port: at } = await startSecure('--tls-auto-reload-interval', '1');
    onTestFinished(() => other.stop());
    const control = await other.connect();
    const before = await infoField(control, 'tls_server_cert_serial', 'tls');
    const expires = Number(await infoField(control, 'tls_server_cert_expires_in_seconds', 'tls'));
    expect(expires / 86_400).toBeCloseTo(20, 0);
    const old = await secure('client', at);
    certificates.issue('server', { days: 5 });
    await other.logged(/TLS materials reloaded successfully/);
    expect(await infoField(control, 'tls_server_cert_serial', 'tls')).not.toBe(before);
    expect(await old.send('PING')).toBe('PONG');
    expect(await (await secure('client', at)).send('PING')).toBe('PONG');
    old.close();
    control.close();
  });

  test('the server does not start without a certificate', async () => {
    const { code, stdout } = await runKvasir(['--port', '0', '--tls-port', `${await freePort()}`]);
    expect(code).toBe(1);
    expect(stdout).toMatch(
      /No tls-cert-file configured!\n.*Failed to configure TLS\. Check logs for more info\./,
    );
  });
});

describe('replication', () => {
  test.each(['yes', 'no'])('over TLS, without disk: %s', async (diskless) => {
    const primary = await startSecure(
      '--tls-replication',
      'yes',
      '--repl-diskless-sync',
      diskless,
      '--repl-diskless-sync-delay',
      '0',
    );
    onTestFinished(() => primary.server.stop());
    const replica = await startSecure('--tls-replication', 'yes', '--replicaof', `127.0.0.1 ${primary.port}`);
    onTestFinished(() => replica.server.stop());
    const [from, to] = [await primary.server.connect(), await replica.server.connect()];
    await from.send('SET', 'big', Buffer.alloc(5 * MEGABYTE, 'q'));
    await linked(to);
    await from.pipeline(Array.from({ length: 3000 }, (_, i) => ['SET', `k${i}`, 'x'.repeat(i)]));
    await same(from, to);
    expect(await infoField(from, 'slave0')).toMatch(`port=${replica.port}`);
    from.close();
    to.close();
  });

  test.each([
    ['yes', 'on-empty-db', true],
    ['yes', 'disabled', false],
    ['no', 'on-empty-db', false],
  ])(
    'repl-diskless-sync %s, repl-diskless-load %s: the checksum is left out: %s',
    async (sync, load, skipped) => {
      const { server: primary, port } = await startSecure(
        ...['--tls-replication', 'yes', '--repl-diskless-sync', sync, '--repl-diskless-sync-delay', '0'],
      );
      onTestFinished(() => primary.stop());
      const from = await primary.connect();
      await from.send('SET', 'key', 'value');
      const { server: replica } = await startSecure(
        ...['--tls-replication', 'yes', '--replicaof', `127.0.0.1 ${port}`, '--repl-diskless-load', load],
      );
      onTestFinished(() => replica.stop());
      const to = await replica.connect();
      await linked(to);
      expect(await to.send('GET', 'key')).toBe('value');
      expect(primary.log.includes('while skipping RDB checksum for this transfer')).toBe(skipped);
      expect(replica.log.includes('checksum disabled: skipped checksum for this transfer')).toBe(skipped);
      from.close();
      to.close();
    },
  );
});

describe('a cluster', () => {
  test('the bus, slot migration and the CLI over TLS', async () => {
    const ports = [await freePort(), await freePort(), await freePort()];
    const members = await Promise.all(
      ports.map((port) =>
        startMember(...certificates.serverOptions(port), '--tls-cluster', 'yes', '--tls-replication', 'yes'),
      ),
    );
    onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
    const [a, b, c] = ports.map((port) => `127.0.0.1:${port}`) as [string, string, string];
    const files = ['--cacert', certificates.ca, '--cert', certificates.path('client.crt')];
    const tls = ['--tls', ...files, '--key', certificates.path('client.key')];
    const tool = async (...args: string[]) => {
      const { code, stdout, stderr } = await runCli([...args, ...tls]);
      expect(stderr).toBe('');
      expect(code).toBe(0);
      return stdout;
    };
    await tool('create', a, b, c, '--yes');
    const first = await members[0]!.server.connect({ port: ports[0]!, tls: certificates.client() });
    // k596 is in the first slot, d in slot 11298.
    await first.send('SET', 'k596', 'moves');
    expect(await first.send('GET', 'd')).toEqual({ message: `MOVED 11298 ${c}` });
    // A script sees the same ports as its caller: TLS or plain.
    const script = "return server.call('CLUSTER', 'SLOTS')[1][3][2]";
    expect(await first.send('EVAL', script, 0)).toBe(ports[0]);
    const plain = await members[0]!.server.connect();
    expect(await plain.send('EVAL', script, 0)).toBe(members[0]!.server.port);
    plain.close();
    await tool('reshard', a, '--from', a, '--to', b, '--slots', '5', '--yes');
    expect(await first.send('GET', 'k596')).toEqual({ message: `MOVED 0 ${b}` });
    await tool('reshard', a, '--from', b, '--to', a, '--slots', '5', '--legacy', '--yes');
    expect(await first.send('GET', 'k596')).toBe('moves');
    first.close();
  });
});
