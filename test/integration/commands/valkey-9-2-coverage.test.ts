/** Each command and parameter that Valkey 9.2 has added exists, or docs/reference/compatibility.md names it. test/interop checks those of 9.1. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CommandTable } from '../../../src/commands/registry.js';
import { findParameter } from '../../../src/config/config.js';
import { readPage } from '../../docs/pages.js';
import { startKvasir } from '../../support/kvasir.js';
import { NEW_COMMANDS, NEW_PARAMETERS } from '../../support/valkey-9-2.js';

const unsupported = /^## Not supported\n([\s\S]*?)^## /m.exec(
  readPage('docs/reference/compatibility.md'),
)![1]!;

test('each new command is implemented or listed as not supported', () => {
  const implemented = new CommandTable().all.map(({ fullName }) => fullName);
  const missing = NEW_COMMANDS.filter((name) => !implemented.includes(name));
  expect(
    missing.filter((name) => !unsupported.includes(`\`${name.toUpperCase().replace('|', ' ')}\``)),
  ).toEqual([]);
});

test('each new parameter is known or listed as not supported', () => {
  const missing = NEW_PARAMETERS.filter((name) => findParameter(name) === null);
  expect(missing.filter((name) => !unsupported.includes(`\`${name}\``))).toEqual([]);
});

test("a file with Valkey 9.2's parameters starts the server", async () => {
  const values = {
    'cluster-replica-no-failover': 'if-empty',
    'cluster-replica-priority': '10',
    'forkless-infrastructure-enabled': 'yes',
    'forkless-policy': 'prefer-forkless',
    'hotkeys-sampling-percentage': '5',
    'hotkeys-top-k': '16',
    'hotkeys-window-seconds': '10',
    'maxclients-reserved': '8',
    'maxmemory-scripts': '1048576',
    'priority-preemptive-poll-interval-us': '1000',
    'priority-subnets': '127.0.0.0/8 ::1',
    rdbcompression: 'zstd',
    'repl-compression': 'lz4',
    'repl-throttling-enabled': 'yes',
    'tls-alt-cert-file': 'alt.crt',
    'tls-alt-key-file': 'alt.key',
    'tls-alt-key-file-pass': 'secret',
  };
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-conf-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'valkey.conf');
  const lines = Object.entries(values).map(([name, value]) => `${name} "${value}"\n`);
  writeFileSync(file, `${lines.join('')}role reader ~* +@read\n`);
  const server = await startKvasir(['--include', file]);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  for (const [name, value] of Object.entries(values))
    expect(await client.send('CONFIG', 'GET', name)).toEqual([name, value]);
  expect(await client.send('ACL', 'ROLES')).toEqual(['reader']);
  await server.logged(/priority-preemptive-poll-interval-us/);
});
