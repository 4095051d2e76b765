/** The tools' check for room allows for hashes that share their field names, and only for those. */
import { createHash } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { runCli } from '../../support/cluster-cli.js';
import { addressOf, runImport } from '../../support/moving.js';
import { infoField } from '../../support/replication.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const KEYS = 3000;
/** Names that a file cannot compress. */
const fields = (seed: number) =>
  Array.from({ length: 30 }, (_, i) => [
    createHash('sha384').update(`${seed} ${i}`).digest('base64'),
    i,
  ]).flat();

async function start(): Promise<Member> {
  const [member] = await startCluster(1);
  onTestFinished(() => member!.server.kill());
  return member!;
}

test.each([
  { names: 'the same', code: 0, verdict: /\[OK\]/, copied: KEYS },
  { names: 'different', code: 1, verdict: /do not fit/, copied: 0 },
])('6 MB of hashes with $names names, and 3 MB of room', async ({ names, code, verdict, copied }) => {
  const [source, target] = await Promise.all([start(), start()]);
  const common = names === 'the same' ? fields(0) : null;
  await source.client.pipeline(
    Array.from({ length: KEYS }, (_, i) => ['HSET', `{a}${i}`, ...(common ?? fields(i))]),
  );
  await target.client.send(
    'CONFIG',
    'SET',
    'maxmemory',
    Number(await infoField(target.client, 'used_memory')) + 3e6,
  );
  const [from, to] = [addressOf(source.server), addressOf(target.server)];
  expect(await runImport(code, '--check', from, to)).toMatch(verdict);

  const directory = temporaryDirectory();
  expect(await runCli(['backup', from, directory])).toMatchObject({ code: 0 });
  const { stdout, stderr } = await runCli(['restore', to, directory]);
  expect(stdout + stderr).toMatch(verdict);
  expect(await target.client.send('DBSIZE')).toBe(copied);
});
