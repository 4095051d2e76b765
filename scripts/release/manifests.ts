/** Generates the plain manifests of deploy/kubernetes from the Helm chart. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { parse, parseAllDocuments, stringify } from 'yaml';
import { packageRoot } from '../../src/base/package-root.js';

export const CHART = join(packageRoot, 'deploy/helm/kvasir');
const HEADER =
  '# Generated from deploy/helm/kvasir by "npm run manifests". Copy deploy/kubernetes to adapt it.\n';
const JOB_TTL =
  '  # Once the Job is deleted, the next "kubectl apply" runs it again.\n  ttlSecondsAfterFinished: 120\n';

export function render(values: object, ...options: string[]): string {
  return execFileSync('helm', ['template', 'kvasir', CHART, '--values=-', ...options], {
    input: JSON.stringify({ image: { repository: 'kvasir' }, ...values }),
    encoding: 'utf8',
    stdio: 'pipe',
  });
}

export const parseObjects = (text: string) =>
  parseAllDocuments(text)
    .map((document) => document.toJS())
    .filter(Boolean);

/** Kustomize sets the image's tag and tracks the configuration itself. It has no revisions to name a Job by. */
function renderPlain(values: object, template: string): string {
  const text = render(values, `--show-only=templates/${template}`, '--namespace=default')
    .replace(/^# Source: .*\n/gm, '')
    .replace(/^---\n/, '')
    .replace(/\n+---/g, '\n---')
    .replace(/^ +annotations:\n +(checksum\/config|kvasir\/layout):.*\n/gm, '')
    // The namespace is not known here.
    .replace(/ kvasir(-console)?\.default[\w.]*/g, '')
    .replace(/image: kvasir:.*/, 'image: kvasir')
    .replace(/kvasir-form-\w+\nspec:\n/, `kvasir-form\nspec:\n${JOB_TTL}`);
  return `${text.trim()}\n`;
}

/** The JSON patch from one value to another that has all its keys. */
function patchBetween(from: unknown, to: unknown, path = ''): object[] {
  if (typeof from !== 'object' || from === null)
    return from === to ? [] : [{ op: 'replace', path, value: to }];
  return Object.entries(to as object).flatMap(([key, value]) =>
    key in from
      ? patchBetween(Reflect.get(from, key), value, `${path}/${key}`)
      : [{ op: 'add', path: `${path}/${Array.isArray(from) ? '-' : key}`, value }],
  );
}

/** Each file's path in deploy/kubernetes, and its text. */
export function* plainManifests(): Generator<[path: string, text: string]> {
  const cluster = { mode: 'cluster' };
  for (const values of [cluster, { mode: 'group', spreadOverZones: 'none' }]) {
    for (const file of ['statefulset.yaml', 'network.yaml'])
      yield [`${values.mode}/${file}`, HEADER + renderPlain(values, file)];
    yield [
      `${values.mode}/kvasir.conf`,
      HEADER + parse(renderPlain(values, 'config.yaml')).data['kvasir.conf'],
    ];
  }
  yield ['cluster/form.yaml', HEADER + renderPlain(cluster, 'form.yaml')];
  for (const name of ['statefulset', 'form']) {
    const [plain, tls] = [cluster, { ...cluster, tls: { existingSecret: 'kvasir-tls' } }].map((values) =>
      parseObjects(renderPlain(values, `${name}.yaml`)).find(({ spec }) => spec.template),
    );
    yield [`tls/${name}-patch.yaml`, HEADER + stringify(patchBetween(plain, tls))];
  }
}
