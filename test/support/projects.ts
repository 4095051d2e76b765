/** Assigns each test file to one vitest project. docs/internals/checks.md describes them. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');

/** These have configurations of their own. */
const ELSEWHERE = /^test\/(helm|upgrade|shipped|vm)\//;
/** These test the binary that users get: its memory, its system calls, its crashes, and how it is loaded. */
const RELEASE_FOLDERS = /^test\/integration\/(deployment|embedding|memory|server)\//;
/** Mocks, fake timers and a changed directory could reach the next file of a shared worker. */
const CHANGES_PROCESS = /\bvi\.|process\.chdir/;

/**
 * `npm test` without arguments leaves out the long tests. In these folders, that is all files but the listed ones, which keep an
 * end-to-end test of each subsystem and of each feature of Valkey 9.
 */
const SHORT_FILES: Record<string, string[]> = {
  'test/interop/': [],
  'test/integration/access/': ['acl', 'tls'],
  'test/integration/backup/': ['server'],
  'test/integration/cli/': ['shell'],
  'test/integration/cluster/': ['cluster'],
  'test/integration/compression/': ['compression'],
  'test/integration/databases/': ['accounting', 'limits'],
  'test/integration/deployment/': [],
  'test/integration/embedding/': ['embedding-api', 'test-kit'],
  'test/integration/group/': ['finding'],
  'test/integration/http/': ['http-api', 'http-metrics'],
  'test/integration/memory/': ['maxmemory'],
  'test/integration/persistence/': ['aof', 'bgsave', 'dump', 'journal', 'release-files'],
  'test/integration/replication/': ['replication'],
  'test/integration/search/': [
    'aggregate',
    'clients',
    'errors',
    'hybrid',
    'queries',
    'recorded-answers',
    'text',
    'values',
    'vectors',
  ],
  'test/integration/server/': ['commandlog', 'info', 'monitor'],
  'test/integration/slot-migration/': ['databases', 'migrate'],
  'test/integration/tier/': ['tier'],
  'test/simulation/': ['durable/cut-off'],
};

/** The long tests of the other folders. They start many processes, try many inputs, or compile C++. */
const LONG_FILES: Record<string, string[]> = {
  'test/docs/': ['recipes', 'transcripts'],
  'test/integration/clients/': ['bullmq-resharding'],
  'test/integration/commands/': [
    'dependent-pipelines',
    'execution',
    'field-events',
    'interleaving',
    'long-commands',
    'path-hash-keys',
  ],
  'test/integration/connections/': [
    'busy-reconnects',
    'connection-endings',
    'connection-lifetime',
    'half-close',
    'io-threads-recall',
    'reserved-clients',
    'resets',
  ],
  'test/integration/modules/': [
    'bloom-keys',
    'json-keys',
    'json-limits',
    'modules-replayed',
    'time-series-import',
    'time-series-keys',
    'time-series-queries',
    'vector-set-keys',
  ],
  'test/integration/scripting/': [
    'js-access',
    'js-growing-array',
    'js-stored',
    'library-portability',
    'library-time-limits',
    'script-copies',
    'script-limits',
  ],
  'test/unit/': [
    'bench/load',
    'ci-run',
    'cli/programs',
    'cluster/convergence',
    'cluster/large',
    'controller/decoders',
    'controller/verify',
    'group/failover-port',
  ],
};

function isListed(file: string, folders: Record<string, string[]>): boolean {
  return Object.entries(folders).some(([folder, names]) =>
    names.some((name) => file === `${folder}${name}.test.ts`),
  );
}

function isLong(file: string): boolean {
  const isInLongFolder = Object.keys(SHORT_FILES).some((folder) => file.startsWith(folder));
  return isInLongFolder ? !isListed(file, SHORT_FILES) : isListed(file, LONG_FILES);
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
