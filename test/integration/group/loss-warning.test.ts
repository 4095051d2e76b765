import { expect, test } from 'vitest';
import { type GroupNode, settled, startGroup } from '../../support/group.js';

/** Returns whether the node outside the in-sync set was elected. That needs it to have recorded the highest offset. */
async function restartWithOutsiderAhead(): Promise<boolean> {
  const nodes = await startGroup(3, '--appendonly', 'yes', '--appendfsync', 'always');
  const [primary, member, outsider] = nodes as [GroupNode, GroupNode, GroupNode];
  outsider.signal('SIGSTOP');
  expect(await primary.send('INCR', 'n')).toBe(1);
  await expect.poll(() => member.send('INFO', 'group')).toContain('in_sync=0');
  // This advances the offset without an AOF write. Only the outsider records that, as it reads both commands at once.
  await primary.send('PUBLISH', 'channel', 'message');
  const offset = Number((await primary.info()).master_repl_offset);
  await Promise.all([primary.kill(), member.kill()]);
  outsider.signal('SIGCONT');
  await expect
    .poll(async () => Number((await outsider.info()).master_repl_offset))
    .toBeGreaterThanOrEqual(offset);
  await outsider.kill();

  for (const node of [outsider, member, primary]) await node.start();
  const [elected] = await settled(nodes);
  expect(await elected!.send('GET', 'n')).toBe('1');
  expect(elected!.log).not.toContain('No copy with all acknowledged writes has survived');
  for (const node of nodes) await node.kill();
  return elected!.port === outsider.port;
}

test('a node from outside the in-sync set warns of no loss if it was elected over complete copies', async () => {
  for (let attempts = 1; !(await restartWithOutsiderAhead()); attempts++) expect(attempts).toBeLessThan(5);
});
