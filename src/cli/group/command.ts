/** Declares the `kvasir group …` commands. */
import { type Command, Option } from 'commander';
import {
  type AccessOptions,
  addAccessOptions,
  endpointOf,
  parseServer,
  withAskedPassword,
} from '../access.js';
import { count, port, positive } from '../arguments.js';
import type { StartOptions } from '../cluster/local/layout.js';
import { processScreen, Report, type Screen } from '../cluster/screen.js';
import { runTool } from '../exit-code.js';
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

  addAccessOptions(
    group.command('status').description('show the nodes; exit with 1 if one is down or not in sync'),
  )
    .argument('[host:port]', 'any node, or its URL', '127.0.0.1:6379')
    .option('--timeout <ms>', 'timeout for connecting and for the reply', positive, 10_000)
    .action((server: string, given: AccessOptions) =>
      runTool(screen.err, async () =>
        runStatus(report, endpointOf(await withAskedPassword({ ...parseServer(server), ...given }))),
      ),
    );
}
