/** The commands and spellings of `valkey-cli --cluster`, and the shell's redirects. The tests share one cluster, in order. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { addClusterCommand } from '../../../src/cli/cluster/command.js';
import { type CliNode, kvasirNode, runCli } from '../../support/cluster-cli.js';
import { startKvasir } from '../../support/kvasir.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';
import { findValkeyServer } from '../../support/valkey.js';

const valkey = findValkeyServer();
/** Owned by `b`. */
const SLOT_OF_FOO = '12182';
let a: CliNode;
let b: CliNode;
let replica: CliNode;

async function cluster(line: string, code = 0) {
  const result = await runCli(line.split(' '));
  expect(result.code, result.stdout + result.stderr).toBe(code);
  return result.stdout + result.stderr;
}

const shell = async (input: string, ...args: string[]) =>
  (await new ToolProcess([...KVASIR, 'cli', '-c', '-p', a.port, ...args]).finish(input)).stdout;

beforeAll(async () => {
  const node = () =>
    kvasirNode(
      '--cluster-node-timeout',
      '15000',
      '--cluster-databases',
      '2',
      '--repl-diskless-sync-delay',
      '0',
    );
  [a, b, replica] = await Promise.all([node(), node(), node()]);
  await cluster(`create ${a.address} ${b.address} --cluster-replicas 0 --cluster-yes`);
  await cluster(`add-node ${replica.address} ${a.address} --cluster-replica --cluster-primary-id ${b.id}`);
});
afterAll(() => Promise.all([a, b, replica].map((node) => node.stop())));

test.skipIf(valkey === undefined)(
  'every command and option of valkey-cli --cluster help exists',
  async () => {
    const { stdout } = await new ToolProcess([
      join(dirname(valkey!), 'valkey-cli'),
      '--cluster',
      'help',
    ]).finish();
    const program = new Command();
    addClusterCommand(program);
    const sections = stdout.split(/^ {2}(?=[a-z])/m).slice(1, -1);
    expect(sections).toHaveLength(12);
    for (const section of sections) {
      const command = program.commands[0]!.commands.find((one) => section.startsWith(`${one.name()} `));
      const wanted = ['--cluster-yes', ...(section.match(/--cluster-\S+/g) ?? [])];
      expect(
        command?.options.map(({ long }) => long),
        section,
      ).toEqual(expect.arrayContaining(wanted));
    }
  },
);

test('set-timeout and call', async () => {
  await cluster(`set-timeout ${a.address} 60000`);
  expect(await cluster(`call ${a.address} config get cluster-node-timeout --cluster-only-replicas`)).toBe(
    `>>> Calling config get cluster-node-timeout\n${replica.address}: cluster-node-timeout\n60000\n`,
  );
  expect((await cluster(`call ${a.address} nope --cluster-only-masters`, 1)).match(/ERR/g)).toHaveLength(2);
  for (const { client } of [a, b, replica])
    await expect.poll(() => client.send('CLUSTER', 'INFO')).toContain('state:ok');
});

test('the shell takes a transaction to the node of its first key, and no further', async () => {
  expect(await shell('multi\nset foo 1\ndel foo\nexec\n')).toBe('OK\nQUEUED\nQUEUED\nOK\n1\n');
  expect(await shell('multi\nset b 1\nset foo 1\nexec\nexists foo\n')).toMatch(/MOVED.*EXECABORT.*\n0\n$/s);
});

test('the shell follows ASK; check and fix find a key on the wrong primary', async () => {
  await a.client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'IMPORTING', b.id);
  await b.client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'MIGRATING', a.id, 'TIMEOUT', '0');
  expect(await shell('set foo stray\n')).toBe('OK\n');
  for (const { client } of [a, b])
    await client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'STABLE', 'TIMEOUT', '0');
  expect(await cluster(`check 127.0.0.1 ${a.port} --cluster-search-multiple-owners`, 1)).toContain(
    `does not own: ${SLOT_OF_FOO}`,
  );
  await cluster(`fix ${a.address} --cluster-search-multiple-owners --cluster-yes`);
  expect(await b.client.send('GET', 'foo')).toBe('stray');
});

test('import restores a backup, and overwrites only with --cluster-replace', async () => {
  const directory = temporaryDirectory();
  await shell('select 1\nset "{foo}\\xff" 1 exat 9999999999\n');
  await cluster(`backup ${a.address} ${directory}`);
  expect(JSON.parse(readFileSync(join(directory, 'nodes.json'), 'utf8'))).toContainEqual(
    expect.objectContaining({ name: b.id, slots: [[8192, 16383]], replicate: null }),
  );
  await b.client.send('FLUSHALL');
  await b.client.send('SET', 'foo', 'newer');
  const file = `valkey-node-127.0.0.1-${b.port}-${b.id}.rdb`;
  const source = await startKvasir(['--dir', directory, '--dbfilename', file, '--requirepass', 'pw']);
  onTestFinished(() => source.stop());
  const command = `import ${a.address} --cluster-from 127.0.0.1:${source.port} --cluster-from-pass pw`;
  expect(await cluster(`${command} --cluster-copy`, 1)).toContain('Already on the target: 1.');
  expect(await b.client.send('GET', 'foo')).toBe('newer');
  expect(await cluster(`${command} --cluster-replace --no-undo`)).toContain('Copied 2 keys');
  expect(await shell('get foo\nselect 1\nexpiretime "{foo}\\xff"\n')).toBe('stray\nOK\n9999999999\n');
});

test('--cluster-simulate changes nothing, and reshard asks for missing options', async () => {
  expect(
    await cluster(`rebalance ${a.address} --cluster-weight ${a.id}=1 ${b.id}=3 --cluster-simulate`),
  ).toContain('moving 4096 slots');
  expect(await cluster(`reshard ${a.address}`, 1)).toContain('--slots is required');
  const output = await shell(`5\n${b.id}\n${a.id}\ndone\nyes\n`, '--cluster', 'reshard', a.address);
  expect(output).toMatch(/: 0-4\n.*5 slots moved/s);
});
