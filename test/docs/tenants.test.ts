/** Follows the guide to tenants. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { splitWords } from '../../src/config/quoting.js';
import { freePort, startKvasir } from '../support/kvasir.js';
import { run, startTool } from '../support/moving.js';
import { RespClient, RespError } from '../support/resp-client.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { codeBlocks, readPage } from './pages.js';

const page = readPage('docs/guides/tenants.md');
const addTenant = (db: number) =>
  codeBlocks(page, 'text')[0]!
    .trim()
    .replaceAll('7', `${db}`)
    .split('\n')
    .map((line) => splitWords(line)!);

test('the recipe keeps two tenants apart, before and after a restart', async () => {
  const file = join(temporaryDirectory(), 'kvasir.conf');
  writeFileSync(file, codeBlocks(page, 'conf')[0]!);
  const ports = { t7: await freePort(), t8: await freePort() };
  const freePorts = ['--database-ports', '', '--database-ports', `7 ${ports.t7} 8 ${ports.t8}`];
  const server = await startKvasir(['--save', '3600 1', ...freePorts], { config: file });
  onTestFinished(() => server.kill());
  const logIn = async (...credentials: string[]) => {
    const client = await RespClient.connect({ port: ports[credentials[0] as 't7'] ?? server.port });
    await run(client, ['AUTH', ...credentials]);
    return client;
  };
  await run(await logIn('change-me'), ...addTenant(7), ...addTenant(8));
  await run(await logIn('t8', 'secret8'), 'SET private 1');

  for (const isRestarted of [false, true]) {
    if (isRestarted) await server.restart();
    const [noisy, quiet] = [await logIn('t7', 'secret7'), await logIn('t8', 'secret8')];
    for (let i = 0; i < 400; i++) await run(noisy, ['SET', `k${i}`, 'x'.repeat(20_000)]);
    expect(await quiet.send('KEYS', '*')).toEqual(['private']);

    const url = `redis://:change-me@127.0.0.1:${server.port}`;
    const [largest] = JSON.parse(
      (await startTool(['databases', url, '--sort', 'size', '--json']).ended).output,
    );
    expect(largest).toMatchObject({ db: 7, limit: 4 << 20, fullness: expect.closeTo(1, 1), refusals: 0 });
    expect(largest.evictions).toBeGreaterThan(150);

    expect(`${await noisy.send('INFO', 'everything')}`.match(/^db(stats_)?\d+/gm)!.sort()).toEqual([
      'db7',
      'dbstats_7',
    ]);
    const forbidden = [
      ...['SELECT 8', 'MOVE k399 8', 'COPY k399 private DB 8', 'SWAPDB 7 8'],
      ...[
        'CLIENT TRACKING ON BCAST',
        'CLIENT LIST',
        'CLIENT NO-LIMIT ON',
        'MONITOR',
        'SLOWLOG GET',
        'HOTKEYS GET',
      ],
      ...['MEMORY STATS', 'FUNCTION FLUSH', 'SCRIPT FLUSH', 'CONFIG GET *', 'ACL LOG'],
    ];
    for (const command of forbidden)
      expect(await noisy.send(...command.split(' ')), command).toMatchObject({
        message: expect.stringMatching(/^NOPERM/),
      });
    expect(
      await noisy.send('EVAL', 'server.call("SELECT", 8) return server.call("KEYS", "*")', 0),
    ).toBeInstanceOf(RespError);
    await run(quiet, 'PSUBSCRIBE *');
    expect(
      await noisy.pipeline([
        ['PUBLISH', 'news', 1],
        ['PUBSUB', 'NUMPAT'],
      ]),
    ).toEqual([0, 0]);
    await run(noisy, ['SCRIPT', 'LOAD', 'return 1'], 'MEMORY USAGE k399', 'FLUSHALL');

    const onOwnPort = await server.connect();
    await run(onOwnPort, 'AUTH t7 secret7');
    for (const command of ['FLUSHALL', 'PSUBSCRIBE *', 'PUBLISH news 1', ...forbidden])
      expect(await onOwnPort.send(...command.split(' ')), command).toMatchObject({
        message: expect.stringMatching(/^NOPERM/),
      });
  }
});
