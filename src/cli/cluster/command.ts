/** `kvasir cluster …`: the commands and their options. What they do is in the other files of this folder. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { type Address, parseAddress } from '../../client/address.js';
import { ToolError } from '../../client/errors.js';
import { type AccessOptions, accessOf, PASSWORD_VARIABLES } from '../access.js';
import { runCheck, runInfo } from './command-check.js';
import { runCreate } from './command-create.js';
import { runFix } from './command-fix.js';
import { runAddNode, runDelNode } from './command-nodes.js';
import { runRebalance, runReshard } from './command-slots.js';
import type { Context, MoveOptions } from './context.js';
import { processScreen, Report, type Screen } from './screen.js';

const SLOTS = 16_384;

const EXAMPLES = `
Examples:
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
    .description('create, inspect, reshard and repair clusters')
    .addHelpText('after', EXAMPLES);

  /** @param changes whether the command changes something, and so can be tried out first */
  const add = (usage: string, description: string, changes: boolean): Command => {
    const command = cluster
      .command(usage)
      .description(description)
      .option('--user <name>', 'ACL user')
      .option(
        '--password <password>',
        `password (default: the first that is set of ${PASSWORD_VARIABLES.join(', ')})`,
      )
      .option('--tls', 'connect with TLS')
      .option('--cacert <file>', 'with --tls: CA certificate to verify the nodes with')
      .option('--cert <file>', 'with --tls: client certificate')
      .option('--key <file>', 'with --tls: private key of the client certificate')
      .option('--insecure', 'with --tls: do not verify certificates')
      .option('--timeout <ms>', 'timeout for connecting to a node and for each reply', positive, 10_000)
      .option('--wait <seconds>', 'how long to wait for a change to reach every node', positive, 60);
    return changes ? command.option('--dry-run', 'print the plan without changing anything') : command;
  };

  const run = (work: (context: Context) => Promise<boolean>, options: CommonOptions) =>
    finish(report, () => work(contextOf(report, options)));

  add('create', 'create a cluster from empty nodes', true)
    .argument('<host:port...>', 'addresses of the nodes', addressList)
    .option('--replicas <n>', 'number of replicas per primary', count, 0)
    .option('-y, --yes', 'do not ask for confirmation')
    .action((addresses: Address[], options: CommonOptions & { replicas: number }) =>
      run((context) => runCreate(context, addresses, options.replicas), options),
    );

  add('check', 'check slot coverage and agreement between nodes; exit code 1 on errors', false)
    .argument('<host:port>', 'any node of the cluster', address)
    .action((seed: Address, options: CommonOptions) => run((context) => runCheck(context, seed), options));

  add('info', 'list the primaries with their slots, keys and replicas', false)
    .argument('<host:port>', 'any node of the cluster', address)
    .action((seed: Address, options: CommonOptions) => run((context) => runInfo(context, seed), options));

  keyOptions(add('fix', 'repair slots that are half-migrated, claimed by several nodes or unassigned', true))
    .argument('<host:port>', 'any node of the cluster', address)
    .option(
      '--with-unreachable-primaries',
      'reassign the slots of unreachable primaries (their keys are lost)',
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .action((seed: Address, options: CommonOptions & KeyOptions & { withUnreachablePrimaries?: boolean }) => {
      const withUnreachable = options.withUnreachablePrimaries ?? false;
      return run((context) => runFix(context, seed, { ...moveOptions(options), withUnreachable }), options);
    });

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

  moving(add('reshard', 'move slots to a node', true))
    .argument('<host:port>', 'any node of the cluster', address)
    .requiredOption('--from <nodes>', 'source primaries (comma-separated ids or host:port), or "all"')
    .requiredOption('--to <node>', 'target primary (id or host:port)')
    .requiredOption('--slots <n>', 'number of slots to move', slotCount)
    .option('-y, --yes', 'do not ask for confirmation')
    .action(
      (seed: Address, options: CommonOptions & KeyOptions & { from: string; to: string; slots: number }) => {
        const from = options.from.split(',').filter((text) => text !== '');
        const { to, slots } = options;
        return run(
          (context) => runReshard(context, seed, { ...moveOptions(options), from, to, slots }),
          options,
        );
      },
    );

  moving(add('rebalance', 'distribute the slots over the primaries, evenly or by weight', true))
    .argument('<host:port>', 'any node of the cluster', address)
    .option(
      '--weight <node=weight...>',
      'weight of a primary (id or host:port); unlisted primaries have 1, and 0 removes all slots',
      weight,
      [],
    )
    .option('--use-empty', 'include primaries that have no slots')
    .option('--threshold <percent>', 'minimum imbalance that triggers a rebalance', percent, 2)
    .addOption(new Option('--simulate', 'alias for --dry-run').implies({ dryRun: true }))
    .action((seed: Address, options: CommonOptions & KeyOptions & RebalanceFlags) => {
      const { weight: weights, useEmpty = false, threshold } = options;
      const wishes = { ...moveOptions(options), weights, useEmpty, threshold };
      return run((context) => runRebalance(context, seed, wishes), options);
    });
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

/** The exit code is 1 where something is wrong or was not done. */
async function finish(report: Report, work: () => Promise<boolean>): Promise<void> {
  let good = false;
  try {
    good = await work();
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    report.screen.err(`${error.message}\n`);
  }
  if (!good) process.exitCode = 1;
}

// ---------------------------------------------------------------------- arguments

function address(text: string): Address {
  const parsed = parseAddress(text);
  if (parsed === null) throw new InvalidArgumentError('Expected host:port ([address]:port for IPv6).');
  return parsed;
}

function addressList(text: string, before: Address[] | undefined): Address[] {
  return [...(before ?? []), address(text)];
}

function integer(text: string, lowest: number, highest = 2 ** 31 - 1): number {
  const number = Number(text);
  if (/^\d+$/.test(text) && number >= lowest && number <= highest) return number;
  throw new InvalidArgumentError(`Expected a number from ${lowest} to ${highest}.`);
}

const count = (text: string) => integer(text, 0);
const positive = (text: string) => integer(text, 1);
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
