/**
 * Each folder here has the programs of one language, and a `programs.ts` whose default export is a `Language`.
 * CI_ONLY selects programs by a regular expression on `folder/name`: `CI_ONLY='rust|valkey-py' .ci/run clients`.
 *
 * A program reads these variables:
 *
 *   MODE      `group` or `cluster`
 *   GROUP     the group's name, then each node as host:port, separated by spaces; in a cluster, ignore the name
 *   DATABASE  the database to select
 *   PREFIX    the start of its keys
 *
 * It creates one client. Then, for n = 0, 1, 2 and so on, it sets the field n of the hash `PREFIX:(n % 16)` to n,
 * with a field TTL of one hour. It prints n as a line of stdout once that is acknowledged, or else the error to stderr,
 * and sleeps for 20 ms. It runs until it is killed.
 */
import { dirname, join } from 'node:path';
import { packageRoot } from '../../src/base/package-root.js';

export const KEY_COUNT = 16;
export const TTL_SECONDS = 3600;

export type Mode = 'group' | 'cluster';

export interface Program {
  readonly name: string;
  /** `directory` is where the language was built. */
  command(directory: string): string[];
  /** The database for each mode in which the program runs: 1, or 0 if the client cannot select one. */
  readonly databases: Partial<Record<Mode, number>>;
  /** False if the client has no field TTLs, so that the program sets none. */
  readonly hasFieldTtls: boolean;
  /** In a group, GROUP then lists each node's `failover-sentinel-port`. */
  readonly needsSentinelPort?: boolean;
}

export interface Language {
  /** Commands that run in a copy of the folder, which is kept between runs. Only they may use the network. */
  readonly build: readonly string[][];
  readonly programs: readonly Program[];
}

const selection = new RegExp(process.env.CI_ONLY ?? '');

export const LANGUAGES = Object.entries(
  import.meta.glob<Language>('./*/programs.ts', { eager: true, import: 'default' }),
)
  .map(([path, { build, programs }]) => {
    const folder = dirname(path).slice('./'.length);
    return {
      folder,
      directory: join(packageRoot, 'build-ci/clients', folder),
      build,
      programs: programs.filter(({ name }) => selection.test(`${folder}/${name}`)),
    };
  })
  .filter(({ programs }) => programs.length > 0);

if (LANGUAGES.length === 0) throw new Error(`CI_ONLY=${selection.source} matches no program.`);
