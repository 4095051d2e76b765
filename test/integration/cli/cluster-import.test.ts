/** `kvasir cluster import` copies, and says so. */
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { runCli } from '../../support/cluster-cli.js';
import { addressOf, run, startServer } from '../../support/moving.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const DAY = 86_400;

async function start() {
  const [source, [member]] = await Promise.all([startServer('Kvasir'), startCluster(1)]);
  onTestFinished(() => member!.server.kill());
  await run(source.client, 'SET k 1');
  const sizes = async () => [await source.client.send('DBSIZE'), await member!.client.send('DBSIZE')];
  return {
    source,
    member: member!,
    sizes,
    args: ['import', addressOf(member!.server), '--from', source.address],
  };
}

test('the help says that it copies', async () => {
  expect((await runCli(['import', '--help'])).stdout).toContain('the source keeps its keys');
});

test.each([[[]], [['--yes']], [['--copy']], [['--scan']]])(
  'with %j it leaves the source as it is',
  async (options) => {
    const { source, member, sizes, args } = await start();
    const payload = `${await source.client.send('DUMP', 'k')}`;
    await run(
      source.client,
      ['RESTORE', 'k', 0, payload, 'REPLACE', 'IDLETIME', DAY],
      ['FUNCTION', 'LOAD', "#!lua name=users\nredis.register_function('f', function() return 1 end)"],
    );
    const { code, stdout } = await runCli([...args, ...options], {});
    expect([code, stdout]).toEqual([0, expect.stringContaining('Verified')]);
    expect(stdout.includes(`${source.address} keeps them`)).toBe(options[0] !== '--copy');
    expect([await sizes(), await member.client.send('FCALL', 'f', 0)]).toEqual([[1, 1], 1]);
    expect(await source.client.send('OBJECT', 'IDLETIME', 'k')).toBeGreaterThan(DAY / 2);
  },
);

test('--dry-run writes nothing, and only --replace overwrites a key', async () => {
  const { member, sizes, args } = await start();
  expect([(await runCli([...args, '--dry-run'], {})).code, await sizes()]).toEqual([0, [1, 0]]);
  await run(member.client, 'SET k own', 'CONFIG SET repl-diskless-sync-delay 0');
  expect([(await runCli(args, {})).code, await member.client.send('GET', 'k')]).toEqual([1, 'own']);
  const { code } = await runCli([...args, '--replace', '--undo-dir', temporaryDirectory()], {});
  expect([code, await member.client.send('GET', 'k')]).toEqual([0, '1']);
});
