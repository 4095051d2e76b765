/** `kvasir import`: copies an RDB file, a server or a cluster into a server or a cluster. */

import { existsSync, statSync } from 'node:fs';
import type { Command } from 'commander';
import { ToolError } from '../../client/errors.js';
import { type AccessOptions, addAccessOptions, parseServer, withAskedPassword } from '../access.js';
import { positive } from '../arguments.js';
import { processScreen, Report } from '../cluster/screen.js';
import { STOP_SIGNALS } from '../undo/deletions.js';
import { addUndoOptions, checkUndoOptions } from '../undo/options.js';
import { Replicas } from '../undo/replicas.js';
import { checkConfigFile, isConfigFile } from './config-check.js';
import { Deployment } from './deployment.js';
import { parseEndpoint, passwordVariable } from './endpoint.js';
import { preflight } from './preflight.js';
import { isAofPart, RdbFile } from './rdb-file.js';
import type { Source } from './source.js';
import { Transfer, type TransferOptions } from './transfer.js';

interface ImportOptions extends TransferOptions, AccessOptions {
  readonly config?: string;
}

const HELP = `
A server is host:port or redis[s]://[user:password@]host[:port]; for a cluster, name any node.

Examples:
  kvasir import --check --config redis.conf 10.0.0.1:6379
  kvasir import dump.rdb 127.0.0.1:6379
  kvasir import 10.0.0.1:7000 10.0.1.1:7000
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
    .option('--flush', 'first delete all keys and search indexes of the target, in all databases')
    .option('--skip-unsupported', 'leave out data that Kvasir cannot hold')
    .option('--no-follow', 'exit as soon as the copy is verified')
    .option('--scan', 'copy by SCAN, which needs no snapshot but cannot follow changes')
    .option('--timeout <ms>', 'timeout for connecting and for each reply', positive, 60_000)
    .addHelpText('after', HELP);
  addUndoOptions(command);
  addAccessOptions(command.optionsGroup('Connection to both sides:'), undefined, []);
  for (const side of ['source', 'target'] as const)
    addAccessOptions(command.optionsGroup(`Connection to the ${side}:`), side, [passwordVariable(side)]);
  command.action(async (source: string, target: string | undefined, options: ImportOptions) => {
    try {
      await runImport(source, target, await withAskedPassword(options), new Report(processScreen));
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      processScreen.err(`${error.message}\n`);
      process.exitCode = 1;
    }
  });
}

async function runImport(
  from: string,
  to: string | undefined,
  given: ImportOptions,
  report: Report,
): Promise<void> {
  checkUndoOptions(given);
  const namesDatabaseZero = [from, to].some(namesDatabase);
  // Without these options nothing that the target has is deleted or overwritten, in any database.
  const options = { ...given, onlyDatabaseZero: namesDatabaseZero && Boolean(given.flush || given.replace) };
  if (namesDatabaseZero && !options.onlyDatabaseZero)
    report.warning('A URL names database 0, but an import covers all databases.');
  const configOnly = isConfigFile(from);
  for (const file of [configOnly ? from : undefined, options.config]) {
    if (file === undefined) continue;
    if (!options.check)
      throw new ToolError('Settings are not imported. Add --check to check a configuration file.');
    reportConfig(file, report);
  }
  if (configOnly) return;
  if (to === undefined) {
    if (!options.check) throw new ToolError('Name a target, or add --check.');
    await useSource(from, options, (source) => preflight(source, null, options, report));
    return;
  }
  const endpoint = await parseEndpoint('target', to, options);
  await useSource(from, options, (source) =>
    Deployment.use(endpoint, async (target) => {
      await target.addPrimariesWithoutSlots();
      const replicas = await Replicas.ofTarget(target);
      const plan = await preflight(source, target, options, report);
      if (!options.check)
        await new Transfer(source, target, replicas, plan, options, report).run(stopSignal());
    }),
  );
}

const namesDatabase = (name = ''): boolean =>
  /:\/\/|@/.test(name) && name.includes(':') && !existsSync(name) && parseServer(name).db !== undefined;

async function useSource<T>(
  name: string,
  options: ImportOptions,
  work: (source: Source) => Promise<T>,
): Promise<T> {
  if (existsSync(name)) {
    if (!statSync(name).isFile()) throw new ToolError(`${name} is not a regular file. ${AOF_REMEDY}`);
    if (isAofPart(name)) throw new ToolError(`${name} is only one part of an AOF. ${AOF_REMEDY}`);
    const file = await RdbFile.open(name);
    return work(file).finally(() => file.close());
  }
  if (!name.includes(':')) throw new ToolError(`There is no file ${name}. For a server, give host:port.`);
  return Deployment.use(await parseEndpoint('source', name, options), work);
}

function reportConfig(file: string, report: Report): void {
  report.step(`Checking ${file}`);
  const problems = checkConfigFile(file);
  for (const problem of problems) report.error(problem);
  if (problems.length > 0) process.exitCode = 1;
  else report.ok('Kvasir accepts every line.');
}

/** Repeated signals are ignored: npx and sudo pass on a Ctrl-C that the process has also received itself. */
function stopSignal(): AbortSignal {
  const stop = new AbortController();
  for (const signal of STOP_SIGNALS) process.on(signal, () => stop.abort());
  return stop.signal;
}
