/** `kvasir backup`: reads what servers write to `backup-to`. The subcommands are loaded when they run. */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Command } from 'commander';
import { compileCached } from '../../base/code-cache.js';
import { packageRoot } from '../../base/package-root.js';
import { addAccessOptions } from '../access.js';
import { positive } from '../arguments.js';
import { addDatabaseOption, addUndoOptions } from '../transfer-options.js';
import type { ListOptions } from './list.js';
import type { NowOptions } from './now.js';
import type { RestoreOptions } from './restore.js';
import type { VerifyOptions } from './verify.js';

const HELP = `
Keys keep their expiry times, so those whose TTL has passed since do not come back.

Examples:
  kvasir backup restore /mnt/backups --dir data --at '10 minutes ago'
  kvasir backup restore s3://bucket/prefix 10.0.0.1:6379 --before-flush
  kvasir backup restore /mnt/backups 10.0.0.1:6379 --at 14:05 --match 'user:*' --replace
  kvasir backup restore /mnt/backups 10.0.0.1:6379 --at 14:05 --db 7 --flush
`;

export function addBackupCommand(program: Command): void {
  const backup = program
    .command('backup')
    .description('update, list, verify and restore the backups that backup-to writes');
  const subcommand = (name: string, description: string): Command =>
    backup
      .command(name)
      .description(description)
      .argument('<source>', 'the directory or s3://bucket/prefix')
      .option('--deployment <id>', "one of several deployments, by the start of its ID or a chain's name");
  const loadingSubcommand = (name: string, description: string): Command =>
    subcommand(name, description)
      .option(
        '--at <time>',
        "such as '2026-03-01 14:05:30', 14:05 or '10 minutes ago' (default: the newest data)",
      )
      .option('--before-flush', 'stop just before the last FLUSHALL or FLUSHDB, or the last up to --at')
      .option('--chain <name>', "use only this chain, and so only one shard's keys")
      .option('--tier-dir <directory>', "where to keep cold values if the server had a tier; '' for memory")
      .option(
        '--config <file>',
        "take the rename-command lines and file names of the server's configuration file",
      );

  const now = backup
    .command('now')
    .description('store the present data, and wait until that is done')
    .argument('<server>', 'a server, or any node of a group or cluster: host:port or redis[s]://...')
    .option('--wait <seconds>', 'how long to wait for the store', positive, 600)
    .option('--timeout <ms>', 'timeout for connecting and for each reply', positive, 60_000)
    .action((server: string, options: NowOptions) =>
      withTools('now', ({ runNow }) => runNow(server, options)),
    );
  addAccessOptions(now.optionsGroup('Connection:'));

  subcommand('list', 'show the times that can be restored, and the flushes among them')
    .option('--chains', 'also show the chains')
    .option('--json', 'print JSON')
    .action((source: string, options: ListOptions) =>
      withTools('list', ({ runList }) => runList(source, options)),
    );

  loadingSubcommand('verify', 'check the files of a backup, and load it')
    .option('--max-age <duration>', 'fail if the newest data of a shard are older, such as 10m or 2h')
    .action((source: string, options: VerifyOptions) =>
      withTools('load', ({ runVerify }) => runVerify(source, options)),
    );

  const restore = loadingSubcommand(
    'restore',
    'write the data of a time to a directory or a running deployment',
  )
    .argument('[target]', 'a server, or any node of a group or cluster: host:port or redis[s]://...')
    .option('--dir <directory>', 'write a directory from which a server or a group starts')
    .option(
      '--match <pattern>',
      'only keys that match, and no functions or indexes; can be repeated',
      (pattern: string, earlier: string[] = []) => [...earlier, pattern],
    )
    .option('--replace', 'overwrite keys and function libraries that the target already has')
    .option('--keep-existing', 'restore only the keys and function libraries that the target lacks')
    .option('--dry-run', 'load and check the backup, and print the plan without changing anything')
    .option('--flush', 'first delete all keys and search indexes of the target, or of its database in --db')
    .option('--timeout <ms>', 'timeout for connecting to the target and for each reply', positive, 60_000)
    .addHelpText('after', HELP)
    .action((source: string, target: string | undefined, options: RestoreOptions) =>
      withTools('load', ({ runRestore }) => runRestore(source, target, options)),
    );
  addUndoOptions(addDatabaseOption(restore));
  addAccessOptions(restore.optionsGroup('Connection to the target:'));
}

/** `use` names the code cache. A run that fails leaves none, because it may have compiled little. */
async function withTools(
  use: 'list' | 'load' | 'now',
  run: (tools: typeof import('./tools.js')) => Promise<void>,
): Promise<void> {
  const file = join(packageRoot, 'dist/bundle/backup-tools.cjs');
  const { script, saveCache } = compileCached(file, use);
  await run(script.runInThisContext()(createRequire(file), file));
  if (!process.exitCode) saveCache();
}
