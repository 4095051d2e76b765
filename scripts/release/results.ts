/** Finds the figures of the README that are too old for a release. Other results name the versions that they measured. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const CITED_RESULT = /\((bench\/results\/[\w-]+\.md)(?:#([\w-]+))?\)/g;
const NAMED_COMMIT = /Kvasir (?:server v=\S+ sha=)?([0-9a-f]{8})\b/g;

const commitsIn = (text: string): string[] => [...text.matchAll(NAMED_COMMIT)].map(([, short]) => short!);
const anchorOf = (section: string): string =>
  section
    .split('\n', 1)[0]!
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');

/**
 * The links of the README to results that name no commit, or one from before the work on the previous release began. A
 * result whose code has not changed can thus serve two releases. A section that names a commit is judged apart from its page.
 */
export function findOutdatedResults(root: string): string[] {
  const git = (...args: string[]): string[] =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trim().split('\n');
  const read = (path: string): string => readFileSync(join(root, path), 'utf8');
  // A version is set when its work is done, so the work on the previous one began where the one before was set.
  const oldest = git('log', '--format=%H', '-G^  "version"', '--', 'package.json')[2];
  if (oldest === undefined)
    throw new Error('This clone lacks the previous release. Run git fetch --unshallow.');
  const recent = [oldest, ...git('rev-list', `${oldest}..HEAD`)];
  const outdated = [...read('README.md').matchAll(CITED_RESULT)].filter(([, path, anchor]) => {
    const page = read(path!);
    const own = commitsIn(page.split(/^## /m).find((section) => anchorOf(section) === anchor) ?? '');
    const named = own.length > 0 ? own : commitsIn(page);
    return named.length === 0 || named.some((short) => !recent.some((commit) => commit.startsWith(short)));
  });
  return [...new Set(outdated.map(([link]) => link.slice(1, -1)))];
}
