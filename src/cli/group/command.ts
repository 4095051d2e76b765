/** Declares the `kvasir group …` commands. */
import { type Command, Option } from 'commander';
import type { Address } from '../../client/address.js';
import {
  type AccessOptions,
  addAccessOptions,
  type Endpoint,
  endpointOf,
  parseServer,
  withAskedPassword,
} from '../access.js';
import { address, count, port, positive } from '../arguments.js';
import type { StartOptions } from '../cluster/local/layout.js';
import { runTool } from '../exit-code.js';
import { processScreen, Report, type Screen } from '../report.js';
import { runCall } from './call.js';
import { runFailover } from './failover.js';
import { type RestartOptions, runRestart } from './restart.js';
import { runStatus } from './status.js';

export function addGroupCommand(program: Command, screen: Screen = processScreen): void {
  const report = new Report(screen);
  const group = program
    .command('group')
    .description('run and inspect a primary with replicas that fails over by itself');

  group
    .command('start')
    .description('run a group of local processes')
    .usage('[options] [-- --<parameter> <value>...]')
    .argument('[parameters...]', 'server parameters for every node; remembered for later runs')
    .option('--dir <directory>', 'directory for data, configuration and logs', 'kvasir-group')
    .option('--name <name>', 'name of the group, which Sentinel clients ask for (default: main)')
    .option('--replicas <n>', 'number of replicas (default: 2)', count)
    .option('--witnesses <n>', 'number of nodes that only vote (default: 0)', count)
    .option('-h, --host <ip>', 'address to listen on (default: 127.0.0.1)')
    .option('-p, --port <port>', 'port of the first node; the others count up (default: 7000)', port)
    .addOption(new Option('-a, --password <password>', 'password to require').env('KVASIR_PASSWORD'))
    .option('--tls', 'encrypt all connections; without --cert, certificates are generated in <directory>/tls')
    .option('--no-tls', 'turn TLS off again')
    .option('--cacert <file>', 'with TLS: CA certificate that nodes and clients are verified with')
    .option('--cert <file>', 'with TLS: certificate of the nodes')
    .option('--key <file>', 'with TLS: its private key')
    .action((parameters: string[], options: StartOptions) =>
      runTool(screen.err, async () =>
        (await import('./start.js')).runGroupStart(report, options, parameters),
      ),
    );

  const add = (name: string, description: string) =>
    addAccessOptions(group.command(name).description(description)).option(
      '--timeout <ms>',
      'timeout for connecting and for the reply',
      positive,
      10_000,
    );
  const run = (server: string, given: AccessOptions, tool: (seed: Endpoint) => Promise<boolean>) =>
    runTool(screen.err, async () =>
      tool(endpointOf(await withAskedPassword({ ...parseServer(server), ...given }))),
    );

  add('status', 'show the nodes and what differs between them; exit with 1 if one is down or not in sync')
    .argument('[host:port]', 'any node, or its URL', '127.0.0.1:6379')
    .action((server: string, given: AccessOptions) => run(server, given, (seed) => runStatus(report, seed)));

  add('failover', 'hand the primary role to a replica, without losing a write')
    .argument('<host:port>', 'any node, or its URL')
    .option('--to <host:port>', 'the replica to promote (default: the best one)', address)
    .action((server: string, { to, ...given }: AccessOptions & { to?: Address }) =>
      run(server, given, (seed) => runFailover(report, seed, to)),
    );

  add('restart', 'restart the nodes one by one, the primary last and after a switchover')
    .argument('<host:port>', 'any node, or its URL')
    .requiredOption(
      '--command <command>',
      'shell command that restarts a node; {host}, {port}, {id} and {pid} are replaced',
    )
    .option('--wait <seconds>', 'how long the command, and then the node, may take', positive, 600)
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--dry-run', 'only show the plan')
    .action((server: string, given: AccessOptions & RestartOptions) =>
      run(server, given, (seed) => runRestart(report, seed, given)),
    );

  add('call', 'run a command on every node')
    .argument('<host:port>', 'any node, or its URL')
    .argument('<command...>', 'the command; put -- before it if an argument starts with a dash')
    .action((server: string, words: string[], given: AccessOptions) =>
      run(server, given, (seed) => runCall(report, seed, words)),
    );
}
