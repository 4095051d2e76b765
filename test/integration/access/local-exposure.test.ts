/** What a scrape, a tool's report and the console give away. */
import { spawnSync } from 'node:child_process';
import { readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { Certificates } from '../../support/certificates.js';
import { httpClient } from '../../support/http.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

async function start(...options: string[]) {
  const server = await startKvasir(options);
  onTestFinished(() => server.kill());
  return server;
}

test.each([
  ['server', []],
  ['cluster', ['--cluster-enabled', 'yes']],
])("the guide's user and the chart's get every metric of a %s, and no secret", async (_, mode) => {
  const read = (path: string) => readFileSync(join(packageRoot, path), 'utf8');
  const [, rules] = /^user prometheus on \S+ (.*)$/m.exec(read('docs/guides/console.md'))!;
  expect(read('deploy/helm/kvasir/templates/_helpers.tpl')).toContain(`\n${rules}\n`);
  const port = await freePort();
  const server = await start(
    ...[
      ...mode,
      '--cluster-port',
      `${await freePort()}`,
      '--http-port',
      `${port}`,
      '--requirepass',
      'secret',
    ],
    ...['--slowlog-log-slower-than', '0', '--user', 'prometheus', 'on', '>scrape', ...rules!.split(' ')],
  );
  const names = async (auth: string) =>
    new Set((await httpClient(port).get('/metrics', { auth })).body.match(/^\w+/gm));
  await names('default:secret');
  const [all, scraped] = [await names('default:secret'), await names('prometheus:scrape')];
  expect([...all]).toEqual(
    expect.arrayContaining(['redis_slowlog_last_id', 'redis_config_io_threads', 'redis_db_keys']),
  );
  expect([...all].filter((name) => !scraped.has(name))).toEqual([]);
  const client = await server.connect();
  expect(
    await client.pipeline([
      ['AUTH', 'secret'],
      ['ACL', 'LOG'],
    ]),
  ).toEqual(['OK', []]);
  await client.send('AUTH', 'prometheus', 'scrape');
  for (const command of ['CONFIG GET requirepass', 'SLOWLOG GET', 'COMMANDLOG GET 1 slow'])
    expect(await client.send(...command.split(' '))).toMatchObject({
      message: expect.stringMatching(/^NOPERM/),
    });
});

test('check-rdb prints the name of a damaged key as text', async () => {
  const server = await start();
  const key = 'a\x1b[31m\n[OK] forged';
  await (await server.connect()).pipeline([['SET', key, 'a value that is cut'], ['SAVE']]);
  const file = join(server.directory, 'dump.rdb');
  truncateSync(file, readFileSync(file).indexOf(key) + key.length + 3);
  const { stdout } = await new ToolProcess([...KVASIR, 'check-rdb', file]).exited;
  expect(stdout).toContain("Reading key 'a\\x1b[31m\\x0a[OK] forged'\n");
});

test.skipIf(process.getuid!() !== 0)(
  'a console with a client certificate serves no other account',
  async () => {
    const certificates = new Certificates();
    onTestFinished(() => certificates.remove());
    const [tlsPort, port] = [await freePort(), await freePort()];
    await start(...certificates.serverOptions(tlsPort));
    const tool = new ToolProcess([
      ...KVASIR,
      'console',
      `127.0.0.1:${tlsPort}`,
      '--http-port',
      port,
      '--tls',
      '--cacert',
      certificates.ca,
      '--cert',
      certificates.path('client.crt'),
      '--key',
      certificates.path('client.key'),
    ]);
    await tool.printed('Console for');
    const request = `exec 3<>/dev/tcp/127.0.0.1/${port}; printf 'GET /metrics HTTP/1.1\\r\\nHost: localhost\\r\\n\\r\\n' >&3; head -n 1 <&3`;
    const statusFor = (uid: number) =>
      spawnSync('bash', ['-c', request], { uid, cwd: '/', encoding: 'utf8' }).stdout.split(' ')[1];
    expect([statusFor(0), statusFor(65_534)]).toEqual(['200', '403']);
  },
);
