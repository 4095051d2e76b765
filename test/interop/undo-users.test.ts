/** A user with few rights can run the undo. */
import { expect, onTestFinished, test } from 'vitest';
import { backedUp, TestStore, undoRestore } from '../support/backup.js';
import { Certificates } from '../support/certificates.js';
import { freePort } from '../support/kvasir.js';
import { run, startServer, startTool } from '../support/moving.js';
import { temporaryDirectory } from '../support/tool-process.js';

/** Overwrites a key of the target, and returns the output. */
async function restoreTo(target, ...options: string[]) {
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await run(source.client, 'SET k new');
  await backedUp(source.client);
  const args = ['backup', 'restore', store.path, target.address, '--replace', ...options];
  const { code, output } = await startTool(args, { TMPDIR: temporaryDirectory() }).ended;
  expect(code, output).toBe(0);
  return output;
}

test.each(['-dump', '-pexpiretime'])(
  'the undo restores the keys for a user with %s, and fails to verify them',
  async (rules) => {
    const target = await startServer('Kvasir');
    await run(target.client, 'SET k own');
    const output = await restoreTo(target);
    await run(target.client, `ACL SETUSER default ${rules}`);
    await expect(undoRestore(output)).rejects.toThrow('NOPERM');
    expect(await target.client.send('GET', 'k')).toBe('own');
  },
);

test('a restore does not claim to have counted what the target refuses to say', async () => {
  const target = await startServer('Kvasir');
  await run(target.client, 'SET k own', 'ACL SETUSER default -type');
  expect(await restoreTo(target)).toContain('Overwritten on the target: at least 0 keys.');
});

test('the printed undo keeps the TLS of the target', async () => {
  const [certificates, port] = [new Certificates(), await freePort()];
  onTestFinished(() => certificates.remove());
  certificates.issue('server');
  const target = await startServer('Kvasir', ...certificates.serverOptions(port), '--tls-auth-clients', 'no');
  await run(target.client, 'SET k own');
  const output = await restoreTo({ address: `rediss://127.0.0.1:${port}` }, '--cacert', certificates.ca);
  await undoRestore(output.replace('--flush', `--cacert ${certificates.ca} --flush`));
  expect(await target.client.send('GET', 'k')).toBe('own');
});
