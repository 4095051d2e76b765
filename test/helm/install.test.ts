/** The chart and the plain manifests against a real API server. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { CHART } from '../../scripts/release/manifests.js';
import { packageRoot } from '../../src/base/package-root.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { startControlPlane } from './control-plane.js';

test('every mode installs and upgrades under the restricted policy', async () => {
  const run = await startControlPlane();
  await run('kubectl', 'create', 'namespace', 'shop');
  await run('kubectl', 'label', 'namespace', 'shop', 'pod-security.kubernetes.io/enforce=restricted');
  const kubectl = (...args: string[]) => run('kubectl', '--namespace=shop', ...args);
  const list = async (...args: string[]) => JSON.parse(await kubectl('get', '--output=json', ...args)).items;
  const pods = (name: string) => list('pods', `--selector=app.kubernetes.io/name=${name}`);
  const deploy = (release: string, values: string, chart = CHART) =>
    run(
      'helm',
      'upgrade',
      '--install',
      '--namespace=shop',
      '--reuse-values',
      release,
      chart,
      `--set=${values}`,
    );
  await expect.poll(() => list('serviceaccounts')).toHaveLength(1);
  await expect(kubectl('run', 'unrestricted', '--image=kvasir')).rejects.toThrow('violates PodSecurity');

  for (const [mode, installed, before, changed, after] of [
    ['server', 'backup.existingClaim=backups,persistence.storageClass=fast', 1, 'tls.existingSecret=tls', 1],
    [
      'group',
      'backup.s3=s3://backups,backup.existingSecret=s3,spreadOverZones=required',
      3,
      'group.nodes=5',
      5,
    ],
    [
      'cluster',
      'tls.existingSecret=tls,nodeSelector.disk=ssd,imagePullSecrets[0].name=pull',
      6,
      'cluster.shards=4,image.tag=next',
      8,
    ],
  ] as const) {
    await deploy(mode, `image.repository=kvasir,mode=${mode},${installed}`);
    await expect.poll(() => pods(`${mode}-kvasir`)).toHaveLength(before);
    await deploy(mode, changed);
    await expect.poll(() => pods(`${mode}-kvasir`)).toHaveLength(after);
  }
  expect(await list('poddisruptionbudgets')).toHaveLength(2);

  const jobs = await list('jobs');
  expect(jobs).toHaveLength(1);
  expect(jobs[0].spec.template.spec.containers[0].args).toContain(
    'cluster-kvasir-7.cluster-kvasir-nodes:6379',
  );
  await expect.poll(() => list('pods', `--selector=job-name=${jobs[0].metadata.name}`)).toHaveLength(1);

  await expect(deploy('group', 'mode=cluster')).rejects.toThrow("cannot change 'group main' into 'cluster'");
  await expect(deploy('group', 'tls.existingSecret=tls')).rejects.toThrow("into 'group main with TLS'");
  await expect(deploy('cluster', 'cluster.shards=3')).rejects.toThrow('confirmScaleDownTo=6');
  await deploy('cluster', 'cluster.shards=3,confirmScaleDownTo=6');
  await expect.poll(() => pods('cluster-kvasir')).toHaveLength(6);
  expect(await deploy('group', 'cluster.shards=5')).toContain('no effect with mode=group');

  const config = () => kubectl('get', 'configmap', 'server-kvasir', '--output=yaml');
  await expect(
    deploy('server', 'persistence.enabled=false,persistence.storageClass=,backup.existingClaim='),
  ).rejects.toThrow('cannot change persistence.enabled');
  for (const change of ['persistence.size=16Gi', 'persistence.storageClass=slow'])
    await expect(deploy('server', change)).rejects.toThrow('cannot change persistence.size or');
  await expect(deploy('group', 'persistence.storageClass=-')).rejects.toThrow('or the storage class');
  expect(await config()).not.toContain('appendonly no');
  await deploy('server', 'config.appendonly=false');
  expect(await config()).toContain('appendonly no');

  const release = temporaryDirectory();
  await run('git', '-C', packageRoot, 'archive', `--output=${release}/0.4.0.tar`, '000d5f56', 'deploy');
  await run('tar', '-xf', `${release}/0.4.0.tar`, '-C', release);
  for (const mode of ['group', 'cluster']) {
    const statefulSet = async () =>
      (await list('statefulsets', `--field-selector=metadata.name=old-${mode}-kvasir`))[0];
    await deploy(
      `old-${mode}`,
      `image.repository=kvasir,mode=${mode},global.storageClass=fast`,
      `${release}/deploy/helm/kvasir`,
    );
    const { uid } = (await statefulSet()).metadata;
    await deploy(`old-${mode}`, 'commonLabels.team=shop');
    expect((await statefulSet()).metadata).toMatchObject({ uid, labels: { team: 'shop' } });
  }
  await deploy(
    'cache',
    'image.repository=kvasir,mode=server,persistence.enabled=false,service.type=NodePort,resources.limits.memory=512Mi',
  );
  await expect.poll(() => pods('cache-kvasir')).toHaveLength(1);

  for (const folder of ['group', 'cluster', 'tls'])
    await kubectl('apply', '--dry-run=server', '--kustomize', join(packageRoot, 'deploy/kubernetes', folder));
});
