/** V8's worker threads yield to scripts, but not for so long that they starve. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';

const RESTORE = `os.setPriority(19); os.setPriority(${getPriority()})`;
const POLL = { interval: 20, timeout: 15_000 };

/** The threads of a process whose nice value is 19. */
const demoted = (pid: string): string[] =>
  readdirSync(`/proc/${pid}/task`).filter(
    (id) => readFileSync(`/proc/${pid}/task/${id}/stat`, 'latin1').split(') ')[1]!.split(' ')[16] === '19',
  );

test('they are demoted while short scripts run, if their priority can be restored', async () => {
  const mayRestore = spawnSync(process.execPath, ['-e', RESTORE]).status === 0;
  const server = await startKvasir(['--busy-reply-threshold', '50']);
  onTestFinished(() => server.kill());
  const [client, other] = [await server.connect(), await server.connect()];
  const pid = /process_id:(\d+)/.exec(`${await client.send('INFO', 'server')}`)![1]!;
  const count = () => demoted(pid).length;
  const countAfterScript = () => client.send('EVAL', 'return 1', 0).then(count);
  expect(count()).toBe(0);

  await expect.poll(countAfterScript, POLL).toBe(mayRestore ? 4 : 0);
  expect(demoted(pid)).not.toContain(pid);
  await expect.poll(count, POLL).toBe(0);

  await expect.poll(countAfterScript, POLL).toBe(mayRestore ? 4 : 0);
  const endless = client.send('EVAL', 'while true do end', 0);
  await expect
    .poll(() => other.send('PING'), POLL)
    .toMatchObject({ message: expect.stringContaining('BUSY') });
  await expect.poll(count, POLL).toBe(0);
  await other.send('SCRIPT', 'KILL');
  await endless;
}, 60_000);
