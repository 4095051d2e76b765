/** `kvasir cluster reshard` towards a target that is short of memory, or that refuses the tool's queries. */
import { expect, onTestFinished, test } from 'vitest';
import { type CliNode, kvasirNode, runCli } from '../../support/cluster-cli.js';
import { infoField } from '../../support/replication.js';
import { temporaryDirectory } from '../../support/tool-process.js';

/** Two primaries with half of the slots each. */
async function start(sourceOptions: string[], targetOptions = sourceOptions) {
  const patient = ['--cluster-node-timeout', '15000'];
  const [source, target] = await Promise.all([
    kvasirNode(...sourceOptions, ...patient),
    kvasirNode(...targetOptions, ...patient),
  ]);
  for (const node of [source, target]) onTestFinished(() => node.stop());
  await source.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 8191);
  await target.client.send('CLUSTER', 'ADDSLOTSRANGE', 8192, 16383);
  await source.client.send('CLUSTER', 'MEET', '127.0.0.1', target.port, target.bus);
  for (const { client } of [source, target])
    await expect.poll(() => client.send('CLUSTER', 'INFO')).toContain('cluster_state:ok');
  const reshard = async (slots: number, ...flags: string[]) => {
    const { code, stdout, stderr } = await runCli([
      ...['reshard', source.address, '--from', source.id, '--to', target.id, '--slots', `${slots}`],
      ...['--yes', '--plan-file', `${temporaryDirectory()}/plan`, ...flags],
    ]);
    return `exit ${code}\n${stderr}${stdout}`;
  };
  return { source, target, reshard };
}

/** The keys of the other node's slots are redirected. */
const fill = ({ client }: CliNode) =>
  client.pipeline(Array.from({ length: 2000 }, (_, i) => ['SET', `page:${i}`, 'x'.repeat(4000)]));

test('the room is shown, refused if it is lacking, and made by a cache', async () => {
  const { source, target, reshard } = await start([]);
  await Promise.all([fill(source), fill(target)]);
  const configure = (...pair: (string | number)[]) => target.client.send('CONFIG', 'SET', ...pair);
  await configure('maxmemory', Number(await infoField(target.client, 'used_memory', 'memory')) + 500_000);
  expect(await reshard(100, '--dry-run')).toMatch(/^exit 0.*The keys fit: they need about/s);
  for (const policy of ['noeviction', 'volatile-lru']) {
    await configure('maxmemory-policy', policy);
    expect(await reshard(8000)).toMatch(/^exit 1.*The keys do not fit.*Nothing was moved/s);
  }
  await configure('maxmemory-policy', 'allkeys-lru');
  expect(await reshard(8000)).toMatch(/^exit 0.*It will evict about [\d.]+ MB.*8000 slots moved/s);
  expect(await target.client.send('DBSIZE')).toBeGreaterThan(700);
});

test('the room for small keys includes their tables', async () => {
  const { source, target, reshard } = await start([]);
  await source.client.pipeline(Array.from({ length: 20_000 }, (_, i) => ['SET', i, 1]));
  const used = Number(await infoField(target.client, 'used_memory', 'memory'));
  await target.client.send('CONFIG', 'SET', 'maxmemory', used + 800_000);
  expect(await reshard(8000)).toMatch(/^exit 1.*The keys do not fit.*Nothing was moved/s);
});

test.each([
  { hardening: ['--rename-command', 'CONFIG', ''], remedy: 'is renamed or missing' },
  {
    hardening: ['--user', ...'default on nopass ~* &* +@all -config'.split(' ')],
    remedy: 'needs the permission +config|get',
  },
])(
  'where CONFIG $remedy, databases and the kind of server are still known',
  async ({ hardening, remedy }) => {
    const having = (databases: number) => [...hardening, '--cluster-databases', `${databases}`];
    const [fewer, equal] = await Promise.all([start(having(6), having(5)), start(having(6))]);
    expect(await fewer.reshard(1)).toMatch(/^exit 1.*needs cluster-databases 6/s);
    await equal.source.client.pipeline([
      ['SELECT', 3],
      ['SET', 'b', 1],
    ]);
    const output = await equal.reshard(1);
    expect(output).toMatch(/^exit 0/);
    expect(output).toContain(`refuses CONFIG GET, which ${remedy}`);
    expect(output).not.toContain('key by key');
  },
);
