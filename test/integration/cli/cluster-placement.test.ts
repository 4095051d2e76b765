/** `form` and `check` with the machines and zones of the nodes. */
import { createCluster, createServer, type EmbeddedServer } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { runCli } from '../../support/cluster-cli.js';

const WELL_PLACED = {
  code: 0,
  stdout: expect.not.stringMatching(/as its primary|would spread|becomes a replica/),
};
const addressOf = ({ address }: EmbeddedServer) => `127.0.0.1:${address!.port}`;

async function startNodes(parameter: string, values: readonly string[]): Promise<EmbeddedServer[]> {
  const options = { 'cluster-enabled': true, loglevel: 'nothing', 'repl-diskless-sync-delay': 0 };
  const servers = values.map((value) => createServer({ ...options, [parameter]: value }));
  onTestFinished(
    async () => void (await Promise.all(servers.map((server) => server.close({ save: false })))),
  );
  await Promise.all(servers.map((server) => server.listen()));
  return servers;
}

/** For each replica, the indices of its primary and of itself. */
async function pairs(servers: readonly EmbeddedServer[]): Promise<[number, number][]> {
  const roles = (await Promise.all(servers.map((server) => server.call('ROLE')))) as [
    string,
    string,
    number,
  ][];
  return roles.flatMap(([role, , port], i): [number, number][] =>
    role === 'slave' ? [[servers.findIndex(({ address }) => address!.port === port), i]] : [],
  );
}

test.each(['machine-name', 'availability-zone'])(
  'form spreads new and added replicas by %s',
  async (parameter) => {
    const sites = [...'abcabc', ...'cab'];
    const servers = await startNodes(parameter, sites);
    const form = (count: number, replicas: number) =>
      runCli(['form', ...servers.slice(0, count).map(addressOf), '--replicas', String(replicas)]);
    expect(await form(6, 1)).toMatchObject({ code: 0, stderr: '' });
    expect(await form(9, 2)).toMatchObject({ code: 0, stderr: '' });
    const found = await pairs(servers);
    for (const primary of [0, 1, 2]) {
      const replicas = found.filter(([of]) => of === primary).map(([, replica]) => sites[replica]);
      expect([sites[primary], ...replicas].sort()).toEqual([...'abc']);
    }
    expect(await runCli(['check', addressOf(servers[0]!)])).toMatchObject(WELL_PLACED);
  },
);

test.each([false, true])('check reports and repairs a bad placement (durable: %s)', async (isDurable) => {
  const cluster = await createCluster({ shards: 3, replicas: 1, 'durable-replication': isDurable });
  onTestFinished(() => cluster.close());
  const { servers } = cluster;
  const machines = [...'abcacb'];
  const setAll = (name: string, value: (i: number) => string | number) =>
    Promise.all(servers.map((server, i) => server.call('CONFIG', 'SET', name, value(i))));
  const check = (...flags: string[]) => runCli(['check', addressOf(servers[0]!), ...flags]);
  for (const key of 'abc') await cluster.call('SET', key, key);
  expect(await check('--repair-placement')).toMatchObject(WELL_PLACED);

  await setAll('machine-name', (i) => machines[i]!);
  const before = await pairs(servers);
  const warning = `${addressOf(servers[3]!)} is on the same host as its primary ${addressOf(servers[0]!)}`;
  expect(await check()).toMatchObject({ code: Number(isDurable), stdout: expect.stringContaining(warning) });
  expect((await check('--repair-placement', '--dry-run')).stdout.match(/becomes a replica/g)).toHaveLength(2);
  await setAll('min-replicas-to-write', () => 1);
  expect(await check('--repair-placement')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('would refuse writes'),
  });
  await setAll('min-replicas-to-write', () => 0);
  expect(await pairs(servers)).toEqual(before);

  expect(await check('--repair-placement')).toMatchObject({ code: 0 });
  const after = await pairs(servers);
  expect(after.map(([primary]) => primary).sort()).toEqual([0, 1, 2]);
  for (const [primary, replica] of after) {
    expect(machines[replica]).not.toBe(machines[primary]);
    expect(await servers[replica]!.call('KEYS', '*')).toEqual(await servers[primary]!.call('KEYS', '*'));
  }
  expect(await check()).toMatchObject(WELL_PLACED);
});
