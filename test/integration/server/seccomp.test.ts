/** The server under the seccomp profile of an older container runtime. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { linked } from '../../support/replication.js';
import { temporaryDirectory } from '../../support/tool-process.js';

test('a full sync through files works without statx', async () => {
  const sandbox = join(temporaryDirectory(), 'no-statx');
  execFileSync('cc', [join(import.meta.dirname, '../../support/no-statx.c'), '-o', sandbox]);
  const start = async () => {
    const options = ['--repl-diskless-sync', 'no', '--repl-diskless-load', 'disabled'];
    const server = await startKvasir(options, { wrapper: [sandbox] });
    onTestFinished(() => server.kill());
    return { server, client: await server.connect() };
  };
  const [primary, replica] = await Promise.all([start(), start()]);
  await primary.client.send('SET', 'k', 'v');
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  await linked(replica.client);
  expect(await replica.client.send('GET', 'k')).toBe('v');
});
