/** What the chart renders. `npm run manifests` runs this file with --update, which rewrites deploy/kubernetes. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { CHART, parseObjects, plainManifests, render } from '../../scripts/release/manifests.js';
import { packageRoot } from '../../src/base/package-root.js';
import { temporaryDirectory } from '../support/tool-process.js';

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

test.each(['group', 'cluster'])('a section without entries counts as absent in the mode %s', (mode) => {
  const { properties } = JSON.parse(readFileSync(join(CHART, 'values.schema.json'), 'utf8'));
  const sections = Object.keys(properties).filter((name) => /object|array/.test(properties[name].type));
  const empty = Object.fromEntries(sections.filter((name) => name !== 'image').map((name) => [name, null]));
  expect(empty).toMatchObject({ config: null, auth: null, tolerations: null, global: null });
  // The Job's name is a hash of the values as they are given.
  const objects = (values: object) => render({ mode, ...values }).replace(/(?<=-form-)\w{8}/, '');
  expect(objects(empty)).toBe(objects({}));

  const alerts = { enabled: true };
  const serviceMonitor = { enabled: true };
  const nested = {
    alerts: { ...alerts, labels: null },
    metrics: { serviceMonitor: { ...serviceMonitor, labels: null, relabelings: null } },
    service: { annotations: null, labels: null, loadBalancerSourceRanges: null },
    affinity: { nodeAffinity: null, podAntiAffinity: null },
  };
  expect(objects(nested)).toBe(objects({ alerts, metrics: { serviceMonitor } }));
});

/** `helm upgrade --reuse-values` gives the chart the defaults of the installed release as values. */
test.each([0, 1])('the chart takes the values of the release %i before the latest', (age) => {
  const git = (...args: string[]) => execFileSync('git', ['-C', CHART, ...args], { encoding: 'utf8' });
  const releases = git('log', '--format=%H', '-G^version:', '--', 'Chart.yaml').split('\n');
  const values = parse(git('show', `${releases[age]}:./values.yaml`));
  for (const mode of ['server', 'group', 'cluster']) {
    const image = { ...values.image, repository: 'kvasir' };
    expect(rendered({ ...values, image, mode }, 'StatefulSet')).toBeDefined();
  }
});

test('parameters are written as the server reads them', () => {
  const config = {
    appendonly: false,
    maxmemory: 1_000_000_000,
    save: '',
    timeout: 0,
    user: ['a on', 'b off'],
  };
  expect(rendered({ config }, 'ConfigMap').data['kvasir.conf']).toContain(
    'appendonly no\nmaxmemory 1000000000\nsave ""\ntimeout 0\nuser a on\nuser b off\n',
  );
});

test.each([
  ['250m', '250m'],
  [0.25, 0.25],
  ['2', '500m'],
])('a CPU limit of %s gives a request of %s', (cpu, request) => {
  const { spec } = rendered({ resources: { limits: { cpu } } }, 'StatefulSet');
  expect(spec.template.spec.containers[0].resources.requests.cpu).toBe(request);
});

test.each([
  ['512Mi', '341mb'],
  ['1.5Gi', '1024mb'],
  ['1288490188800m', '818mb'],
  ['3G', '1907mb'],
  [134_217_728, '32mb'],
])('a memory limit of %s gives maxmemory %s', (memory, size) => {
  expect(rendered({ resources: { limits: { memory } } }, 'ConfigMap').data['kvasir.conf']).toContain(
    `\nmaxmemory ${size}\n`,
  );
});

test.each([
  [{ resources: { limits: null, requests: { memory: '128Mi' } } }, '1024mb'],
  [{ resources: { limits: null, requests: { memory: '6Gi' } } }, '4096mb'],
  [{ resources: { limits: null, requests: null } }, '1024mb'],
  [{ config: { maxmemory: null }, global: { imageRegistry: null, imagePullSecrets: null } }, '0'],
])('%j gives maxmemory %s', (values, size) => {
  expect(rendered(values, 'ConfigMap').data['kvasir.conf']).toContain(`\nmaxmemory ${size}\n`);
});

test.each([
  ['256Mi', {}, ['replica 21mb 21mb 60']],
  ['1Gi', { maxmemory: 0 }, ['replica 184mb 64mb 60']],
  ['1536Mi', {}, []],
  ['1536Mi', { maxmemory: '1500mb' }, ['replica 16mb 16mb 60']],
  ['256Mi', { 'client-output-buffer-limit': 'replica 0 0 0' }, ['replica 21mb 21mb 60', 'replica 0 0 0']],
])("a memory limit of %s with %j bounds a replica's buffer", (memory, config, limits) => {
  const text = rendered({ resources: { limits: { memory } }, config }, 'ConfigMap').data['kvasir.conf'];
  expect(text.match(/(?<=^client-output-buffer-limit ).*/gm) ?? []).toEqual(limits);
});

test("only the console's Service keeps a client on one pod, unless a value asks for it", () => {
  const pinning = (service: object) =>
    parseObjects(render({ service }))
      .filter(({ spec }) => spec?.sessionAffinity === 'ClientIP')
      .map(({ metadata }) => metadata.name);
  expect(pinning({ type: 'LoadBalancer' })).toEqual(['kvasir-console']);
  expect(pinning({ sessionAffinity: 'ClientIP' })).toEqual(['kvasir', 'kvasir-console']);
});

test("HTTP accepts the Services' names, and those of the values", () => {
  const hosts = (config: object) => {
    const { data } = parseObjects(render({ config }, '--namespace=shop')).find(({ data }) => data);
    const lines = data['kvasir.conf'].match(/(?<=^http-allowed-hosts ).*/gm);
    expect(lines).toHaveLength(1);
    return lines[0].split(' ');
  };
  expect(hosts({})).toEqual(
    expect.arrayContaining(['kvasir-console', 'kvasir-console.shop.svc', 'kvasir.shop']),
  );
  for (const own of ['a.example b.example', ['a.example', 'b.example']])
    expect(hosts({ 'http-allowed-hosts': own })).toEqual([...hosts({}), 'a.example', 'b.example']);
});

test.each([
  [{}, undefined],
  [{ mode: 'server', config: { 'cluster-preferred-endpoint-type': 'hostname' } }, undefined],
  [{ mode: 'cluster', config: { 'cluster-preferred-endpoint-type': 'ip' } }, undefined],
  [{ mode: 'cluster' }, 30],
  [{ mode: 'cluster', dnsCacheSeconds: null }, 30],
  [{ tls: { existingSecret: 'a' }, dnsCacheSeconds: 5 }, 5],
  [{ config: { 'cluster-preferred-endpoint-type': 'hostname' } }, 30],
])('with %j, a pod waits %s s for DNS to forget its former address', (values, seconds) => {
  const [{ readinessProbe }] = rendered(values, 'StatefulSet').spec.template.spec.containers;
  expect(readinessProbe.initialDelaySeconds).toBe(seconds);
  const announcesNames = /endpoint-type hostname\n(?!.*endpoint-type)/s.test(
    rendered(values, 'ConfigMap').data['kvasir.conf'],
  );
  if (values.mode !== 'server') expect(announcesNames).toBe(seconds !== undefined);
});

test.each([{}, { mode: 'server' }, { mode: 'cluster' }, { config: { 'failover-sentinel-port': 5000 } }])(
  'with %j, the headless Service has every port of the pods',
  (values) => {
    const [{ ports }] = rendered(values, 'StatefulSet').spec.template.spec.containers;
    expect(rendered(values, 'Service').spec.ports).toEqual(
      ports.map(({ name, containerPort }) => ({ name, port: containerPort, targetPort: name })),
    );
  },
);

test.each([[[]], [[{ name: 'own', mountPath: '/tmp/' }]]])(
  'a pod has one /tmp with the mounts %j',
  (extraVolumeMounts) => {
    const [{ volumeMounts }] = rendered({ extraVolumeMounts }, 'StatefulSet').spec.template.spec.containers;
    expect(volumeMounts.filter(({ mountPath }) => mountPath.startsWith('/tmp'))).toHaveLength(1);
  },
);

test('values of another mode still render, as they do in 0.4.0', () => {
  expect(rendered({ mode: 'server', group: { nodes: 5 } }, 'StatefulSet').spec.replicas).toBe(1);
});

test('the storage class "-" means none', () => {
  const { spec } = rendered({ global: { storageClass: '-' } }, 'StatefulSet');
  expect(spec.volumeClaimTemplates[0].spec.storageClassName).toBe('');
});

test("a group's pods know their place, and port 26379 leads to their Sentinel port", () => {
  const values = { config: { 'failover-sentinel-port': 5000 } };
  const [{ args, ports }] = rendered(values, 'StatefulSet').spec.template.spec.containers;
  expect(args).toEqual(expect.arrayContaining(['--machine-name', '--availability-zone']));
  expect(ports).toContainEqual({ name: 'sentinel', containerPort: 5000 });
  expect(render(values)).toContain('port: 26379, targetPort: sentinel');
});

test('the usual values reach their objects', () => {
  const pod = {
    priorityClassName: 'high',
    affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [] } },
  };
  const objects = parseObjects(
    render({
      ...pod,
      mode: 'cluster',
      fullnameOverride: 'cache',
      commonLabels: { team: 'shop' },
      podLabels: { tier: 'data' },
      image: { repository: 'old.example/shop/kvasir', tag: '1', pullPolicy: 'Always' },
      global: { imageRegistry: 'new.example', imagePullSecrets: ['pull'], storageClass: 'fast' },
      podSecurityContext: { fsGroup: '', runAsUser: 7 },
      securityContext: { readOnlyRootFilesystem: false },
      service: { type: 'NodePort', port: 7000, nodePort: 30_000 },
      metrics: { serviceMonitor: { enabled: true, interval: '5s' } },
      alerts: { enabled: true },
      extraVolumes: [{ name: 'tmp', emptyDir: {} }],
      extraVolumeMounts: [{ name: 'tmp', mountPath: '/tmp' }],
    }),
  );
  const find = (wanted: string, name = /./) =>
    objects.find(({ kind, metadata }) => kind === wanted && name.test(metadata.name));
  for (const { metadata } of objects)
    expect(metadata).toMatchObject({ name: expect.stringMatching(/^cache/), labels: { team: 'shop' } });
  for (const { spec } of [find('StatefulSet'), find('Job')]) {
    expect(spec.template.metadata.labels).toMatchObject({ team: 'shop', tier: 'data' });
    expect(spec.template.spec).toMatchObject({
      ...pod,
      imagePullSecrets: [{ name: 'pull' }],
      securityContext: { runAsUser: 7, runAsNonRoot: true },
      containers: [
        {
          image: 'new.example/shop/kvasir:1',
          imagePullPolicy: 'Always',
          securityContext: { readOnlyRootFilesystem: false },
        },
      ],
    });
    expect(spec.template.spec.securityContext).not.toHaveProperty('fsGroup');
  }
  const { template, volumeClaimTemplates } = find('StatefulSet').spec;
  expect(template.spec.affinity).toHaveProperty('podAntiAffinity');
  expect([template.spec.volumes.at(-1).name, template.spec.containers[0].volumeMounts.at(-1).name]).toEqual([
    'tmp',
    'tmp',
  ]);
  expect(volumeClaimTemplates[0].spec.storageClassName).toBe('fast');
  expect(find('Service', /cache$/).spec).toMatchObject({
    type: 'NodePort',
    ports: [{ port: 7000, nodePort: 30_000 }, {}],
  });
  const monitor = find('ServiceMonitor').spec;
  expect(monitor.endpoints).toMatchObject([
    { port: 'http', interval: '5s', basicAuth: { password: { name: 'cache', key: 'metrics-password' } } },
  ]);
  expect(find('Secret').stringData).toEqual({ username: 'prometheus' });
  expect(template.spec.containers[0].args.join(' ')).toContain(
    '--user prometheus on >$(METRICS_PASSWORD) +info +latency|',
  );
  expect(find('Service', /nodes/).metadata.labels).toMatchObject(monitor.selector.matchLabels);
});

test('a server without persistence claims no volume and writes no file', () => {
  const values = { mode: 'server', persistence: { enabled: false } };
  expect(rendered(values, 'StatefulSet').spec).not.toHaveProperty('volumeClaimTemplates');
  expect(rendered(values, 'ConfigMap').data['kvasir.conf']).toContain('\nappendonly no\nsave ""\n');
});

test('the chart is a dependency with a condition', () => {
  const cwd = temporaryDirectory();
  const dependencies = [
    { name: 'kvasir', version: '*', repository: `file://${CHART}`, condition: 'kvasir.enabled' },
  ];
  writeFileSync(
    join(cwd, 'Chart.yaml'),
    JSON.stringify({ apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }),
  );
  const helm = (...args: string[]) => execFileSync('helm', args, { cwd, encoding: 'utf8', stdio: 'pipe' });
  helm('dependency', 'update', '--skip-refresh');
  const kinds = (values: string) =>
    parseObjects(helm('template', 'shop', '.', `--set=${values}`)).map(({ kind }) => kind);
  expect(kinds('kvasir.image.repository=kvasir,kvasir.alerts.enabled=true,global.other=1')).toEqual(
    expect.arrayContaining(['StatefulSet', 'PrometheusRule']),
  );
  expect(kinds('kvasir.enabled=false')).toEqual([]);
});

test.each([
  [{ config: { maxmemory: '2GB' } }, 'not below the memory limit'],
  [{ resources: { requests: { memory: '4Gi' } } }, 'above the memory limit'],
  [{ resources: { requests: { cpu: 2 }, limits: { cpu: '1500m' } } }, 'above the cpu limit'],
  [{ resources: { limit: { memory: '4Gi' } } }, "'limit'"],
  [{ persistence: { enabled: false, size: '1Gi' } }, 'need persistence.enabled'],
  [{ mode: 'server', persistence: { enabled: false }, backup: { s3: 's3://a' } }, 'none would expire'],
  [{ image: { repository: 'r.example:5000/kvasir:1' } }, 'Move it to image.tag'],
  [{ config: { 'failover-sentinel-port': 6380 } }, 'already use the port'],
  [{ fullnameOverride: 'cache-' }, 'end with a letter or digit'],
  [{ config: { maxmemory: '' } }, 'not a size'],
  [{ enabled: false }, 'condition'],
  [{ mode: 'cluster', persistence: { enabled: false } }, 'without its volume'],
  [{ podLabels: { 'app.kubernetes.io/name': 'other' } }, 'app.kubernetes.io/name'],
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

test.each(['server', 'group'])("config.rest-port becomes a port of a %s's pods and Service", (mode) => {
  const values = { mode, config: { 'rest-port': 8079 } };
  const [, clients] = parseObjects(render(values)).filter(({ kind }) => kind === 'Service');
  expect(clients.spec.ports).toContainEqual({ name: 'rest', port: 8079, targetPort: 'rest' });
  expect(rendered(values, 'StatefulSet').spec.template.spec.containers[0].ports).toContainEqual({
    name: 'rest',
    containerPort: 8079,
  });
  expect(() => render({ ...values, mode: 'cluster' })).toThrow('needs the mode server or group');
  expect(() => render({ ...values, service: { port: 8079 } })).toThrow('already use the port');
});

test.each([
  ['group', {}, 'database-ports'],
  ['cluster', {}, 'database-ports'],
  ['server', { existingSecret: 'tls' }, 'database-tls-ports'],
])('each listed database of a %s gets a port and a Service', (mode, tls, parameter) => {
  const config = { 'first-whole-database': 0, 'cluster-databases': 8 };
  const values = { mode, tls, config, databaseServices: [0, 7] };
  const objects = parseObjects(render(values));
  const service = objects.find(({ metadata }) => metadata.name.endsWith('-db-7'));
  expect(service.spec.ports).toEqual([{ name: 'client', port: 6379, targetPort: 'db-7' }]);
  expect(rendered(values, 'StatefulSet').spec.template.spec.containers[0].ports).toContainEqual({
    name: 'db-7',
    containerPort: 20007,
  });
  expect(rendered(values, 'ConfigMap').data['kvasir.conf']).toContain(
    `${parameter} 0 20000\n${parameter} 7 20007\n`,
  );
  const policy = objects.find(({ kind }) => kind === 'NetworkPolicy');
  if (mode === 'cluster') expect(policy.spec.ingress[0].ports).toContainEqual({ port: 20007 });
  expect(() => render({ ...values, databaseServices: [16] })).toThrow(
    'names database 16, but there are only',
  );
  expect(() => render({ ...values, config: {} })).toThrow('names database 0, which is not whole');
});
