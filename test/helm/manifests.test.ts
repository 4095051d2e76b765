/** What the chart renders. `npm run manifests` runs this file with --update, which rewrites deploy/kubernetes. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { parseObjects, plainManifests, render } from '../../scripts/release/manifests.js';
import { packageRoot } from '../../src/base/package-root.js';

const rendered = (values: object, wanted: string) =>
  parseObjects(render(values)).find(({ kind }) => kind === wanted);

test('deploy/kubernetes is what `npm run manifests` writes', async () => {
  for (const [path, text] of plainManifests())
    await expect(text).toMatchFileSnapshot(`../../deploy/kubernetes/${path}`);
});

test('the alerts have every rule of deploy/prometheus', () => {
  const folder = join(packageRoot, 'deploy/prometheus');
  const groups = readdirSync(folder)
    .filter((name) => /\.ya?ml$/.test(name))
    .flatMap((name) => parse(readFileSync(join(folder, name), 'utf8')).groups ?? []);
  expect(rendered({ alerts: { enabled: true } }, 'PrometheusRule').spec.groups).toEqual(groups);
});

test('parameters are written as the server reads them', () => {
  const config = {
    appendonly: false,
    maxmemory: 2_000_000_000,
    save: '',
    timeout: 0,
    user: ['a on', 'b off'],
  };
  expect(rendered({ config }, 'ConfigMap').data['kvasir.conf']).toContain(
    'appendonly no\nmaxmemory 2000000000\nsave ""\ntimeout 0\nuser a on\nuser b off\n',
  );
});

test.each([
  [{ image: {} }, 'Set image.repository'],
  [{ mode: 'sentinel' }, '/mode'],
  [{ replicas: 3 }, "'replicas' not allowed"],
  [{ group: { nodes: 2 } }, '/group/nodes'],
  [{ config: { port: 7000 } }, "'port'"],
  [{ backup: { s3: 's3://a', existingClaim: 'b' } }, 'only one of'],
  [{ backup: { existingSecret: 'a' } }, 'needs backup.s3'],
  [{ config: { 'cluster-bus-password': 'a' } }, 'Put it into the Secret'],
])('%j is refused', (values, message) => {
  expect(() => render(values)).toThrow(message);
});
