/** Every client here has an endpoint on loopback and explicit credentials, so the SDK contacts nothing else. */

import { randomBytes } from 'node:crypto';
import dns from 'node:dns';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import https from 'node:https';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { findSeaweedFs } from '../../../scripts/peers.js';
import { S3Store } from '../../../src/backup/store/s3.js';
import { missingSdk } from '../../../src/backup/store/sdk.js';
import { inParallel } from '../../../src/backup/store/store.js';
import {
  backedUp,
  backupInfo,
  backupOptions,
  backupTool,
  rewriteAof,
  startServer,
} from '../../support/backup.js';
import { Certificates } from '../../support/certificates.js';
import { freePort } from '../../support/kvasir.js';
import { ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const LOCATION = 's3://backups/some prefix';
const [ACCESS_KEY, SECRET_KEY] = ['test-access-key', 'test-secret-key'];
const weed = findSeaweedFs();

/** Child processes inherit it. */
function useEndpoint(port: number): void {
  for (const name of Object.keys(process.env)) if (/^AWS_|_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  const env = {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${port}`,
    AWS_ACCESS_KEY_ID: ACCESS_KEY,
    AWS_SECRET_ACCESS_KEY: SECRET_KEY,
    AWS_REGION: 'us-east-1',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  };
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

async function startMock(listener: RequestListener): Promise<void> {
  const port = await freePort();
  const server = createServer(listener).listen(port, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  useEndpoint(port);
}

async function startSeaweedFs(): Promise<void> {
  const dir = temporaryDirectory();
  const identity = {
    name: 'test',
    credentials: [{ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }],
    actions: ['Admin'],
  };
  writeFileSync(join(dir, 's3.json'), JSON.stringify({ identities: [identity] }));
  const port = await freePort();
  useEndpoint(port);
  const args = [
    ...['-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false', `-dir=${dir}`],
    ...[
      '-master.raftHashicorp',
      '-master.electionTimeout=1s',
      '-master.volumeSizeLimitMB=64',
      '-volume.max=32',
    ],
    ...[
      '-s3',
      `-s3.config=${dir}/s3.json`,
      `-s3.port=${port}`,
      `-s3.port.grpc=${await freePort()}`,
      '-s3.port.iceberg=0',
    ],
    ...[`-s3.localSocket=${dir}/s3.sock`, `-filer.localSocket=${dir}/filer.sock`, '-volume.minFreeSpace=0'],
  ];
  for (const part of ['master', 'volume', 'filer'])
    args.push(`-${part}.port=${await freePort()}`, `-${part}.port.grpc=${await freePort()}`);
  const server = new ToolProcess([weed!, `-logdir=${dir}`, 'server', ...args]);
  onTestFinished(async () => void (await server.kill('SIGKILL')));
  const { S3 } = createRequire(import.meta.url)('@aws-sdk/client-s3');
  const client = new S3({ forcePathStyle: true });
  await expect.poll(() => client.createBucket({ Bucket: 'backups' }), { interval: 250 }).toBeDefined();
}

describe.skipIf(missingSdk(LOCATION) !== undefined)('S3', () => {
  test.skipIf(weed === undefined)(
    'SeaweedFS takes a backup, and listings have more than one page',
    async () => {
      await startSeaweedFs();
      const store = new S3Store(LOCATION);
      // These sort before the chains.
      const others = Array.from({ length: 1001 }, (_, i) => `0${i}`);
      await inParallel(others, 8, (name) => store.write(`${name}/file`, Buffer.alloc(0)));
      expect((await store.folders()).sort()).toEqual(others.sort());

      const { client, server, address } = await startServer([
        ...backupOptions(LOCATION),
        '--enable-protected-configs',
        'yes',
      ]);
      await client.send('SET', 'large', randomBytes(9 << 20));
      const digest = await client.send('DEBUG', 'DIGEST');
      const at = await backedUp(client);
      await client.send('FLUSHALL');
      expect(await backupTool(['restore', LOCATION, address, '--at', at])).toMatchObject({ code: 0 });
      expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);

      await client.send('FLUSHALL');
      await rewriteAof(client);
      await client.send('CONFIG', 'SET', 'backup-retention', 1, 'backup-base-interval', 1);
      const [, chain] = await server.logged(/Removed the expired backup chain (\S+)\./);
      expect((await store.files(chain!)).size).toBe(0);
      expect(await store.read(`${chain}/manifest.json`)).toBeNull();
      expect(await store.has('00/file')).toBe(true);
      const refused = await backupTool(['list', LOCATION], { AWS_SECRET_ACCESS_KEY: 'wrong' });
      expect(refused).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('SignatureDoesNotMatch (HTTP 403)'),
      });
    },
  );

  test('throttling and a response that breaks off are retried', async () => {
    let requests = 0;
    await startMock((_, response) => {
      if (++requests === 1) response.writeHead(503).end('<Error><Code>SlowDown</Code></Error>');
      else if (requests === 2)
        response.writeHead(200, { 'content-length': 5 }).write('wh', () => response.destroy());
      else response.end('whole');
    });
    expect(`${await new S3Store(LOCATION).read('a/b')}`).toBe('whole');
  });

  test('an attempt that was refused early sends no more once the write has ended', async () => {
    let first: IncomingMessage | undefined;
    await startMock((request, response) => {
      if (first !== undefined) return void request.resume().on('end', () => response.end());
      first = request;
      request.socket.write('HTTP/1.1 503 Slow Down\r\nContent-Length: 0\r\n\r\n');
    });
    const bytes = Buffer.alloc(32 << 20);
    await new S3Store(LOCATION).write('a/b', bytes);
    await expect(first!.toArray()).rejects.toThrow('aborted');
  });

  test('rotated credentials are read', async () => {
    let valid = '';
    await startMock(({ headers }, response) =>
      response.writeHead(headers.authorization!.includes(`=${valid}/`) ? 200 : 400).end(),
    );
    const file = join(temporaryDirectory(), 'credentials');
    vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', file).stubEnv('AWS_ACCESS_KEY_ID', undefined);
    const store = new S3Store(LOCATION);
    for (valid of ['first', 'second']) {
      writeFileSync(file, `[default]\naws_access_key_id = ${valid}\naws_secret_access_key = ${SECRET_KEY}\n`);
      await expect.poll(() => store.has('a/b'), { interval: 250 }).toBe(true);
    }
  });

  test('the profile chooses the region, virtual hosts, a private CA and checksums', async () => {
    const [certificates, port] = [new Certificates(), await freePort()];
    onTestFinished(() => rmSync(certificates.directory, { recursive: true }));
    certificates.issue('store', { names: 'DNS:backups.localhost' });
    const [key, cert] = ['store.key', 'store.crt'].map((name) => readFileSync(certificates.path(name)));
    const server = https
      .createServer({ key, cert }, (_, response) => response.end())
      .listen(port, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    const { lookup } = dns;
    const resolver = vi.spyOn(dns, 'lookup').mockImplementation((_, ...rest) => lookup('127.0.0.1', ...rest));
    onTestFinished(() => resolver.mockRestore());
    useEndpoint(port);
    const file = certificates.path('config');
    const lines = [
      'region = eu-north-1',
      `ca_bundle = ${certificates.ca}`,
      'request_checksum_calculation = WHEN_SUPPORTED',
    ];
    writeFileSync(file, `[default]\n${lines.join('\n')}\ns3 =\n  addressing_style = virtual\n`);
    vi.stubEnv('AWS_CONFIG_FILE', file)
      .stubEnv('AWS_REGION', undefined)
      .stubEnv('AWS_ENDPOINT_URL', `https://localhost:${port}`);
    const [[request]] = await Promise.all([
      once(server, 'request'),
      new S3Store(LOCATION).write('a/b', Buffer.from('x')),
    ]);
    expect(request.headers).toMatchObject({
      host: `backups.localhost:${port}`,
      authorization: expect.stringContaining('/eu-north-1/'),
      'x-amz-checksum-crc32': expect.any(String),
    });
  });

  test('no credential is shown, even if the store repeats it', async () => {
    await startMock((_, response) =>
      response
        .writeHead(403)
        .end(`<Error><Code>AccessDenied</Code><Message>${ACCESS_KEY} ${SECRET_KEY}</Message></Error>`),
    );
    const { client, server } = await startServer(backupOptions(LOCATION));
    await server.logged(/backup is failing.*AccessDenied \(HTTP 403\)/);
    const shown = `${server.log} ${await client.send('INFO', 'all')} ${await client.send('CONFIG', 'GET', 'backup-to')}`;
    expect(shown).not.toMatch(/test-\w+-key/);
  });

  test('a store that never answers holds up neither clients, rewrites nor a shutdown', async () => {
    let requests = 0;
    await startMock(() => requests++);
    const { client, server } = await startServer([...backupOptions(LOCATION), '--backup-disk-limit', '1kb']);
    await expect.poll(() => requests).toBeGreaterThan(0);
    expect(await client.send('SET', 'k', 'x'.repeat(2000))).toBe('OK');
    await rewriteAof(client);
    await expect.poll(() => backupInfo(client)).toMatchObject({ backup_gaps: '1', backup_held_bytes: '0' });
    await server.stop();
  });
});
