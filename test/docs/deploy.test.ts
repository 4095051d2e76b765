/** The files in deploy/, and those of the image. */
import { expect, test } from 'vitest';
import { NATIVE_INPUTS } from '../../scripts/native.mjs';
import { KVASIR_VERSION } from '../../src/base/version.js';
import { Config } from '../../src/config/config.js';
import { loadConfig, parseArguments } from '../../src/config/file.js';
import { PAGES, readPage } from './pages.js';

const examples = [...readPage('deploy/kvasir.conf').matchAll(/^#([a-z].*)/gm)].map(([, line]) => line!);

test.each(examples)('the example "%s" loads', (line) => {
  const sources = { arguments: parseArguments(['-']), readStdin: () => line };
  expect(() =>
    loadConfig(new Config(), sources, { renameCommand: () => null, user: () => null }),
  ).not.toThrow();
});

test.each([
  'compose.yaml',
  'deploy/compose.group.yaml',
  'deploy/kubernetes/group/kustomization.yaml',
  'deploy/kubernetes/cluster/kustomization.yaml',
  'deploy/helm/kvasir/Chart.yaml',
  'docs/guides/containers.md',
])('%s names the image of this version', (file) => {
  expect(new Set(readPage(file).match(/(?<=kvasir:|newTag: |[vV]ersion: )\d+\.\d+\.\d+/g))).toEqual(
    new Set([KVASIR_VERSION]),
  );
});

test('the build of the image gets the inputs of npm run build', () => {
  const admitted = readPage('.dockerignore').match(/(?<=^!).*/gm)!;
  const inputs = [...NATIVE_INPUTS, 'src', 'scripts', 'tsconfig.json', 'tsconfig.build.json'];
  expect(inputs.filter((path) => !admitted.includes(path.split('/')[0]))).toEqual([]);
});

test('no page advises a command that would fetch a package named kvasir from npm', () => {
  const fetches = /\b(npx|bunx|npm (i|install|exec))( -\S+)* kvasir(-server)?[\s`@]/;
  expect(PAGES.filter((page) => fetches.test(readPage(page)))).toEqual([]);
});
