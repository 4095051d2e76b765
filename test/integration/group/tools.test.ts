/** createGroup(), `kvasir group`, the metrics, and the deployments of a group. */
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { createGroup } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { packageRoot } from '../../../src/base/package-root.js';
import { Config } from '../../../src/config/config.js';
import { loadConfig, parseArguments } from '../../../src/config/file.js';
import { connectTo, say, WHOLE } from '../../support/database-ports.js';
import { errorOf, NAME, startGroup } from '../../support/group.js';
import { httpClient } from '../../support/http.js';
import { Kubernetes, PASSWORD } from '../../support/kubernetes.js';
import { freePort } from '../../support/kvasir.js';
import { RespClient } from '../../support/resp-client.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

test('createGroup() starts a group whose faults lose nothing, and which the tools show', async () => {
  const httpPort = await freePort();
  const group = await createGroup({ name: 'orders', replicas: 1, witnesses: 1, 'http-port': httpPort });
  onTestFinished(() => group.close());
  const [first, second, witness] = group.servers;
  const status = () =>
    new ToolProcess([...KVASIR, 'group', 'status', `127.0.0.1:${group.sentinels[2]!.port}`]).exited;
  expect(await group.primary()).toBe(first);
  expect(await witness!.call('ROLE')).toEqual(['sentinel', ['orders']]);
  expect(await status()).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/: primary, voter.*: witness, voter/s),
  });
  await expect(first!.call('FAILOVER', 'TO', '127.0.0.1', group.sentinels[2]!.port)).rejects.toThrow(
    'is not a replica',
  );
  const { body } = await httpClient(httpPort).get('/metrics');
  expect(body).toContain('kvasir_group_state{group="orders",state="ok"} 1');
  expect(body.match(/^kvasir_group_node_in_sync\{.* 1$/gm)).toHaveLength(2);

  await group.call('INCR', 'a');
  expect(await group.faults.failover(0)).toBe(second);
  await expect(first!.call('INCR', 'a')).rejects.toThrow(/^READONLY/);
  await group.call('INCR', 'a');
  await group.faults.crash(1);
  expect(await group.call('INCR', 'a')).toBe(3);
  expect(await status()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`${group.sentinels[1]!.port} is down`),
  });
  await group.faults.restart(1);
  await group.faults.failover(1);
  expect(await second!.call('GET', 'a')).toBe('3');
});

test('a closed group leaves none of its files open', async () => {
  const openFiles = () =>
    readdirSync('/proc/self/fd')
      .map((fd) => `/proc/self/fd/${fd}`)
      .filter((link) => existsSync(link))
      .map((link) => readlinkSync(link))
      .filter((path) => path.includes('group.conf'));
  const group = await createGroup();
  onTestFinished(() => group.close());
  await group.faults.crash(1);
  await group.faults.restart(1);
  expect(openFiles()).not.toEqual([]);
  await group.close();
  expect(openFiles()).toEqual([]);
});

test("a group's nodes share a clock, and replace a frozen primary while it stands still", async () => {
  const group = await createGroup({ 'cluster-node-timeout': 1000 });
  onTestFinished(() => group.close());
  await group.clock.freeze();
  await group.call('SET', 'a', 1, 'EX', 100);
  await group.clock.advance(40_000);
  const frozen = await group.primary();
  await group.faults.freeze(frozen);
  expect(await group.call('PTTL', 'a')).toBe(60_000);
  await group.faults.resume(frozen);
  await group.clock.advance(60_001);
  for (const server of group.servers) await expect.poll(() => server.call('EXISTS', 'a')).toBe(0);
});

test.each([{ replicas: -1 }, { name: '' }, { name: 'a b' }, { port: 1 }, { witnesses: 99 }])(
  'createGroup(%j) is refused',
  (options) => expect(createGroup(options)).rejects.toThrow(TypeError),
);

test.each(['no', 'yes'])(
  'kvasir group start runs a group, and keeps its data and shape, with shared-users %s',
  async (shared) => {
    const ports = async () => {
      for (;;) {
        const [a, b, c] = [await freePort(), await freePort(), await freePort()];
        if (b === a + 1 && c === a + 2) return a;
      }
    };
    const users = shared === 'yes' ? ['--shared-users', 'yes', '--cluster-bus-password', 'bus'] : [];
    const [directory, port, busPort] = [temporaryDirectory(), await ports(), await ports()];
    const databasePort = await freePort();
    const run = (...args: (string | number)[]) =>
      new ToolProcess([...KVASIR, 'group', 'start', '--dir', directory, ...args]);
    const increment = async (tool: ToolProcess) => {
      await tool.printed('Ctrl+C stops it');
      const client = await RespClient.connect({
        port: Number(/kvasir cli -h \S+ -p (\d+)/.exec(tool.stdout)![1]),
      });
      const [, count] = await client.pipeline([
        ['AUTH', 'secret'],
        ['INCR', 'a'],
      ]);
      const tenant = await connectTo(databasePort);
      expect(await say(tenant, 'AUTH secret', 'INCR a')).toEqual(['OK', count]);
      expect(await tool.kill('SIGTERM')).toMatchObject({
        code: 0,
        stdout: expect.stringMatching(/witness, voter, pid.*Group stopped/s),
      });
      return count;
    };
    expect(
      await increment(
        run(
          '-p',
          port,
          '-a',
          'secret',
          '--replicas',
          1,
          '--witnesses',
          1,
          '--',
          '--cluster-port',
          busPort,
          ...[...WHOLE, '--database-ports', 7, databasePort],
          ...users,
        ),
      ),
    ).toBe(1);
    expect(await increment(run())).toBe(2);
    expect(await run('--replicas', 2).exited).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('holds a group with --replicas 1'),
    });
  },
);

test('kvasir group failover switches, and kvasir group call reaches every node', async () => {
  const [primary, seed, target] = await startGroup();
  const run = (tool: string, ...args: string[]) =>
    new ToolProcess([...KVASIR, 'group', tool, seed!.address, ...args]).exited;
  expect(await run('failover', '--to', primary!.address)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('is not a replica'),
  });
  expect(await run('failover', '--to', target!.address)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(`${target!.address} is the primary`),
  });
  expect(await target!.send('SET', 'a', 1)).toBe('OK');
  expect(await run('call', 'PING')).toMatchObject({ code: 0 });
  await primary!.kill();
  expect(await run('call', 'CONFIG', 'SET', 'hz', '11')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(primary!.address),
  });
  for (const node of [seed, target]) expect(await node!.send('CONFIG', 'GET', 'hz')).toEqual(['hz', '11']);
});

test('kvasir group status marks the nodes of a lost majority, whether dead or replaced', async () => {
  const [dead, replaced, survivor] = await startGroup();
  for (const node of [dead, replaced]) node!.signal('SIGSTOP');
  for (const node of [dead, replaced]) await node!.kill();
  replaced!.wipe();
  await replaced!.start();
  const { stdout } = await new ToolProcess([...KVASIR, 'group', 'status', survivor!.address]).exited;
  expect(stdout.match(/^\S+(?=: .*not reached)/gm)?.sort()).toEqual(
    [dead!.address, replaced!.address].sort(),
  );
  expect(stdout).toContain(`${replaced!.address} was not compared: another node answers there`);
});

test('kvasir group restart says beforehand that writes will stop, or that no replica may take over', async () => {
  const [primary, replica] = await startGroup(2, '--min-replicas-to-write', '1');
  const plan = () =>
    new ToolProcess([...KVASIR, 'group', 'restart', primary!.address, '--dry-run', '--command', 'true'])
      .exited;
  expect(await plan()).toMatchObject({ code: 0, stdout: expect.stringContaining('refuses writes') });
  await replica!.send('CONFIG', 'SET', 'replica-priority', 0);
  expect(await plan()).toMatchObject({ code: 1, stderr: expect.stringContaining('replica-priority 0') });
  await expect
    .poll(() => primary!.send('SENTINEL', 'REPLICAS', NAME).then(String))
    .toContain('slave-priority,0');
  expect(errorOf(await primary!.send('FAILOVER'))).toContain('replica-priority');
});

test('kvasir group restart restarts the primary last, and refuses a group with a node down', async () => {
  const nodes = await startGroup(3, '--save', '');
  const primary = nodes[0]!;
  const restart = () =>
    new ToolProcess([...KVASIR, 'group', 'restart', primary.address, '--yes', '--command', 'kill {pid}'])
      .exited;
  await primary.send('SET', 'a', 1);
  const order: unknown[] = [];
  const supervised = nodes.map(async (node) => {
    await node.process!.exited;
    if (node.log.includes('Received SIGTERM')) await node.start();
    order.push(node);
  });
  expect(await restart()).toMatchObject({ code: 0, stdout: expect.stringContaining('is the primary') });
  await Promise.all(supervised);
  expect(order[2]).toBe(primary);
  expect(await primary.send('GET', 'a')).toBe('1');
  await nodes[1]!.kill();
  expect(await restart()).toMatchObject({ code: 1, stdout: '' });
});

test('the StatefulSet forms a group, which outlives new addresses and a lost volume', async () => {
  const pods = await Kubernetes.create('group');
  const { ordinals } = pods;
  const increment = async () => {
    await pods.ready(...ordinals);
    const client = await RespClient.connect({ host: pods.pods.get(1)!.ip, port: pods.ports.primary });
    await client.send('AUTH', Buffer.from(PASSWORD));
    return client.send('INCR', 'a').finally(() => client.close());
  };
  for (const ordinal of ordinals) pods.start(ordinal);
  expect(await increment()).toBe(1);
  expect(await pods.send(0, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'main')).toEqual([
    expect.toBeOneOf([...pods.pods.values()].map(({ ip }) => ip)),
    `${pods.ports.client}`,
  ]);
  await Promise.all(ordinals.map((ordinal) => pods.kill(ordinal)));
  for (const ordinal of ordinals) pods.start(ordinal);
  expect(await increment()).toBe(2);
  await pods.kill(0);
  pods.deleteVolume(0);
  pods.start(0);
  await expect.poll(() => pods.send(0, 'INFO', 'group').catch(String)).toMatch(/group_nodes:3\b/);
  await expect.poll(() => pods.send(0, 'GET', 'a')).toBe('2');
});

test('the Compose file lists each of its services as a peer', () => {
  const { services } = parse(readFileSync(join(packageRoot, 'deploy/compose.group.yaml'), 'utf8'), {
    merge: true,
  });
  for (const { command } of Object.values<{ command: string[] }>(services)) {
    const config = new Config();
    loadConfig(
      config,
      { arguments: parseArguments(command), readStdin: () => '' },
      { renameCommand: () => null, user: () => null },
    );
    expect(config.value('failover-peers').map(({ host }) => host)).toEqual(Object.keys(services));
  }
});

test('kvasir group call changes the shared password with which it has logged in', async () => {
  const shared = ['--shared-users', 'yes', '--cluster-bus-password', 'bus', '--requirepass', 'old'];
  const [seed] = await startGroup(2, ...shared);
  const call = ['group', 'call', '-a', 'old', seed!.address, 'CONFIG', 'SET', 'requirepass', 'new'];
  expect(await new ToolProcess([...KVASIR, ...call]).exited).toMatchObject({ code: 0 });
});
