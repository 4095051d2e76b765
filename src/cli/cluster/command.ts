/** Declares the `kvasir cluster …` commands and their options. The other files of this folder implement them. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Address } from '../../client/address.js';
import {
  type AccessOptions,
  addAccessOptions,
  endpointOf,
  parseServer,
  parseServerWithDatabase,
  withAskedPassword,
} from '../access.js';
import { address, count, integer, port, positive } from '../arguments.js';
import { runTool } from '../exit-code.js';
import { processScreen, Report, type Screen } from '../report.js';
import { addUndoOptions } from '../transfer-options.js';
import { runBackup } from './command-backup.js';
import { type CallOptions, runCall, runSetTimeout } from './command-call.js';
import { type CheckOptions, runCheck, runInfo } from './command-check.js';
import { runCreate } from './command-create.js';
import { runFix } from './command-fix.js';
import { runForm } from './command-form.js';
import { IMPORT_HELP, type ImportOptions, runClusterImport } from './command-import.js';
import { runMoveDatabase } from './command-move-database.js';
import { runAddNode, runDelNode } from './command-nodes.js';
import {
  DEFAULT_SAMPLE_KEYS,
  DEFAULT_SAMPLE_SECONDS,
  MEASURES,
  type RebalanceOptions,
  runRebalance,
} from './command-rebalance.js';
import { runReshard } from './command-reshard.js';
import type { Context, MoveOptions } from './context.js';
import type { StartOptions } from './local/layout.js';
import { type RestartOptions, runRestart } from './restart/command.js';
import { runHandOver } from './restart/hand-over.js';
import { type RestoreOptions, runRestore } from './restore/command.js';
import type { PlanOptions } from './run-plan.js';
import { addValkeySpellings } from './valkey-spellings.js';

const SLOTS = 16_384;

const EXAMPLES = `
The first node can also be a URL: valkey://user:password@host:port, or valkeys:// for TLS.
The option names of valkey-cli --cluster work too, such as --cluster-replicas.

Examples:
  kvasir cluster start --shards 3 --replicas 1 --dir data
  kvasir cluster create 10.0.0.1:6379 10.0.0.2:6379 10.0.0.3:6379 --dry-run
  kvasir cluster check 10.0.0.1:6379
  kvasir cluster add-node 10.0.0.4:6379 10.0.0.1:6379
  kvasir cluster rebalance 10.0.0.1:6379 --use-empty
  kvasir cluster reshard 10.0.0.1:6379 --from all --to 10.0.0.4:6379 --slots 100
  kvasir cluster rebalance 10.0.0.1:6379 --by memory --dry-run
  kvasir cluster move-database 10.0.0.1:6379 --db 7 --to 10.0.0.4:6379
  kvasir cluster restart 10.0.0.1:6379 --command 'ssh {host} systemctl restart kvasir'
  kvasir cluster restore 10.0.0.1:6379 backups/monday
`;

/** The parsed options that several commands share. */
interface CommonOptions extends AccessOptions {
  readonly wait: number;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

export function addClusterCommand(program: Command, screen: Screen = processScreen): void {
  const report = new Report(screen);
  const cluster = program
    .command('cluster')
    .description('run, create, inspect, reshard and repair clusters')
    .addHelpText('after', EXAMPLES);

  /** @param changes whether the command changes the cluster, and so has --dry-run */
  const add = (usage: string, description: string, changes: boolean, waitSeconds = 60): Command => {
    const command = addAccessOptions(cluster.command(usage).description(description))
      .option('--timeout <ms>', 'timeout for connecting to a node and for each reply', positive, 10_000)
      .option('--wait <seconds>', 'how long to wait for a change to reach every node', positive, waitSeconds);
    return changes ? command.option('--dry-run', 'print the plan without changing anything') : command;
  };

  const refusals = new Set<string>();
  const onRefusal = (node: string, refusal: string): void => {
    if (!refusals.has(refusal))
      screen.err(`[WARNING] ${node} refuses ${refusal}. Checks that depend on it are left out.\n`);
    refusals.add(refusal);
  };

  /** @param server host:port or a URL, whose credentials and TLS apply to every node */
  const run = <T extends CommonOptions>(
    server: string,
    given: T,
    work: (context: Context, seed: Address, options: T) => Promise<boolean>,
    parse = parseServer,
  ) =>
    runTool(screen.err, async () => {
      const options = await withAskedPassword({ ...parse(server), ...given });
      const { address: seed, access } = endpointOf(options);
      const { wait, dryRun = false, yes = false } = options;
      return work(
        { report, access: { ...access, onRefusal }, dryRun, yes, waitMs: wait * 1000 },
        seed,
        options,
      );
    });

  addStartCommand(cluster, report);

  add('create', 'create a cluster from empty nodes', true)
    .argument('<host:port...>', 'addresses of the nodes')
    .option('--replicas <n>', 'number of replicas per primary', count, 0)
    .option('-y, --yes', 'do not ask for confirmation')
    .action(([first, ...others]: string[], options: CommonOptions & { replicas: number }) =>
      run(first!, options, (context, seed) =>
        runCreate(context, [seed, ...others.map(address)], options.replicas),
      ),
    );

  add(
    'form',
    'wait for the nodes, then create their cluster or add the new ones to it; safe to repeat',
    true,
    600,
  )
    .argument('<host:port...>', 'addresses of all nodes')
    .option('--replicas <n>', 'number of replicas per primary', count, 0)
    .action(([first, ...others]: string[], options: CommonOptions & { replicas: number }) =>
      run(first!, options, (context, seed) =>
        runForm(context, [seed, ...others.map(address)], options.replicas),
      ),
    );

  /** The action of a command that was declared with withSeed(). */
  const onSeed =
    <T>(work: (context: Context, seed: Address, options: CommonOptions & T) => Promise<boolean>) =>
    (host: string, port: string | undefined, options: CommonOptions & T) =>
      run(port === undefined ? host : `${host}:${port}`, options, work);

  withSeed(
    add('check', 'check slot coverage, agreement and the placement of replicas; exit code 1 on errors', true),
  )
    .option('--search-multiple-owners', 'also look for keys on primaries that do not own their slot')
    .option(
      '--repair-placement',
      "move replicas away from their primaries' hosts and zones, one sync at a time",
    )
    .action(onSeed<CheckOptions>(runCheck));

  withSeed(
    add('info', 'list the primaries with their slots, keys and replicas, and the versions', false),
  ).action(onSeed(runInfo));

  keyOptions(add('fix', 'repair slots that are half-migrated, claimed by several nodes or unassigned', true))
    .argument(
      '<host:port...>',
      'any node of the cluster; or all nodes, if they have lost each other at new addresses',
    )
    .option('--search-multiple-owners', 'also move keys to the primary that owns their slot')
    .option(
      '--with-unreachable-primaries',
      'promote a replica of each unreachable primary; without one, reassign its slots (its keys are lost)',
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .action((words: string[], options: CommonOptions & KeyOptions & RepairFlags) => {
      const [first, ...others] = words.length === 2 && /^\d+$/.test(words[1]!) ? [words.join(':')] : words;
      const { withUnreachablePrimaries: withUnreachable = false, searchMultipleOwners = false } = options;
      return run(first!, options, (context, seed) =>
        runFix(context, [seed, ...others.map(address)], {
          ...moveOptions(options),
          withUnreachable,
          searchMultipleOwners,
        }),
      );
    });

  add('add-node', 'add an empty node to the cluster', true)
    .argument('<new-host:port>', 'the new node', address)
    .argument('<host:port>', 'any node of the cluster')
    .option('--replica', 'add it as a replica of the primary with the fewest replicas')
    .addOption(new Option('--replica-of <node>', 'add it as a replica of this primary (id or host:port)'))
    .action(
      (node: Address, server: string, options: CommonOptions & { replica?: boolean; replicaOf?: string }) => {
        const { replica = false, replicaOf = null } = options;
        return run(server, options, (context, seed) =>
          runAddNode(context, node, seed, { replica, replicaOf }),
        );
      },
    );

  add('del-node', 'remove a node without slots from the cluster and reset it', true)
    .argument('<host:port>', 'any node of the cluster')
    .argument('<node>', 'the node to remove (id or host:port)')
    .action((server: string, node: string, options: CommonOptions) =>
      run(server, options, (context, seed) => runDelNode(context, seed, node)),
    );

  moving(
    withSeed(
      add('reshard', 'move slots to a node; asks for --slots, --to and --from if they are missing', true),
    ),
  )
    .option('--from <nodes>', 'source primaries (comma-separated ids or host:port), or "all"')
    .option('--to <node>', 'target primary (id or host:port)')
    .option('--slots <n>', 'number of slots to move', slotCount)
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(resumeOption('from', 'to', 'slots'))
    .action(
      onSeed((context, seed, options: PlanFlags & { from?: string; to?: string; slots?: number }) => {
        const from = options.from?.split(',').filter((text) => text !== '');
        return runReshard(context, seed, {
          ...planOptions(options, true),
          from,
          to: options.to,
          slots: options.slots,
        });
      }),
    );

  withSeed(add('move-database', 'move a whole database to another shard', true))
    .requiredOption('-n, --db <number>', 'the database', count)
    .requiredOption('--to <node>', 'target primary (id or host:port)')
    .addOption(planFileOption())
    .addOption(new Option('-y, --yes').hideHelp())
    .action(
      onSeed((context, seed, { db, to, planFile }: { db: number; to: string; planFile?: string }) => {
        const atomic = { legacy: false, pipeline: 1, migrateTimeoutMs: 0, replace: false };
        return runMoveDatabase(context, seed, { ...atomic, resume: false, planFile, confirm: false, db, to });
      }),
    );

  moving(withSeed(add('rebalance', 'even out the slots, keys, memory or load of the primaries', true)))
    .addOption(new Option('--by <measure>', 'what to even out').choices(MEASURES).default('slots'))
    .option(
      '--sample-keys <n>',
      `with --by memory and Valkey nodes: keys to measure per slot (default: ${DEFAULT_SAMPLE_KEYS})`,
      positive,
    )
    .option(
      '--sample-seconds <n>',
      `with --by load: how long to measure (default: ${DEFAULT_SAMPLE_SECONDS})`,
      positive,
    )
    .option(
      '--weight <node=weight...>',
      'weight of a primary (id or host:port); unlisted primaries have 1, and 0 removes all slots',
      weight,
      [],
    )
    .option('--use-empty', 'include primaries that have no slots')
    .option('--threshold <percent>', 'minimum imbalance that triggers a rebalance', percent, 2)
    .addOption(new Option('--simulate', 'alias for --dry-run').implies({ dryRun: true }))
    .addOption(resumeOption('by', 'weight', 'useEmpty', 'threshold'))
    // rebalance never asks for confirmation, but scripts pass --yes to every command.
    .addOption(new Option('-y, --yes').hideHelp())
    .action(
      onSeed((context, seed, options: PlanFlags & RebalanceFlags) => {
        const { by, weight: weights, useEmpty = false, threshold, sampleKeys, sampleSeconds } = options;
        const goals = { by, weights, useEmpty, threshold, sampleKeys, sampleSeconds };
        return runRebalance(context, seed, { ...planOptions(options, false), ...goals });
      }),
    );

  withSeed(add('restart', 'restart the nodes one at a time, failing over each primary first', true, 600))
    .requiredOption('--command <shell>', 'restarts one node; {host}, {port}, {id} and {pid} are replaced')
    .option('--nodes <nodes>', 'only these nodes (comma-separated ids or host:port)')
    .option('--no-failback', 'leave the promoted replicas as primaries')
    .option('--allow-downtime', 'also restart primaries that have no replica')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(onSeed<RestartOptions>(runRestart));

  add('hand-over', "have a replica take over a node's slots, before that node stops", true)
    .argument('<host:port>', 'the node that will stop')
    .action((server: string, options: CommonOptions) => run(server, options, runHandOver));

  add('call', 'run a command on every node', true)
    .argument('<host:port>', 'any node of the cluster')
    .argument('<command...>', 'the command; put -- before it if an argument starts with a dash')
    .addOption(new Option('--only-primaries', 'skip the replicas').conflicts('onlyReplicas'))
    .option('--only-replicas', 'skip the primaries')
    .option('-n, --db <number>', 'run it in this database; also as the path of a URL', count)
    .action((server: string, words: string[], options: CommonOptions & CallOptions) =>
      run(
        server,
        options,
        (context, seed, merged) => runCall(context, seed, words, merged),
        parseServerWithDatabase,
      ),
    );

  add('set-timeout', 'set and save cluster-node-timeout on every node', true)
    .argument('<host:port>', 'any node of the cluster')
    .argument('<milliseconds>', 'at least 100', (text) => integer(text, 100))
    .action((server: string, milliseconds: number, options: CommonOptions) =>
      run(server, options, (context, seed) => runSetTimeout(context, seed, milliseconds)),
    );

  const importing = withSeed(
    add('import', 'copy the keys of another server into the cluster, and verify them', true),
  )
    .requiredOption('--from <host:port>', 'the source server', address)
    .option('--copy', 'the default: the source keeps its keys')
    .option('--replace', 'overwrite keys that exist in the cluster')
    .option('--skip-unsupported', 'leave out data that Kvasir cannot hold')
    .option('--scan', 'copy by SCAN, which needs no snapshot')
    .option('--migrate-timeout <ms>', 'timeout for each reply during the copy', positive, 60_000)
    .addOption(new Option('-y, --yes').hideHelp())
    .addHelpText('after', IMPORT_HELP)
    .action(onSeed<ImportOptions>(runClusterImport));
  addUndoOptions(importing);
  addAccessOptions(importing.optionsGroup('Connection to the source:'), 'from');

  add('backup', 'save an RDB file of each primary, and the slot map', false)
    .argument('<host:port>', 'any node of the cluster')
    .argument('<directory>', 'where to write the files')
    .action((server: string, directory: string, options: CommonOptions) =>
      run(server, options, (context, seed) => runBackup(context, seed, directory)),
    );

  const restoring = add(
    'restore',
    'write the keys and functions of a backup into a cluster of any shape',
    true,
  )
    .argument('<host:port>', 'any node of the cluster')
    .argument('<directory>', 'written by "kvasir cluster backup"')
    .option('--replace', 'overwrite keys and function libraries that differ in the cluster')
    .option('--allow-incomplete', 'restore a backup that lacks files or was taken from a cluster with errors')
    .option('--skip-stray-keys', 'leave out keys that were only on a node that did not own their slot')
    .option('--skip-functions', 'restore only keys')
    .option('--skip-unsupported', 'leave out data that Kvasir cannot hold')
    .addOption(new Option('-y, --yes').hideHelp())
    .action((server: string, directory: string, options: CommonOptions & RestoreOptions) =>
      run(server, options, (context, seed) => runRestore(context, seed, directory, options)),
    );
  addUndoOptions(restoring);

  for (const command of cluster.commands) addValkeySpellings(command);
}

function addStartCommand(cluster: Command, report: Report): void {
  cluster
    .command('start')
    .description('run a cluster of local processes, creating it on the first run')
    .usage('[options] [-- --<parameter> <value>...]')
    .argument('[parameters...]', 'server parameters for every node; remembered for later runs')
    .option('--dir <directory>', 'directory for data, configuration and logs', 'kvasir-cluster')
    .option('--shards <n>', 'number of primaries (default: 3)', positive)
    .option('--replicas <n>', 'number of replicas per primary (default: 0)', count)
    .option('-h, --host <ip>', 'address to listen on (default: 127.0.0.1)')
    .option('-p, --port <port>', 'port of the first node; the others count up (default: 7000)', port)
    .addOption(new Option('-a, --password <password>', 'password to require').env('KVASIR_PASSWORD'))
    .option('--tls', 'encrypt all connections; without --cert, certificates are generated in <directory>/tls')
    .option('--no-tls', 'turn TLS off again')
    .option('--cacert <file>', 'with TLS: CA certificate that nodes and clients are verified with')
    .option('--cert <file>', 'with TLS: certificate of the nodes')
    .option('--key <file>', 'with TLS: its private key')
    .action((parameters: string[], options: StartOptions) =>
      runTool(report.screen.err, async () =>
        (await import('./local/start.js')).runStart(report, options, parameters),
      ),
    );
}

interface RepairFlags {
  readonly searchMultipleOwners?: boolean;
  readonly withUnreachablePrimaries?: boolean;
}

interface RebalanceFlags extends Pick<RebalanceOptions, 'by' | 'sampleKeys' | 'sampleSeconds'> {
  readonly weight: Weight[];
  readonly useEmpty?: boolean;
  readonly threshold: number;
}

interface KeyOptions {
  readonly legacy?: boolean;
  readonly pipeline: number;
  readonly migrateTimeout: number;
  readonly replace?: boolean;
}

function keyOptions(command: Command): Command {
  return command
    .option('--pipeline <n>', 'key-by-key moves: number of keys per MIGRATE', positive, 10)
    .option('--migrate-timeout <ms>', 'key-by-key moves: idle timeout of MIGRATE', positive, 60_000)
    .option('--replace', 'key-by-key moves: overwrite keys that exist on the target');
}

interface PlanFlags extends KeyOptions {
  readonly resume?: boolean;
  readonly planFile?: string;
}

const planFileOption = (): Option =>
  new Option(
    '--plan-file <file>',
    'where to keep the plan until it is finished (default: in ~/.local/state/kvasir/plans)',
  );

function moving(command: Command): Command {
  return keyOptions(
    command
      .addOption(planFileOption())
      .option('--legacy', 'move key by key with MIGRATE instead of atomically with CLUSTER MIGRATESLOTS'),
  );
}

/** @param planning the options that conflict with --resume, because the saved plan replaces them */
function resumeOption(...planning: string[]): Option {
  return new Option(
    '--resume',
    'continue the unfinished plan; repeating its command does the same',
  ).conflicts(planning);
}

function planOptions(flags: PlanFlags, confirm: boolean): PlanOptions {
  return { ...moveOptions(flags), resume: flags.resume ?? false, planFile: flags.planFile, confirm };
}

function moveOptions({ legacy = false, pipeline, migrateTimeout, replace = false }: KeyOptions): MoveOptions {
  return { legacy, pipeline, migrateTimeoutMs: migrateTimeout, replace };
}

// ---------------------------------------------------------------------- arguments

/** Declares a node as the only argument. Like valkey-cli, it takes `host port` too. */
function withSeed(command: Command): Command {
  return command
    .argument('<host:port>', 'any node of the cluster')
    .argument('[port]', 'its port, if the first argument is only a host')
    .usage('[options] <host:port>');
}

const slotCount = (text: string) => integer(text, 1, SLOTS);

function percent(text: string): number {
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Expected a percentage, such as 2 or 0.5.');
}

interface Weight {
  readonly node: string;
  readonly weight: number;
}

function weight(text: string, before: Weight[]): Weight[] {
  const [, node, number] = /^(.+)=(\d+(?:\.\d+)?)$/.exec(text) ?? [];
  if (node === undefined) throw new InvalidArgumentError('Expected <node>=<number>.');
  return [...before, { node, weight: Number(number) }];
}
