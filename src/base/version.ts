/**
 * Version information for `--version`, the start-up lines, the banner and INFO.
 *
 * There are two versions: Kvasir's own, and the Valkey version that it is compatible with, which clients and tools read and
 * compare. The commit comes from `dist/build-info.json`, which `scripts/build.mjs` writes. In a tree that was never built it is
 * all zeros, as in a Valkey built outside git.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from './package-root.js';

/** The Valkey version whose behaviour clients see. */
export const VALKEY_VERSION = '9.1.2';
/**
 * The version that a replica announces with REPLCONF VERSION. The primary sends the newest RDB version that
 * the announced version can read.
 */
export const REPLICA_VERSION = '9.2.0';
/** The version that Valkey 9 reports as `redis_version`. */
export const REDIS_VERSION = '7.2.4';
/** `valkey_release_stage` of INFO. */
export const RELEASE_STAGE = 'ga';

interface BuildInfo {
  sha: string;
  dirty: boolean;
  id: string;
}

function readJson(name: string): Record<string, unknown> {
  try {
    return JSON.parse(readFileSync(join(packageRoot, name), 'utf8')) as Record<string, unknown>;
  } catch {
    return {};
  }
}

const manifest = readJson('package.json');

/** Kvasir's own version: package.json's. */
export const KVASIR_VERSION = String(manifest.version ?? '0.0.0');

const info = readJson('dist/build-info.json');

export const BUILD: Readonly<BuildInfo> = {
  /** First eight digits of the commit. */
  sha: typeof info.sha === 'string' ? info.sha : '00000000',
  /** Whether the tree had uncommitted changes. */
  dirty: info.dirty === true,
  /** Sixteen hexadecimal digits that differ between builds of different sources. */
  id: typeof info.id === 'string' ? info.id : '0',
};

/** The line `--version` prints; its `key=value` fields are those of `valkey-server --version`, and one more. */
export function versionLine(allocator: string): string {
  const dirty = BUILD.dirty ? 1 : 0;
  return `Kvasir server v=${VALKEY_VERSION} sha=${BUILD.sha}:${dirty} malloc=${allocator} bits=64 build=${BUILD.id} kvasir=${KVASIR_VERSION}`;
}
