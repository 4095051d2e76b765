/** Checks that a prebuilt addon needs no more of a machine than Node 26 does. Node runs this file as it is. */
import { execFileSync } from 'node:child_process';

const GLIBC_MINOR = 28;
/** The libraries of glibc and musl. */
const C_LIBRARY = /^(lib(c|m|dl|pthread|rt)|ld-linux-[\w-]+)\.so/;

function isAvailable(version: string): boolean {
  return Number(/^GLIBC_2\.(\d+)/.exec(version)?.[1]) <= GLIBC_MINOR;
}

/** Describes each reason why the library `file` would not load everywhere. */
export function findPortabilityFaults(file: string): string[] {
  const report = execFileSync('readelf', ['--wide', '--dynamic', '--version-info', file], {
    encoding: 'utf8',
    env: { ...process.env, LC_ALL: 'C' },
  });
  const find = (pattern: RegExp): string[] => Array.from(report.matchAll(pattern), (match) => match[1]!);
  const libraries = find(/\(NEEDED\).*\[(.*)\]/g).filter((name) => !C_LIBRARY.test(name));
  const versions = find(/Name: (\S+) +Flags:/g).filter((version) => !isAvailable(version));
  return [
    ...[...libraries, ...new Set(versions)].map((name) => `needs ${name}`),
    ...find(/\(R(?:UN)?PATH\).*\[(.*)\]/g).map((path) => `searches ${path}`),
  ];
}
