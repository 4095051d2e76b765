/** Every parameter is either read by the server or listed as not applicable. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Parameter } from '../../../src/config/parameter.js';
import { withoutEffect } from '../../../src/config/parameters/without-effect.js';
import { parameters } from '../../../src/config/parameters.js';

const root = join(import.meta.dirname, '../../..');

/** The text of the matching files, without comments. */
function code(folder: string, wanted: RegExp): string {
  return readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((file) => wanted.test(file))
    .map((file) => readFileSync(join(root, folder, file), 'utf8'))
    .join('\n')
    .replace(/^\s*\/\*[\s\S]*?\*\/|\s\/\/ .*/gm, '');
}

// Parsing a parameter, passing it on, querying it or showing it in INFO does not count as using it.
const controlPlane = code(
  'src',
  /^(?!client\/|config\/|commands\/|embedded\/|native\/|observability\/).*\.ts$/,
);
const core = code('native', /^(core|addon)\/(?!.*generated).*\.(cc|h)$/);
const bindings = code('src/native', /^settings\.ts$/);

/** Parameters that take effect in one of the folders excluded above. */
const READ_IN: Record<string, string> = {
  dir: 'config',
  'enable-protected-configs': 'config',
  'proc-title-template': 'config',
  'latency-tracking-info-percentiles': 'observability',
};

function isRead({ name, variable: path }: Parameter): boolean {
  const folder = READ_IN[name];
  const source = folder === undefined ? controlPlane : code(`src/${folder}`, /^(?!parameters).*\.ts$/);
  if (source.includes(`'${name}'`) || new RegExp(`^  '?${name}'?\\(`, 'm').test(bindings)) return true;
  const variable =
    path?.split('.').at(-1) ?? new RegExp(`^  '?${name}'?: Setter<[^>]*\\.(\\w+)'`, 'm').exec(bindings)?.[1];
  // One occurrence is the variable's declaration.
  return variable !== undefined && (core.match(new RegExp(`\\b${variable}\\b`, 'g'))?.length ?? 0) > 1;
}

test('the parameters that nothing reads are those listed as not applicable', () => {
  const unread = parameters.filter((parameter) => !isRead(parameter)).map(({ name }) => name);
  expect(unread.sort()).toEqual(withoutEffect.map(({ name }) => name).sort());
});
