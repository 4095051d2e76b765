/** The chart's commands, probes and hooks, run on plain processes. */
import { expect, test } from 'vitest';
import { parseObjects, render } from '../../scripts/release/manifests.js';
import { Kubernetes } from '../support/kubernetes.js';
import { RespError } from '../support/resp-client.js';

test.each([
  ['server', ''],
  ['server', 'certificates'],
  ['group', ''],
  ['group', 'certificates'],
  ['cluster', 'certificates'],
])('a %s with the TLS Secret "%s" serves, backs up and restarts', async (mode, existingSecret) => {
  const objects = parseObjects(
    render({ mode, tls: { existingSecret }, backup: { existingClaim: 'backups' } }),
  );
  const [{ targetPort }] = objects.find(
    ({ kind, metadata }) => kind === 'Service' && metadata.name === 'kvasir',
  ).spec.ports;
  const pods = await Kubernetes.create(objects);
  /** Tries each pod, because only one node of a cluster accepts the key. */
  const increment = async () => {
    await pods.ready(...pods.ordinals);
    const refusals: RespError[] = [];
    for (const ordinal of pods.ordinals) {
      const client = await pods.connect(ordinal, targetPort);
      const reply = await client.send('INCR', 'b').finally(() => client.close());
      if (!(reply instanceof RespError)) return reply;
      refusals.push(reply);
    }
    return refusals;
  };

  for (const ordinal of pods.ordinals) pods.start(ordinal);
  if (mode === 'cluster') expect(await pods.form().exited).toMatchObject({ code: 0 });
  expect(await increment()).toBe(1);
  expect(await pods.probe(0, 'liveness')).toBe('ok');
  await expect
    .poll(async () => (await pods.exec(0, ['kvasir', 'backup', 'list', '/backups/']).exited).stdout)
    .toMatch(/restorable +\d/);

  await (await pods.connect(0, 'client')).send('ACL', 'SETUSER', 'app');
  expect(await (mode === 'cluster' ? pods.delete(0) : pods.kill(0, 'SIGTERM'))).toBe(0);
  pods.start(0);
  expect(await increment()).toBe(2);
  for (const ordinal of mode === 'server' ? [] : pods.ordinals)
    expect(await (await pods.connect(ordinal, 'client')).send('ACL', 'USERS')).toEqual(['app', 'default']);
});
