/** `rest-port` while a group changes its primary on purpose. */
import { expect, test } from 'vitest';
import { groupNodes, groupOptions, primaryAmong, settled } from '../../support/group.js';
import { freePort } from '../../support/kvasir.js';
import { restClient } from '../../support/rest.js';

const INCR = ['INCR', 'n'];
/** It may not run CLIENT. */
const USER = '--user app on >secret ~* +incr +multi +exec +blpop +rpush'.split(' ');

test.each(['FAILOVER', 'SIGTERM'])('%s fails no request, and runs none twice', async (how) => {
  const nodes = await groupNodes(3);
  const clients = await Promise.all(
    nodes.map(async (node) => {
      const port = await freePort();
      await node.start(groupOptions(nodes, '--rest-port', `${port}`, ...USER));
      return restClient({ url: `http://127.0.0.1:${port}`, token: 'app:secret' });
    }),
  );
  await settled(nodes);
  const old = await primaryAmong(nodes);
  const staying = clients.filter((_, i) => how === 'FAILOVER' || nodes[i] !== old);
  const popped = staying[0]!('/blpop/list/30');
  await expect.poll(() => old.send('INFO', 'clients')).toContain('blocked_clients:1');
  const outcomes: { result: number }[] = [];
  let end = Infinity;
  const writers = staying.flatMap((send) =>
    ['/', '/pipeline', '/multi-exec'].map(async (path) => {
      while (outcomes.length < end)
        outcomes.push(...[(await send(path, path === '/' ? INCR : [INCR, INCR]))[1]].flat());
    }),
  );
  await expect.poll(() => outcomes.length).toBeGreaterThan(100);
  await (how === 'FAILOVER' ? old.send('FAILOVER') : old.kill('SIGTERM'));
  await primaryAmong(nodes.filter((node) => node !== old));
  end = outcomes.length + 100;
  await Promise.all(writers);
  expect(outcomes.filter((outcome) => 'error' in outcome)).toEqual([]);
  expect(outcomes.map(({ result }) => result).sort((a, b) => a - b)).toEqual(outcomes.map((_, i) => i + 1));
  await staying[0]!('/rpush/list/a');
  expect(await popped).toEqual([200, { result: ['list', 'a'] }]);
});
