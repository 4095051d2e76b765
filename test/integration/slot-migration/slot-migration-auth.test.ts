/** CLUSTER MIGRATESLOTS … AUTH */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { RespError } from '../../support/resp-client.js';
import { jobReaches, SLOT } from '../../support/slot-migration.js';

let source: Member;
let target: Member;

beforeAll(async () => {
  const options = [
    '--cluster-node-timeout',
    '60000',
    '--slowlog-log-slower-than',
    '0',
    '--loglevel',
    'verbose',
  ];
  [source, target] = (await startCluster(2, 0, options)) as [Member, Member];
  await target.client.send('ACL', 'SETUSER', 'mover', 'on', '>right-secret', '~*', '+@all');
  await target.client.send('CONFIG', 'SET', 'requirepass', 'default-secret');
  await source.client.send('CONFIG', 'SET', 'primaryauth', 'default-secret');
});
afterAll(() => Promise.all([source, target].map(({ server }) => server.kill())));

test('authenticates with the given user instead of primaryauth, and shows the password nowhere', async () => {
  const monitor = await source.server.connect();
  await monitor.send('MONITOR');
  const group = (slot: number) => ['SLOTSRANGE', slot, slot, 'NODE', target.id];
  const migrate = (...words: (string | number)[]) => source.client.send('CLUSTER', 'MIGRATESLOTS', ...words);
  await source.client.send('SET', 'b', 'value');

  for (const words of [['AUTH'], ['AUTH', 'lone-secret'], ['AUTH2', 'mover', 'right-secret']])
    expect(await migrate(...group(SLOT), ...words)).toEqual(new RespError('ERR syntax error'));
  expect(await migrate(...group(16383), 'AUTH', 'mover', 'right-secret')).toBeInstanceOf(RespError);
  expect(await migrate(...group(SLOT), 'AUTH', 'mover', 'wrong-secret')).toBe('OK');
  await jobReaches(source, /^failed Failed to AUTH to target node: -WRONGPASS/);

  expect(await migrate(...group(SLOT), 'auth', 'mover', 'right-secret', ...group(0))).toBe('OK');
  await expect.poll(() => target.client.send('GET', 'b')).toBe('value');
  await jobReaches(source, /^success/);

  const slowlog = JSON.stringify(await source.client.send('SLOWLOG', 'GET', -1));
  expect(slowlog).toContain('"auth","(redacted)","(redacted)","SLOTSRANGE"');
  await source.client.send('ECHO', 'the end');
  let monitored = '';
  while (!monitored.includes('the end')) monitored += await monitor.readReply();
  const jobs = JSON.stringify(await source.client.send('CLUSTER', 'GETSLOTMIGRATIONS'));
  for (const text of [slowlog, monitored, jobs, source.server.log, target.server.log])
    expect(text).not.toContain('-secret');
});
