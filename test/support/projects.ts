/** Assigns each test file to one vitest project. docs/contributing.md describes them. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');

/** These have configurations of their own. */
const ELSEWHERE = /^test\/(helm|upgrade|shipped)\//;
/** These test the binary that users get: its memory, its system calls, its crashes, and how it is loaded. */
const RELEASE_FOLDERS = /^test\/integration\/(deployment|embedding|memory|server)\//;
/** Mocks, fake timers and a changed directory could reach the next file of a shared worker. */
const CHANGES_PROCESS = /\bvi\.|process\.chdir/;

/** `npm test` without arguments leaves out the paths that start with a key, except for the files listed with it. */
const LONG_TESTS: Record<string, string[]> = {
  'test/interop/': [],
  'test/integration/backup/': ['flushes', 'server'],
  'test/integration/cli/': ['durable-tools', 'shell'],
  'test/integration/cluster/': ['cluster', 'durable-cluster'],
  'test/integration/deployment/': [],
  'test/integration/embedding/': ['embedding-api', 'test-kit'],
  'test/integration/group/': ['membership'],
  'test/integration/http/console.': [],
  'test/integration/memory/': ['maxmemory'],
  'test/integration/persistence/': ['aof', 'bgsave', 'dump', 'rdb', 'rdb-newest', 'release-files', 'restart'],
  'test/integration/replication/': ['durable-limits', 'durable-replies', 'replication'],
  'test/integration/scripting/script-limits.': [],
  'test/integration/search/cluster-changes.': [],
  'test/integration/server/': ['commandlog', 'info', 'monitor', 'program', 'shutdown'],
  'test/integration/slot-migration/': ['migrate', 'slot-migration-faults'],
  'test/simulation/': [
    'durable/commits',
    'durable/copies',
    'durable/durable',
    'durable/eligibility',
    'durable/lost-host',
    'simulation',
  ],
};

function isLong(file: string): boolean {
  return Object.entries(LONG_TESTS).some(
    ([start, kept]) => file.startsWith(start) && !kept.some((name) => file === `${start}${name}.test.ts`),
  );
}

function projectOf(file: string): string {
  if (RELEASE_FOLDERS.test(file) || CHANGES_PROCESS.test(readFileSync(join(root, file), 'utf8')))
    return 'isolated';
  return file.startsWith('test/integration/') ? 'integration' : 'shared';
}

const files = readdirSync(join(root, 'test'), { recursive: true })
  .map((path) => `test/${path}`)
  .filter((file) => /\.test\.(ts|mjs)$/.test(file) && !ELSEWHERE.test(file))
  .filter((file) => process.env.KVASIR_SHORT_TESTS !== '1' || !isLong(file))
  .map((file) => ({ file, project: projectOf(file) }));

export const PROJECTS = ['integration', 'isolated', 'shared'].map((name) => ({
  name,
  isolate: name === 'isolated',
  include: files.filter(({ project }) => project === name).map(({ file }) => file),
}));
