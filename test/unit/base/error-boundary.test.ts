import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { ErrorBoundary } from '../../../src/base/error-boundary.js';
import { Log } from '../../../src/base/log.js';

const ROOT = join(import.meta.dirname, '../../..');

function fail(): never {
  throw new Error('bug');
}

test('outcomes', async () => {
  const stop = vi.fn();
  const recover = vi.fn();
  const boundary = new ErrorBoundary(new Log({ level: 'nothing' }), stop);
  boundary.run('a', 'continue', fail);
  boundary.wrap('a', recover, fail)();
  boundary.watch('a', recover, Promise.reject(undefined));
  await Promise.resolve();
  expect(recover).toHaveBeenCalledTimes(2);
  expect(stop).not.toHaveBeenCalled();
  boundary.run('a', 'stop', fail);
  boundary.run('a', fail, fail);
  expect(stop).toHaveBeenCalledTimes(2);
  boundary.close();
  expect(boundary.run('a', 'stop', () => 1)).toBeUndefined();
});

/** The matches in all sources of the folders, without comments and with white space collapsed. */
function search(folders: string[], pattern: RegExp): string[] {
  return folders
    .flatMap((top) => readdirSync(join(ROOT, top), { recursive: true }).map((name) => `${top}/${name}`))
    .filter((path) => /\.(ts|cc|h)$/.test(path))
    .flatMap((path) => {
      const code = readFileSync(join(ROOT, path), 'utf8')
        .replace(/\/\*\*.*?\*\/|\/\/ [^\n]*/gs, '')
        .replace(/\s+/g, ' ');
      return [...code.matchAll(pattern)].map(([match]) => `${path}: ${match}`);
    });
}

test("a server's timers, listeners and detached promises use its boundary", () => {
  const folders = 'server handlers observability cluster replication persistence scripting acl config'.split(
    ' ',
  );
  const entries = search(
    folders.map((name) => `src/${name}`),
    /(\b(setTimeout|setInterval|setImmediate|nextTick|queueMicrotask)\(|\.(on|once)\(|[;{)] void [a-z])[^;]*/g,
  );
  expect(entries.length).toBeGreaterThan(10);
  // Callbacks that are empty or only signal completion cannot throw. The ticker's owner wraps the callbacks that it is given.
  const safe =
    /boundary\.|#guard\(|\b(resolve|done)\b|=> \{\}|(handshakes|unknown-peers)\.ts: \.once\('(connect|close)'|ticker\.ts: .*#fire/;
  expect(entries.filter((entry) => !safe.test(entry))).toEqual([]);
});

test('no N-API status is dropped', () => {
  expect(search(['native/addon'], /check_status\(\w+, napi_/g).length).toBeGreaterThan(10);
  expect(search(['native/addon'], /([;{}):]|\belse) napi_\w+\(/g)).toEqual([]);
});
