/** Assigns each test file to one vitest project. docs/contributing.md describes them. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');

/** These have configurations of their own. */
const ELSEWHERE = /^test\/(upgrade|shipped)\//;
/** These test the binary that users get: its memory, its system calls, its crashes, and how it is loaded. */
const RELEASE_FOLDERS = /^test\/integration\/(deployment|embedding|memory|server)\//;
/** Mocks, fake timers and a changed directory could reach the next file of a shared worker. */
const CHANGES_PROCESS = /\bvi\.|process\.chdir/;

/** `npm test` without arguments leaves out the paths that start so: the costliest, and the comparisons with peers. */
const LONG_TESTS = [
  'test/interop/',
  'test/integration/deployment/',
  'test/integration/http/console.',
  'test/integration/memory/command-sweep.',
  'test/integration/memory/large-arguments.',
  'test/integration/persistence/snapshot-memory.',
  'test/integration/scripting/script-limits.',
  'test/simulation/migrations.',
];
const leftOut = process.env.KVASIR_SHORT_TESTS === '1' ? LONG_TESTS : [];

function projectOf(file: string): string {
  if (RELEASE_FOLDERS.test(file) || CHANGES_PROCESS.test(readFileSync(join(root, file), 'utf8')))
    return 'isolated';
  return file.startsWith('test/integration/') ? 'integration' : 'shared';
}

const files = readdirSync(join(root, 'test'), { recursive: true })
  .map((path) => `test/${path}`)
  .filter((file) => /\.test\.(ts|mjs)$/.test(file) && !ELSEWHERE.test(file))
  .filter((file) => !leftOut.some((start) => file.startsWith(start)))
  .map((file) => ({ file, project: projectOf(file) }));

export const PROJECTS = ['integration', 'isolated', 'shared'].map((name) => ({
  name,
  isolate: name === 'isolated',
  include: files.filter(({ project }) => project === name).map(({ file }) => file),
}));
