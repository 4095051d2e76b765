import { afterEach, expect, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';

const servers = [];
afterEach(() => Promise.all(servers.splice(0).map((server) => server.kill())));

const SLOW_SCRIPT = "for i = 1, 100000 do redis.call('PING') end";

// The primary's commands are parsed in the same event loop iteration as the script, and stay in their buffer
// until it ends.
test('a replica applies the commands that waited for a busy script unchanged', async () => {
  for (let i = 0; i < 2; i++) {
    servers.push(
      await startKvasir([
        '--enable-debug-command',
        'yes',
        '--busy-reply-threshold',
        '1',
        '--repl-diskless-sync-delay',
        '0',
      ]),
    );
  }
  const [primary, replica] = await Promise.all(servers.map((server) => server.connect()));
  await replica.send('REPLICAOF', '127.0.0.1', servers[0].port);
  await primary.send('SET', 'ready', 1);
  expect(await primary.send('WAIT', 1, 20_000)).toBe(1);
  // The padding spreads the scripts over many reads, and so over many event loop iterations.
  const scripts = Array.from({ length: 30 }, () => ['EVAL_RO', SLOW_SCRIPT, 0, 'p'.repeat(20_000)]);
  const writes = Array.from({ length: 300 }, (_, i) => ['SET', `key:${i}`, `${i},`.repeat(500)]);
  await Promise.all([replica.pipeline(scripts), primary.pipeline(writes)]);
  expect(await primary.send('WAIT', 1, 20_000)).toBe(1);
  expect(await replica.send('DEBUG', 'DIGEST')).toBe(await primary.send('DEBUG', 'DIGEST'));
  expect(await primary.send('INFO', 'stats')).toContain('sync_full:1\r\nsync_partial_ok:0');
});
