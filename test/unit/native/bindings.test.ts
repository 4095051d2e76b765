/** The properties of the native boundary that the compilers cannot check. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { syncBindings } from '../../../scripts/bindings/generate.js';
import { packageRoot } from '../../../src/base/package-root.js';

const read = (path: string) => readFileSync(join(packageRoot, path), 'utf8');
const readTree = (folder: string) =>
  readdirSync(join(packageRoot, folder), { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(cc|h)$/.test(file))
    .map((file) => read(join(folder, file)))
    .join('\n');
const captures = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map((match) => match[1]!);
const core = readTree('native/core');

/** A copy of the project in which AofBinding.flush returns another type. */
function withFlushReturning(type: string): string {
  const root = mkdtempSync(join(tmpdir(), 'kvasir-bindings-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  cpSync(join(packageRoot, 'src/native'), join(root, 'src/native'), { recursive: true });
  symlinkSync(join(packageRoot, 'native'), join(root, 'native'));
  writeFileSync(
    join(root, 'src/native/aof.ts'),
    read('src/native/aof.ts').replace('flush(): boolean', `flush(): ${type}`),
  );
  return root;
}

test('generated files that are out of date are rejected', () => {
  expect(() => syncBindings(withFlushReturning('boolean'), false)).not.toThrow();
  expect(() => syncBindings(withFlushReturning('string'), false)).toThrow('generated.h does not match');
});

test('an unsupported type is reported with its position', () => {
  expect(() => syncBindings(withFlushReturning('symbol'), false)).toThrow(/aof\.ts:\d+: .* cannot cross/);
});

test('the core emits every event', () => {
  const events = captures(read('native/core/state/events.h'), /^struct (\w+Event) /gm);
  expect(events).toContain('AofFailedEvent');
  const addon = read('native/addon/server_object.cc') + read('native/addon/script_supervisor.cc');
  expect(new Set(captures(core + addon, /\bemit\(\s*(\w+)\{/g))).toEqual(new Set(events));
});

test('every field of the settings is set and is read', () => {
  const structs = captures(core, /^struct (?:Settings|EncodingLimits|LoadPace) \{(.*?)^\};/gms);
  expect(structs).toHaveLength(4);
  const fields = captures(
    structs.join('').replace(/\/\/.*/g, ''),
    /(?<!= )\b([a-z]\w*_\w+|[a-z]+)(?= = |[;,[])/g,
  );
  expect(fields).toContain('maxclients');
  const bindings = readTree('native/addon/bindings');
  const isSet = (field: string) =>
    new RegExp(`settings(\\.\\w+)?\\.${field}\\b`).test(bindings) || core.includes(`settings.${field} = `);
  expect(fields.filter((field) => !isSet(field))).toEqual([]);
  const readers = core + read('native/addon/bindings/rdb.cc') + read('native/addon/bindings/replication.cc');
  expect(fields.filter((field) => !new RegExp(`[.>]${field}\\b`).test(readers))).toEqual([]);
});
