/** Finds the published results that are too old for a release. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The published set leaves these out, because they take hours or need large data sets. */
const MAY_BE_OLDER = [
  'misses-traces.md',
  'scale.md',
  'search-fashion-mnist.md',
  'search-generated.md',
  'simulation.md',
];
/** The pages of the manual into which a benchmark writes a table. */
const MANUAL_PAGES = ['docs/guides/testing.md', 'docs/reference/benchmarks.md'];
const NAMED_COMMIT = /Kvasir (?:server v=\S+ sha=)?([0-9a-f]{8})\b/g;

/**
 * The pages that name no commit, or one from before the work on the previous release began. A page whose code has not changed
 * can thus serve two releases.
 */
export function findOutdatedResults(root: string): string[] {
  const git = (...args: string[]): string[] =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trim().split('\n');
  // A version is set when its work is done, so the work on the previous one began where the one before was set.
  const oldest = git('log', '--format=%H', '-G^  "version"', '--', 'package.json')[2];
  if (oldest === undefined)
    throw new Error('This clone lacks the previous release. Run git fetch --unshallow.');
  const recent = [oldest, ...git('rev-list', `${oldest}..HEAD`)];
  const results = readdirSync(join(root, 'bench/results'))
    .filter((name) => name.endsWith('.md') && !MAY_BE_OLDER.includes(name))
    .map((name) => `bench/results/${name}`);
  return [...results, ...MANUAL_PAGES].filter((page) => {
    const named = [...readFileSync(join(root, page), 'utf8').matchAll(NAMED_COMMIT)];
    return (
      named.length === 0 || named.some(([, short]) => !recent.some((commit) => commit.startsWith(short!)))
    );
  });
}
