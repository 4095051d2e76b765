/**
 * Behaviour of every `kvasir` command that shell scripts rely on: `-h HOST` never asks for help, and a closed
 * pipe prints no error.
 */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import type { Command } from 'commander';
import { expect, onTestFinished, test } from 'vitest';
import { createProgram } from '../../../src/cli/main.js';
import { KVASIR_SERVER } from '../../support/kvasir.js';
import { addressOf, createCluster, slotCount } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const kvasir = (...args: (string | number)[]) => new ToolProcess([...KVASIR, ...args]);

function intoClosedPipe(tool: ToolProcess) {
  tool.child.stdout.destroy();
  return tool.finish();
}

const withSubcommands = (command: Command): Command[] => [
  command,
  ...command.commands.flatMap(withSubcommands),
];

test('no command declares -h for anything but a host', () => {
  for (const command of withSubcommands(createProgram())) {
    for (const { short, long } of command.createHelp().visibleOptions(command))
      expect(short === '-h', `${command.name()} ${long}`).toBe(long === '--host');
  }
});

test.each(['', 'cli', 'cluster check', 'server', 'check-rdb', 'check-aof'])(
  'kvasir %s -h prints help',
  async (command) => {
    const tool = kvasir(...command.split(' ').filter(Boolean), '-h');
    expect(await tool.finish()).toMatchObject({ code: 0, stdout: expect.stringContaining('Usage:') });
  },
);

test.each([
  '-h 127.0.0.1 cli ping',
  'cluster check -h 127.0.0.1',
  'server -h 127.0.0.1',
  'check-rdb -h 127.0.0.1',
  'functions deploy one.js -h',
])('kvasir %s fails', async (line) => {
  expect(await kvasir(...line.split(' ')).finish()).toMatchObject({ code: 1 });
});

test('--tls fails on a port that never answers the handshake, also without -t', async () => {
  const silent = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  const { port } = silent.address() as AddressInfo;
  expect(await kvasir('cli', '--tls', '-p', port, 'ping').finish()).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('no TLS handshake within 5000 ms. Is this a TLS port?'),
  });
});

test('commands finish their work when the pipe is closed, and keep their exit code', async () => {
  const nodes = await createCluster(3);
  const [first, second] = [nodes[0]!, nodes[1]!];
  const directory = temporaryDirectory();
  const quiet = (code: number) => ({ code, stdout: '', stderr: '' });

  const file = join(directory, 'one.js');
  writeFileSync(file, "server.registerFunction('one', () => 1);\n");
  const deploy = kvasir('functions', 'deploy', file, '-h', '127.0.0.1', '-p', first.server.port);
  expect(await intoClosedPipe(deploy)).toEqual(quiet(0));
  for (const { client } of nodes) expect(await client.send('FCALL', 'one', 0)).toBe(1);
  expect(
    (await kvasir('functions', 'list', '-H', 'localhost', '-p', first.server.port).finish()).stdout,
  ).toContain('localhost:');

  const before = await slotCount(second);
  const move = ['--from', first.id, '--to', second.id, '--slots', 10, '--plan-file', join(directory, 'plan')];
  expect(await intoClosedPipe(kvasir('cluster', 'reshard', addressOf(first), ...move, '--yes'))).toEqual(
    quiet(0),
  );
  expect(await slotCount(second)).toBe(before + 10);

  writeFileSync(join(directory, 'dump.rdb'), 'not a snapshot');
  expect(await intoClosedPipe(kvasir('check-rdb', join(directory, 'dump.rdb')))).toEqual(quiet(1));
  expect(await intoClosedPipe(new ToolProcess([process.execPath, KVASIR_SERVER, '--help']))).toEqual(
    quiet(0),
  );
  expect(await intoClosedPipe(kvasir('cli', '-p', first.server.port, '-r', -1, 'ping'))).toEqual(quiet(141));
});

test('output that is lost for another reason is an error', async () => {
  const tool = new ToolProcess(['sh', '-c', '"$@" > /dev/full', 'sh', ...KVASIR, 'server', '--version']);
  expect(await tool.finish()).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^Cannot write.*ENOSPC.*\n$/),
  });
});

test('functions delete can be repeated after it has reached only some primaries', async () => {
  const [first, second] = await createCluster(2);
  await second!.client.send(
    'FUNCTION',
    'LOAD',
    "#!lua name=lib\nserver.register_function('f', function() end)",
  );
  const remove = () => kvasir('functions', 'delete', 'lib', '-p', first!.server.port).finish();
  expect(await remove()).toMatchObject({ code: 0, stdout: `${addressOf(second!)}: deleted lib\n` });
  expect(await remove()).toMatchObject({ code: 1, stderr: expect.stringContaining('Library not found') });
});
