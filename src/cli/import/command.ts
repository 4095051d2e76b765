/** `kvasir import`: copies an RDB file, a server or a cluster into a server or a cluster. */

import { existsSync, statSync } from 'node:fs';
import type { Command } from 'commander';
import { fromUtf8 } from '../../base/bytes.js';
import { ToolError } from '../../client/errors.js';
import { journalWarning } from '../../persistence/journal/chain.js';
import { preflight } from '../../transfer/check/preflight.js';
import { runImport } from '../../transfer/import.js';
import { Deployment } from '../../transfer/server/deployment.js';
import type { Source } from '../../transfer/source.js';
import { RdbFile } from '../../transfer/sources/rdb-file.js';
import { ServerSource } from '../../transfer/sources/server-source.js';
import { Transfer } from '../../transfer/transfer.js';
import {
  type AccessOptions,
  addAccessOptions,
  parseServerWithDatabase,
  withAskedPassword,
} from '../access.js';
import { positive } from '../arguments.js';
import { stopSignal } from '../interruption.js';
import { processScreen, Report } from '../report.js';
import {
  addDatabaseOption,
  addUndoOptions,
  checkUndoOptions,
  checkUrlDatabase,
  confinementOf,
  policyOf,
  type TransferOptions,
} from '../transfer-options.js';
import { isAofPart } from './aof-part.js';
import { checkConfigFile, isConfigFile } from './config-check.js';
import { parseEndpoint, passwordVariable } from './endpoint.js';

interface ImportOptions extends TransferOptions, AccessOptions {
  readonly check?: boolean;
  readonly config?: string;
  readonly follow: boolean;
  readonly scan?: boolean;
}

const HELP = `
A server is host:port or redis[s]://[user:password@]host[:port]; for a cluster, name any node.

Examples:
  kvasir import --check --config redis.conf 10.0.0.1:6379
  kvasir import dump.rdb 127.0.0.1:6379
  kvasir import 10.0.0.1:7000 10.0.1.1:7000
  kvasir import 10.0.0.1:6379 10.0.1.1:7000 --db 0:7
`;

const AOF_REMEDY = 'To import an AOF, start a server on its directory and import from that server.';

export function addImportCommand(program: Command): void {
  const command = program
    .command('import')
    .description('copy the data of Redis or Valkey, verify it, and follow changes until Ctrl-C')
    .argument('<source>', 'RDB file, server or cluster; with --check also a configuration file')
    .argument('[target]', 'server or cluster; optional with --check')
    .option('--check', 'only list what would not carry over')
    .option('--config <file>', 'with --check: also check this redis.conf')
    .option('--replace', 'overwrite keys and function libraries that the target already has')
    .option('--flush', 'first delete all keys and search indexes of the target, or of its database in --db')
    .option('--skip-unsupported', 'leave out data that Kvasir cannot hold')
    .option('--no-follow', 'exit as soon as the copy is verified')
    .option('--scan', 'copy by SCAN, which needs no snapshot but cannot follow changes')
    .option('--timeout <ms>', 'timeout for connecting and for each reply', positive, 60_000)
    .addHelpText('after', HELP);
  addUndoOptions(addDatabaseOption(command));
  addAccessOptions(command.optionsGroup('Connection to both sides:'), undefined, []);
  for (const side of ['source', 'target'] as const)
    addAccessOptions(command.optionsGroup(`Connection to the ${side}:`), side, [passwordVariable(side)]);
  command.action(async (source: string, target: string | undefined, options: ImportOptions) => {
    try {
      await importData(source, target, await withAskedPassword(options), new Report(processScreen));
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      processScreen.err(`${error.message}\n`);
      process.exitCode = 1;
    }
  });
}

async function importData(
  from: string,
  to: string | undefined,
  options: ImportOptions,
  report: Report,
): Promise<void> {
  checkUndoOptions(options);
  const named = { source: databaseIn(from), target: databaseIn(to) };
  for (const side of ['source', 'target'] as const) {
    const db = named[side];
    if (db !== undefined && (db !== 0 || options.db !== undefined)) checkUrlDatabase(side, db, options.db);
  }
  const namesDatabaseZero = options.db === undefined && Object.values(named).includes(0);
  // Without these options nothing that the target has is deleted or overwritten, in any database.
  const onlyDatabaseZero = namesDatabaseZero && Boolean(options.flush || options.replace);
  const policy = { ...policyOf(options), onlyDatabaseZero, listsAll: options.check };
  if (namesDatabaseZero && !onlyDatabaseZero)
    report.warning('A URL names database 0, but without --db an import covers all databases.');
  const configOnly = isConfigFile(from);
  for (const file of [configOnly ? from : undefined, options.config]) {
    if (file === undefined) continue;
    if (!options.check)
      throw new ToolError('Settings are not imported. Add --check to check a configuration file.');
    reportConfig(file, report);
  }
  if (configOnly) return;
  const unread = existsSync(from) ? journalWarning(fromUtf8(from)) : null;
  if (unread !== null) report.warning(unread);
  if (to === undefined) {
    if (!options.check) throw new ToolError('Name a target, or add --check.');
    await useSource(from, options, (source) => preflight(source, null, policy, report));
    return;
  }
  const endpoint = await parseEndpoint('target', to, options);
  await useSource(from, options, (source) =>
    Deployment.use(
      endpoint,
      async (target) => {
        const transfer = await Transfer.check(source, target, policy, report);
        const job = { target, policy, report, sourcePath: source.server === null ? from : undefined };
        if (!options.check) await runImport(transfer, job, { stop: stopSignal(), follows: options.follow });
      },
      confinementOf('target', options.db),
    ),
  );
}

const databaseIn = (name = ''): number | undefined =>
  /:\/\/|@/.test(name) && name.includes(':') && !existsSync(name)
    ? parseServerWithDatabase(name).db
    : undefined;

async function useSource<T>(
  name: string,
  options: ImportOptions,
  work: (source: Source) => Promise<T>,
): Promise<T> {
  if (existsSync(name)) {
    if (!statSync(name).isFile()) throw new ToolError(`${name} is not a regular file. ${AOF_REMEDY}`);
    if (isAofPart(name)) throw new ToolError(`${name} is only one part of an AOF. ${AOF_REMEDY}`);
    const file = await RdbFile.open(name);
    return work(options.db === undefined ? file : file.confine(options.db)).finally(() => file.close());
  }
  if (!name.includes(':')) throw new ToolError(`There is no file ${name}. For a server, give host:port.`);
  return Deployment.use(
    await parseEndpoint('source', name, options),
    (server) => work(new ServerSource(server, !options.scan)),
    confinementOf('source', options.db),
  );
}

function reportConfig(file: string, report: Report): void {
  report.step(`Checking ${file}`);
  const problems = checkConfigFile(file);
  for (const problem of problems) report.error(problem);
  if (problems.length > 0) process.exitCode = 1;
  else report.ok('Kvasir accepts every line.');
}
