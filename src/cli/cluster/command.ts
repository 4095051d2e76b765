/** `kvasir cluster …`: the commands and their options. What they do is in the other files of this folder. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Address } from '../../client/address.js';
import { type AccessOptions, accessOf, addAccessOptions, withAskedPassword } from '../access.js';
import { address, count, integer, port, positive } from '../arguments.js';
import { runTool } from '../exit-code.js';
import { runBackup } from './command-backup.js';
import { type CallOptions, runCall, runSetTimeout } from './command-call.js';
import { runCheck, runInfo } from './command-check.js';
import { runCreate } from './command-create.js';
import { runFix } from './command-fix.js';
import { runImport } from './command-import.js';
import { runAddNode, runDelNode } from './command-nodes.js';
import { runRebalance, runReshard } from './command-slots.js';
import type { Context, MoveOptions } from './context.js';
import type { StartOptions } from './local/layout.js';
import { processScreen, Report, type Screen } from './screen.js';
import { addValkeySpellings } from './valkey-spellings.js';

const SLOTS = 16_384;

const EXAMPLES = `
The option names of valkey-cli --cluster work too, such as --cluster-replicas.

Examples:
  kvasir cluster start --shards 3 --replicas 1 --dir data
  kvasir cluster create 10.0.0.1:6379 10.0.0.2:6379 10.0.0.3:6379 --dry-run
  kvasir cluster check 10.0.0.1:6379
  kvasir cluster add-node 10.0.0.4:6379 10.0.0.1:6379
  kvasir cluster rebalance 10.0.0.1:6379 --use-empty
  kvasir cluster reshard 10.0.0.1:6379 --from all --to 10.0.0.4:6379 --slots 100
`;

/** What commander makes of the options that more than one command has. */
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

  /** @param changes whether the command changes something, and so can be tried out first */
  const add = (usage: string, description: string, changes: boolean): Command => {
    const command = addAccessOptions(cluster.command(usage).description(description))
      .option('--timeout <ms>', 'timeout for connecting to a node and for each reply', positive, 10_000)
      .option('--wait <seconds>', 'how long to wait for a change to reach every node', positive, 60);
    return changes ? command.option('--dry-run', 'print the plan without changing anything') : command;
  };

  const run = (work: (context: Context) => Promise<boolean>, options: CommonOptions) =>
    runTool(screen.err, async () => work(contextOf(report, await withAskedPassword(options))));

  addStartCommand(cluster, report);

  add('create', 'create a cluster from empty nodes', true)
    .argument('<host:port...>', 'addresses of the nodes', addressList)
    .option('--replicas <n>', 'number of replicas per primary', count, 0)
    .option('-y, --yes', 'do not ask for confirmation')
    .action((addresses: Address[], options: CommonOptions & { replicas: number }) =>
      run((context) => runCreate(context, addresses, options.replicas), options),
    );

  /** The action of a command that was declared with withSeed(). */
  const onSeed =
    <T>(work: (context: Context, seed: Address, options: T) => Promise<boolean>) =>
    (host: string, port: string | undefined, options: CommonOptions & T) =>
      run(
        (context) => work(context, address(port === undefined ? host : `${host}:${port}`), options),
        options,
      );

  withSeed(add('check', 'check slot coverage and agreement between nodes; exit code 1 on errors', false))
    .option('--search-multiple-owners', 'also look for keys on primaries that do not own their slot')
    .action(
      onSeed((context, seed, options: RepairFlags) =>
        runCheck(context, seed, options.searchMultipleOwners ?? false),
      ),
    );

  withSeed(add('info', 'list the primaries with their slots, keys and replicas', false)).action(
    onSeed(runInfo),
  );

  keyOptions(
    withSeed(add('fix', 'repair slots that are half-migrated, claimed by several nodes or unassigned', true)),
  )
    .option('--search-multiple-owners', 'also move keys to the primary that owns their slot')
    .option(
      '--with-unreachable-primaries',
      'reassign the slots of unreachable primaries (their keys are lost)',
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .action(
      onSeed((context, seed, options: KeyOptions & RepairFlags) => {
        const { withUnreachablePrimaries: withUnreachable = false, searchMultipleOwners = false } = options;
        return runFix(context, seed, { ...moveOptions(options), withUnreachable, searchMultipleOwners });
      }),
    );

  add('add-node', 'add an empty node to the cluster', true)
    .argument('<new-host:port>', 'the new node', address)
    .argument('<host:port>', 'any node of the cluster', address)
    .option('--replica', 'add it as a replica of the primary with the fewest replicas')
    .addOption(new Option('--replica-of <node>', 'add it as a replica of this primary (id or host:port)'))
    .action(
      (node: Address, seed: Address, options: CommonOptions & { replica?: boolean; replicaOf?: string }) => {
        const { replica = false, replicaOf = null } = options;
        return run((context) => runAddNode(context, node, seed, { replica, replicaOf }), options);
      },
    );

  add('del-node', 'remove a node without slots from the cluster and reset it', true)
    .argument('<host:port>', 'any node of the cluster', address)
    .argument('<node>', 'the node to remove (id or host:port)')
    .action((seed: Address, node: string, options: CommonOptions) =>
      run((context) => runDelNode(context, seed, node), options),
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
    .action(
      onSeed((context, seed, options: KeyOptions & { from?: string; to?: string; slots?: number }) => {
        const from = options.from?.split(',').filter((text) => text !== '');
        return runReshard(context, seed, {
          ...moveOptions(options),
          from,
          to: options.to,
          slots: options.slots,
        });
      }),
    );

  moving(withSeed(add('rebalance', 'distribute the slots over the primaries, evenly or by weight', true)))
    .option(
      '--weight <node=weight...>',
      'weight of a primary (id or host:port); unlisted primaries have 1, and 0 removes all slots',
      weight,
      [],
    )
    .option('--use-empty', 'include primaries that have no slots')
    .option('--threshold <percent>', 'minimum imbalance that triggers a rebalance', percent, 2)
    .addOption(new Option('--simulate', 'alias for --dry-run').implies({ dryRun: true }))
    .action(
      onSeed((context, seed, options: KeyOptions & RebalanceFlags) => {
        const { weight: weights, useEmpty = false, threshold } = options;
        return runRebalance(context, seed, { ...moveOptions(options), weights, useEmpty, threshold });
      }),
    );

  add('call', 'run a command on every node', true)
    .argument('<host:port>', 'any node of the cluster', address)
    .argument('<command...>', 'the command; put -- before it if an argument starts with a dash')
    .addOption(new Option('--only-primaries', 'skip the replicas').conflicts('onlyReplicas'))
    .option('--only-replicas', 'skip the primaries')
    .action((seed: Address, words: string[], options: CommonOptions & CallOptions) =>
      run((context) => runCall(context, seed, words, options), options),
    );

  add('set-timeout', 'set and save cluster-node-timeout on every node', true)
    .argument('<host:port>', 'any node of the cluster', address)
    .argument('<milliseconds>', 'at least 100', (text) => integer(text, 100))
    .action((seed: Address, milliseconds: number, options: CommonOptions) =>
      run((context) => runSetTimeout(context, seed, milliseconds), options),
    );

  withSeed(add('import', 'move the keys of a standalone server into the cluster', true))
    .requiredOption('--from <host:port>', 'the source server', address)
    .option('--from-user <name>', 'ACL user on the source')
    .option('--from-pass <password>', 'password on the source')
    .option('--from-askpass', 'read that password from the terminal or standard input')
    .option('--copy', 'keep the keys on the source')
    .option('--replace', 'overwrite keys that exist in the cluster')
    .option('--migrate-timeout <ms>', 'idle timeout of MIGRATE', positive, 60_000)
    .action(onSeed(runImport));

  add('backup', 'save an RDB file of each primary, and the slot map', false)
    .argument('<host:port>', 'any node of the cluster', address)
    .argument('<directory>', 'where to write the files')
    .action((seed: Address, directory: string, options: CommonOptions) =>
      run((context) => runBackup(context, seed, directory), options),
    );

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
    .option('--host <ip>', 'address to listen on (default: 127.0.0.1)')
    .option('-p, --port <port>', 'port of the first node; the others count up (default: 7000)', port)
    .addOption(new Option('-a, --password <password>', 'password to require').env('KVASIR_PASSWORD'))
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

interface RebalanceFlags {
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

function moving(command: Command): Command {
  return keyOptions(
    command.option(
      '--legacy',
      'move key by key with MIGRATE instead of atomically with CLUSTER MIGRATESLOTS',
    ),
  );
}

function moveOptions({ legacy = false, pipeline, migrateTimeout, replace = false }: KeyOptions): MoveOptions {
  return { legacy, pipeline, migrateTimeoutMs: migrateTimeout, replace };
}

function contextOf(report: Report, options: CommonOptions): Context {
  const { wait, dryRun = false, yes = false } = options;
  return { report, access: accessOf(options), dryRun, yes, waitMs: wait * 1000 };
}

// ---------------------------------------------------------------------- arguments

/** Declares a node as the only argument. Like valkey-cli, it takes `host port` too. */
function withSeed(command: Command): Command {
  return command
    .argument('<host:port>', 'any node of the cluster')
    .argument('[port]', 'its port, if the first argument is only a host')
    .usage('[options] <host:port>');
}

function addressList(text: string, before: Address[] | undefined): Address[] {
  return [...(before ?? []), address(text)];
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
