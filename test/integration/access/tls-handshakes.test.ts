/**
 * TLS handshakes run on worker threads. Tests events during a handshake in progress, and the choice of key
 * exchange.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';

const certificates = new Certificates();
afterAll(() => certificates.remove());
const openssl = (...args: string[]) =>
  execFileSync('openssl', args, { cwd: certificates.directory, encoding: 'utf8', stdio: 'pipe' }).trim();

async function start(options: string[] = [], env: NodeJS.ProcessEnv = {}) {
  const port = await freePort();
  const server = await startKvasir([...certificates.serverOptions(port), ...options], { env });
  onTestFinished(() => server.kill());
  return { server, port, admin: await server.connect() };
}

/** Sends one request. Resolves to the reply, or to 'closed'. */
function ask(socket: Duplex, request = 'PING'): Promise<string> {
  onTestFinished(() => void socket.destroy());
  socket.on('error', () => {}).write(`${request}\r\n`);
  return new Promise((resolve) => {
    socket.once('data', (reply) => resolve(`${reply}`.trim()));
    socket.once('close', () => resolve('closed'));
  });
}

const dial = (port: number, options: ConnectionOptions = {}) =>
  connectTls({ host: '127.0.0.1', port, ...certificates.client(), ...options });

/**
 * Resolves when the server has answered the ClientHello. The answer reaches the client only when `finish` is
 * called.
 */
async function halfHandshake(port: number, options: ConnectionOptions, request?: string) {
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  const relay = new Duplex({ read() {}, write: (chunk, _, done) => void socket.write(chunk, () => done()) });
  const reply = ask(connectTls({ ecdhCurve: 'X25519:P-256', ...options, socket: relay }), request);
  await once(socket, 'readable');
  return {
    finish() {
      socket.on('data', (chunk) => relay.push(chunk)).on('close', () => relay.destroy());
      return reply;
    },
  };
}

describe.each(['TLSv1.2', 'TLSv1.3'] as const)('between the flights of %s', (maxVersion) => {
  test('a handshake ends under the trust that is configured by then', async () => {
    const { server, port, admin } = await start();
    const finishAfter = async (name: string | null, change: string[], request?: string) => {
      const handshake = await halfHandshake(port, { ...certificates.client(name), maxVersion }, request);
      expect(await admin.send('CONFIG', 'SET', ...change)).toBe('OK');
      return handshake.finish();
    };
    expect(await finishAfter('client', ['tls-session-cache-size', '5'])).toBe('+PONG');
    expect(await finishAfter('client', ['tls-ca-cert-file', certificates.path('stranger.crt')])).toBe(
      'closed',
    );
    await server.logged(/Error accepting a client connection: the client certificate is no longer trusted/);

    await admin.send('CONFIG', 'SET', 'tls-ca-cert-file', certificates.ca, 'tls-auth-clients', 'no');
    expect(await finishAfter(null, ['tls-auth-clients', 'optional'])).toBe('+PONG');
    expect(await finishAfter(null, ['tls-auth-clients', 'yes'])).toBe('closed');

    await admin.send('ACL', 'SETUSER', 'client', 'on', '+@all');
    expect(await finishAfter('client', ['tls-auth-clients-user', 'CN'], 'ACL WHOAMI')).toMatch(/client$/);
    expect(await finishAfter('client', ['tls-auth-clients-user', 'off'], 'ACL WHOAMI')).toMatch(/default$/);
    expect(await finishAfter('client', ['tls-port', '0'])).toBe('+PONG');
  });
});

/**
 * Starts a server whose first handshake blocks inside OpenSSL until `release`, because its CA file is a FIFO.
 * With one CPU the server has one handshake thread, so all later handshakes wait.
 */
async function startStuck(...options: string[]) {
  const folder = mkdtempSync(certificates.path('authorities-'));
  const port = await freePort();
  const cpu = /Cpus_allowed_list:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'latin1'))![1]!;
  const server = await startKvasir([
    ...certificates.serverOptions(port),
    ...['--tls-ca-cert-file', certificates.path('stranger.crt'), '--tls-ca-cert-dir', folder],
    ...['--server-cpulist', cpu, ...options],
  ]);
  onTestFinished(() => server.kill());
  const admin = await server.connect();
  const file = join(folder, `${openssl('x509', '-hash', '-noout', '-in', certificates.ca)}.0`);
  execFileSync('mkfifo', [file]);
  const socket = dial(port);
  const stuck = ask(socket);
  let fifo = -1;
  // Opening the FIFO fails until the server has opened it for reading.
  await expect.poll(() => (fifo = openSync(file, constants.O_WRONLY | constants.O_NONBLOCK))).toBeDefined();
  rmSync(file);
  writeFileSync(file, readFileSync(certificates.ca));
  const release = () => {
    writeSync(fifo, readFileSync(certificates.ca));
    closeSync(fifo);
  };
  const clients = () => infoField(admin, 'connected_clients');
  const kill = (peer: Socket) => admin.send('CLIENT', 'KILL', `127.0.0.1:${peer.localPort}`);
  return { server, port, admin, socket, stuck, release, clients, kill };
}

describe('while a thread is inside a handshake', () => {
  test('PING is served during a reconnect storm, most of which stays in the listen backlog', async () => {
    const { port, admin, stuck, release, clients } = await startStuck();
    const hello = await new Promise<Buffer>((resolve) => {
      connectTls({ socket: new Duplex({ read() {}, write: resolve }), ecdhCurve: 'X25519' });
    });
    const storm: Socket[] = [];
    onTestFinished(() => {
      for (const socket of storm) socket.destroy();
    });
    for (let i = 0; i < 150; i++) {
      const socket = connect(port, '127.0.0.1');
      storm.push(socket);
      await new Promise((resolve) => socket.write(hello, resolve));
      expect(await admin.send('PING')).toBe('PONG');
    }
    expect(Number(await clients())).toBeLessThan(70);
    const answered = Promise.all(storm.map((socket) => once(socket, 'data')));
    release();
    expect(await stuck).toBe('+PONG');
    await answered;
    expect(await clients()).toBe('152');
  });

  test('CLIENT KILL ends running and queued handshakes at once, and leaks no descriptor', async () => {
    const { server, port, admin, socket, stuck, release, clients, kill } = await startStuck();
    const sockets = () =>
      readdirSync(`/proc/${server.pid}/fd`).filter((fd) =>
        statSync(`/proc/${server.pid}/fd/${fd}`, { throwIfNoEntry: false })?.isSocket(),
      ).length;
    const before = sockets();
    const second = dial(port);
    const queued = ask(second);
    await expect.poll(clients).toBe('3');
    expect([await kill(socket), await kill(second)]).toEqual(['OK', 'OK']);
    expect([await stuck, await queued]).toEqual(['closed', 'closed']);
    // The blocked handshake must not read from or write to these new connections.
    const next = [await server.connect(), await server.connect()];
    release();
    expect(await ask(dial(port), 'QUIT')).toBe('+OK');
    for (const client of next) expect(await client.send('QUIT')).toBe('OK');
    await expect.poll(sockets).toBe(before - 1);
    expect(await admin.send('PING')).toBe('PONG');
  });

  test('handshakes count against maxclients and end at the timeout', async () => {
    const { port, admin, stuck, release, clients } = await startStuck('--maxclients', '3');
    const queued = ask(dial(port));
    await expect.poll(clients).toBe('3');
    expect(await ask(dial(port))).toBe('closed');
    await admin.send('CONFIG', 'SET', 'timeout', '1');
    await expect.poll(clients).toBe('1');
    await admin.send('CONFIG', 'SET', 'timeout', '0');
    expect([await stuck, await queued]).toEqual(['closed', 'closed']);
    release();
    expect(await ask(dial(port))).toBe('+PONG');
  });

  test('a change of trust applies to it', async () => {
    const { admin, stuck, release } = await startStuck();
    expect(await admin.send('CONFIG', 'SET', 'tls-ca-cert-dir', '')).toBe('OK');
    release();
    expect(await stuck).toBe('closed');
  });

  test('it ends while a script keeps the server busy', async () => {
    const { server, port, admin, stuck, release } = await startStuck('--busy-reply-threshold', '1');
    const script = (await server.connect()).send('EVAL', 'while true do end', 0);
    await expect.poll(() => admin.send('PING')).toMatchObject({ message: expect.stringMatching(/^BUSY/) });
    release();
    expect(await stuck).toMatch(/^-BUSY/);
    expect(await ask(dial(port), 'SCRIPT KILL')).toBe('+OK');
    await script;
  });

  test('SHUTDOWN closes its connection and waits for the thread', async () => {
    const { server, admin, stuck, release } = await startStuck();
    admin.write('SHUTDOWN NOSAVE\r\n');
    expect(await stuck).toBe('closed');
    release();
    expect(await server.exit()).toEqual([0, null]);
  });
});

test.each([
  ['is closed', 'await server.close()'],
  ['is running at exit', 'process.exit(0)'],
])('an embedded server with handshakes in flight %s', async (_, ending) => {
  const port = await freePort();
  const options = {
    dir: certificates.directory,
    save: '',
    'tls-port': port,
    'tls-cert-file': certificates.path('server.crt'),
    'tls-key-file': certificates.path('server.key'),
    'tls-ca-cert-file': certificates.ca,
  };
  const program = `
    import { once } from 'node:events';
    import { createServer } from 'kvasir';
    const server = await createServer(${JSON.stringify(options)});
    console.log('ready');
    await once(process.stdin.resume(), 'end');
    ${ending};`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  await once(child.stdout, 'data');
  // The most expensive group keeps the threads busy.
  const replies = Array.from({ length: 30 }, () => ask(dial(port, { ecdhCurve: 'P-521' })));
  await Promise.race(replies);
  child.stdin.end();
  expect(await exited).toEqual([0, null]);
  for (const reply of await Promise.all(replies)) expect(['+PONG', 'closed']).toContain(reply);
});

describe('the key exchange', () => {
  async function startWithGroups(groups: string, ...options: string[]) {
    const file = certificates.path('openssl.cnf');
    writeFileSync(
      file,
      `nodejs_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nGroups = ${groups}\n`,
    );
    const { port, admin } = await start(options, { OPENSSL_CONF: file });
    const groupFor = async (ecdhCurve: string, more: ConnectionOptions = {}) => {
      const socket = dial(port, { ecdhCurve, ...more });
      expect(await ask(socket)).toBe('+PONG');
      return (socket.getEphemeralKeyInfo() as { name: string }).name;
    };
    return { groupFor, admin };
  }

  test('uses a cheap group if the client has one', async () => {
    const { groupFor } = await startWithGroups('P-384:P-521:P-256:X25519');
    expect(await groupFor('P-384:X25519:P-256')).toBe('X25519');
    expect(await groupFor('P-521:P-256')).toBe('prime256v1');
    expect(await groupFor('P-256:X25519')).toBe('prime256v1');
    expect(await groupFor('P-384')).toBe('secp384r1');
  });

  test("uses no group that OpenSSL's configuration excludes", async () => {
    expect(await (await startWithGroups('P-384')).groupFor('P-384:P-256:X25519')).toBe('secp384r1');
    expect(await (await startWithGroups('P-384:P-256')).groupFor('P-384:X25519:P-256')).toBe('prime256v1');
  });

  test('does not limit the curves of client certificates', async () => {
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-384', '-nodes', '-keyout', 'p384.key'];
    openssl('req', '-x509', ...key, '-subj', '/CN=p384', '-out', 'p384.crt');
    const trust = ['--tls-ca-cert-file', certificates.path('p384.crt')];
    const { groupFor, admin } = await startWithGroups('X25519:P-256:P-384', ...trust);
    const client = certificates.client('p384');
    expect(await groupFor('P-384:X25519:P-256', client)).toBe('X25519');
    expect(await groupFor('P-384:P-256:X25519', { ...client, maxVersion: 'TLSv1.2' })).toBe('secp384r1');
    await admin.send('CONFIG', 'SET', 'tls-protocols', 'TLSv1.2');
    expect(await groupFor('P-384:P-256:X25519', client)).toBe('secp384r1');
  });
});
