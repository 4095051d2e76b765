/** The standalone server under signals, supervisors, crashes, unusual files and untrusted peers. */
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { BUILD, KVASIR_VERSION } from '../../../src/base/version.js';
import { Framer, MAX_CONTROL_MESSAGE, MAX_DATA_MESSAGE } from '../../../src/bus/wire/framer.js';
import { LIGHT, MessageType } from '../../../src/bus/wire/wire.js';
import { Certificates } from '../../support/certificates.js';
import { freePort, type KvasirSettings, startKvasir } from '../../support/kvasir.js';
import { infoField, linked } from '../../support/replication.js';
import { SANITIZED } from '../../support/sanitized.js';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kvasir-process-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
});

function file(name: string, content: string | Buffer) {
  writeFileSync(join(dir, name), content);
  return join(dir, name);
}

async function start(options: string[] = [], settings: KvasirSettings = {}) {
  const server = await startKvasir(['--enable-debug-command', 'yes', ...options], settings);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  client.socket.on('error', () => {});
  return { server, client };
}

async function startNode(options: string[] = [], settings: KvasirSettings = {}) {
  const bus = await freePort();
  return {
    bus,
    ...(await start(['--cluster-enabled', 'yes', '--cluster-port', `${bus}`, ...options], settings)),
  };
}

test.skipIf(SANITIZED)('scripts and memory statistics work without a free file descriptor', async () => {
  const { server, client } = await start();
  const rss = async () => Number(await infoField(client, 'used_memory_rss'));
  await expect.poll(rss).toBeGreaterThan(0);
  execFileSync('prlimit', [`--pid=${server.pid}`, '--nofile=3:']);
  const source = `redis.call('set', 'a', ARGV[1]) collectgarbage('count')
    return redis.call('incrby', 'b', #redis.call('get', 'a'):rep(2))`;
  expect(await client.send('EVAL', source, 0, Buffer.alloc(20e6))).toBe(40e6);
  // The allocator and the resident set are sampled together.
  await expect.poll(async () => Number(await infoField(client, 'allocator_allocated'))).toBeGreaterThan(20e6);
  expect(await rss()).toBeGreaterThan(0);
});

test('repl-disable-tcp-nodelay applies to replicas that connect afterwards', async () => {
  const library = join(dir, 'nodelay-log.so');
  execFileSync('cc', [
    '-shared',
    '-fPIC',
    join(import.meta.dirname, '../../support/nodelay-log.c'),
    '-o',
    library,
  ]);
  const env = { LD_PRELOAD: `${process.env.LD_PRELOAD ?? ''} ${library}`, NODELAY_LOG: file('nodelay', '') };
  const { server, client } = await start(['--repl-diskless-sync-delay', '0'], { env });
  const { client: replica } = await start();
  for (const [setting, nodelay] of [
    ['no', '1'],
    ['yes', '0'],
  ] as const) {
    await client.send('CONFIG', 'SET', 'repl-disable-tcp-nodelay', setting);
    await replica.send('REPLICAOF', '127.0.0.1', server.port);
    await linked(replica);
    const [, fd] = / fd=(\d+)/.exec(`${await client.send('CLIENT', 'LIST', 'TYPE', 'replica')}`)!;
    const calls = readFileSync(env.NODELAY_LOG, 'latin1').split('\n');
    expect(calls.findLast((call) => call.startsWith(`${fd} `))).toBe(`${fd} ${nodelay}`);
    await replica.send('REPLICAOF', 'NO', 'ONE');
    await expect.poll(() => infoField(client, 'connected_slaves')).toBe('0');
  }
});

test('SIGUSR2 and an exception outside the server end nothing', async () => {
  const preload = file('preload.cjs', "process.on('SIGWINCH', () => { throw new Error('stray'); });");
  const { server, client } = await start([], { nodeFlags: ['--require', preload] });
  process.kill(server.pid, 'SIGUSR2');
  process.kill(server.pid, 'SIGWINCH');
  await server.logged(/Internal error in the process: Error: stray/);
  expect(await client.send('PING')).toBe('PONG');
});

describe('the crash report', () => {
  test('has the version, function names, INFO and the command', async () => {
    const { server, client } = await start();
    await client.send('SET', 'k', 'v');
    client.write('DEBUG SEGFAULT\r\n');
    await server.logged(/KVASIR BUG REPORT END/);
    expect(server.log).toContain(`Kvasir ${KVASIR_VERSION} (commit ${BUILD.sha}`);
    expect(server.log).toMatch(
      /#\d+ \S*DebugBinding.*used_memory:[1-9].*cmdstat_set:calls=1.*db0:keys=1.*argv\[0\]: 'DEBUG'/s,
    );
  });

  test('can be turned off while the server runs', async () => {
    const { server, client } = await start();
    await client.send('CONFIG', 'SET', 'crash-log-enabled', 'no');
    client.write('DEBUG SEGFAULT\r\n');
    expect(await server.exit()).toEqual([null, 'SIGSEGV']);
    expect(server.log).not.toContain('BUG REPORT');
  });

  test('is written for a fatal exception', async () => {
    const preload = file(
      'preload.cjs',
      `
      const now = Date.now;
      process.on('SIGWINCH', () => {
        Date.now = () => { if (new Error().stack.includes('NodesFile.save')) throw new Error('bug'); return now(); };
        console.log('armed');
      });`,
    );
    const { server, client } = await startNode([], { nodeFlags: ['--require', preload] });
    process.kill(server.pid, 'SIGWINCH');
    await server.logged(/armed/);
    client.write('CLUSTER ADDSLOTS 1\r\n');
    expect(await server.exit()).toEqual([1, null]);
    expect(server.log).toMatch(/REPORT START.*Kvasir.*Error: bug.*used_memory:.*REPORT END/s);
  });
});

test('DEBUG CONFIG-REWRITE-FORCE-ALL and DEBUG RESTART keep the users', async () => {
  const config = file('kvasir.conf', 'user alice on >secret +ping\n');
  const { server, client } = await start([], { config, nodeFlags: ['--no-deprecation'] });
  expect(await client.send('DEBUG', 'CONFIG-REWRITE-FORCE-ALL')).toBe('OK');
  expect(readFileSync(config, 'utf8')).toContain('user alice on');
  client.write('DEBUG RESTART\r\n');
  await server.logged(/bye bye.*Ready to accept/s);
  expect(await (await server.connect()).send('AUTH', 'alice', 'secret')).toBe('OK');
});

test.each([
  ['UTF-8 with a mark and CRLF', (text: string) => `\ufeff${text.replaceAll('\n', '\r\n')}`],
  ['UTF-16LE', (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le')],
  [
    'UTF-16BE with CR',
    (text: string) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r')}`, 'utf16le').swap16(),
  ],
])('files in %s are read', async (_, encode) => {
  const id = 'a'.repeat(40);
  file('users.acl', encode('user alice on >sécret +@all\n'));
  file(
    'nodes.conf',
    encode(`${id} :0@0 myself,master - 0 0 0 connected\n\nvars currentEpoch 0 lastVoteEpoch 0\n`),
  );
  const config = file(
    'kvasir.conf',
    encode(`include ${file('more.conf', encode('hz 17\n'))}\naclfile users.acl\n`),
  );
  const { client } = await startNode(['--dir', dir], { config });
  expect(await client.send('AUTH', 'alice', Buffer.from('sécret'))).toBe('OK');
  expect(await client.send('CLUSTER', 'MYID')).toBe(id);
  expect(await client.send('CONFIG', 'GET', 'hz')).toEqual(['hz', '17']);
  expect(await client.send('CONFIG', 'REWRITE')).toBe('OK');
  expect(readFileSync(config, 'utf8')).toMatch(/^include /);
});

test('the log says why an old receiver gets no RDB', async () => {
  const { server, client } = await start([
    '--repl-diskless-sync-delay',
    '0',
    '--hide-user-data-from-log',
    'no',
  ]);
  await client.send('HSETEX', 'a key', 'EX', 5000, 'FIELDS', 1, 'f', 'v');
  const socket = connect(server.port, '127.0.0.1').on('error', () => {});
  socket.write('REPLCONF capa eof\r\n');
  await once(socket, 'data');
  socket.write('SYNC\r\n');
  await server.logged(/Can't store key 'a key' \(db 0\) in RDB version 11/);
});

describe('the size of a bus message', () => {
  function prefix(type: number, length: number) {
    const bytes = Buffer.alloc(14, 'RCmb');
    bytes.writeUInt32BE(length, 4);
    bytes.writeUInt16BE(type, 12);
    return bytes;
  }

  test.each([
    [MessageType.ping, true, MAX_CONTROL_MESSAGE],
    [MessageType.publish, false, MAX_CONTROL_MESSAGE],
    [MessageType.publish, true, MAX_DATA_MESSAGE],
    [MessageType.publishshard | LIGHT, true, MAX_DATA_MESSAGE],
  ])('type %i, known sender %s: %i bytes', (type, known, limit) => {
    const accepts = (length: number) => new Framer(() => known).push(prefix(type, length), () => true);
    expect([accepts(limit), accepts(limit + 1)]).toEqual([true, false]);
  });

  test('a stranger is refused after the prefix, and a member is not', async () => {
    const [a, b] = await Promise.all([startNode(), startNode()]);
    const socket = connect(a.bus, '127.0.0.1').resume();
    socket.write(prefix(MessageType.publish, MAX_CONTROL_MESSAGE + 1));
    await once(socket, 'close');
    await a.server.logged(/Bad message length/);
    const subscriber = await a.server.connect();
    await subscriber.send('SUBSCRIBE', 'c');
    await a.client.send('CLUSTER', 'MEET', '127.0.0.1', b.server.port, b.bus);
    for (const { client } of [a, b]) await expect.poll(() => client.send('CLUSTER', 'LINKS')).toHaveLength(2);
    await expect.poll(() => b.client.send('CLUSTER', 'NODES')).not.toContain('handshake');
    await b.client.send('PUBLISH', 'c', Buffer.alloc(MAX_CONTROL_MESSAGE));
    expect((await subscriber.readRaw()).length).toBeGreaterThan(MAX_CONTROL_MESSAGE);
  });
});

test.skipIf(SANITIZED)('the bus accepts a waiting connection once it has descriptors again', async () => {
  const { server, client, bus } = await startNode();
  const limit = (files: number) => execFileSync('prlimit', ['--pid', `${server.pid}`, `--nofile=${files}:`]);
  // The server has then accepted this client.
  await client.send('PING');
  limit(3);
  const socket = connect(bus, '127.0.0.1').resume();
  await once(socket, 'connect');
  await client.send('PING');
  expect(await infoField(client, 'cluster_connections', 'clients')).toBe('0');
  limit(1000);
  await expect.poll(() => infoField(client, 'cluster_connections', 'clients')).toBe('1');
  socket.destroy();
});

describe('TLS', () => {
  const certificates = new Certificates();
  afterAll(() => certificates.remove());

  test('a reload waits for a certificate folder that is out of reach', async () => {
    const folder = join(dir, 'tls');
    cpSync(certificates.directory, folder, { recursive: true });
    const options = certificates
      .serverOptions(await freePort())
      .map((word) => word.replace(certificates.directory, folder));
    const { server } = await start([...options, '--tls-auto-reload-interval', '1']);
    renameSync(folder, join(dir, 'old'));
    file('tls', '');
    await server.logged(/Failed to load certificate/);
    rmSync(folder);
    cpSync(certificates.directory, folder, { recursive: true });
    await server.logged(/TLS materials reloaded/);
  });

  test('INFO reports only trusted authorities', async () => {
    const folder = join(dir, 'ca');
    // This certificate expires before the authority in tls-ca-cert-file.
    const early = certificates.path('client.crt');
    const serialOf = (path: string) => new X509Certificate(readFileSync(path)).serialNumber;
    cpSync(early, join(folder, 'early.pem'));
    const { client } = await start([
      ...certificates.serverOptions(await freePort()),
      '--tls-ca-cert-dir',
      folder,
    ]);
    expect(await infoField(client, 'tls_ca_cert_serial', 'tls')).toBe(serialOf(certificates.ca));
    execFileSync('openssl', ['rehash', folder]);
    await client.send('CONFIG', 'SET', 'tls-ca-cert-dir', folder);
    expect(await infoField(client, 'tls_ca_cert_serial', 'tls')).toBe(serialOf(early));
  });

  test.each(['TLSv1.2', 'TLSv1.3'] as const)(
    'the bus needs a certificate although tls-port does not: %s',
    async (maxVersion) => {
      const port = await freePort();
      const node = await startNode([
        ...certificates.serverOptions(port),
        '--tls-cluster',
        'yes',
        '--tls-auth-clients',
        'no',
      ]);
      const options = { host: '127.0.0.1', rejectUnauthorized: false, maxVersion };
      const client = connectTls({ ...options, port }).resume();
      const [resumable] = await once(client, 'session');
      client.end();
      for (const session of [undefined, resumable]) {
        const socket = connectTls({ ...options, port: node.bus, session }).resume();
        socket.write('longer than the prefix of a message');
        await expect(once(socket, 'close')).rejects.toThrow(/alert/);
      }
      expect(node.server.log).not.toContain('Bad message');
    },
  );

  test('all links trust the same authorities, whatever the environment says', async () => {
    const folder = join(dir, 'ca');
    const stranger = certificates.path('stranger.crt');
    const hash = `${execFileSync('openssl', ['x509', '-hash', '-noout', '-in', stranger])}`.trim();
    mkdirSync(folder);
    for (const name of ['retired.pem', '00000000.0', `${hash}.1`]) copyFileSync(stranger, join(folder, name));
    const port = await freePort();
    const options = ['--tls-ca-cert-dir', folder, '--tls-cluster', 'yes', '--tls-replication', 'yes'];
    const env = { NODE_TLS_REJECT_UNAUTHORIZED: '0', NODE_EXTRA_CA_CERTS: stranger };
    const node = await startNode([...certificates.serverOptions(port), ...options], { env });
    const { client } = await start([...certificates.serverOptions(await freePort()), ...options], { env });
    await client.send('SET', 'k', 'v');

    /** Whether the server sends data to a peer with the untrusted certificate. */
    const outbound = (order: (port: number) => Promise<unknown>) =>
      new Promise((resolve, reject) => {
        const peer = createTlsServer(certificates.client('stranger'), (socket) => {
          socket.on('data', () => socket.destroy()).on('error', () => {});
          socket.on('data', () => resolve(true)).on('close', () => resolve(false));
        });
        peer.on('tlsClientError', () => resolve(false));
        peer.listen(0, '127.0.0.1', () => order((peer.address() as AddressInfo).port).catch(reject));
        onTestFinished(() => void peer.close());
      });
    /**
     * Whether the server reads data from a peer with the untrusted certificate. If so, a client gets a reply,
     * and the bus logs a bad message.
     */
    const inbound = async (to: number) => {
      const from = node.server.log.length;
      const socket = connectTls({ ...certificates.client('stranger'), host: '127.0.0.1', port: to });
      let replied = false;
      socket
        .on('error', () => {})
        .on('data', () => {
          replied = true;
        });
      socket.write('ECHO some-bytes\r\nQUIT\r\n');
      await new Promise((resolve) => socket.on('close', resolve));
      await node.client.send('DEBUG', 'LOG', 'closed');
      await node.server.logged(/DEBUG LOG: closed/, from);
      return replied || node.server.log.includes('Bad message', from);
    };
    const trusted = async () => {
      await client.send('REPLICAOF', 'NO', 'ONE');
      return [
        await inbound(port),
        await inbound(node.bus),
        await outbound((to) => node.client.send('CLUSTER', 'MEET', '127.0.0.1', to, to)),
        await outbound((to) => client.send('MIGRATE', '127.0.0.1', to, 'k', 0, 30_000, 'COPY')),
        await outbound((to) => client.send('REPLICAOF', '127.0.0.1', to)),
      ];
    };
    expect(await trusted()).toEqual(Array(5).fill(false));
    copyFileSync(stranger, join(folder, `${hash}.0`));
    expect(await trusted()).toEqual(Array(5).fill(true));
  });
});
