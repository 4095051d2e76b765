/** The options of `kvasir benchmark`. The rest is loaded when the command runs. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { addAccessOptions, addServerOptions } from '../access.js';
import { addAlias, count, integer } from '../arguments.js';
import { runTool } from '../exit-code.js';
import { type BenchmarkOptions, type LoadCommand, WORKLOAD_NAMES, type WorkloadName } from './options.js';
import { BYTES, COUNT, MILLISECONDS, quantity, SECONDS } from './units.js';

const HELP = `
Without a server, it starts Kvasir, and beside it the valkey-server of the PATH. Ratios are the first over the second.
A URL's user and password override the options. The keys have a prefix of their own and a TTL, and are removed at the end.
`;

const between = (lowest: number, highest: number) => (text: string) => integer(text, lowest, highest);
const listOf =
  <T>(parse: (text: string) => T) =>
  (text: string): T[] => [...new Set(text.split(',').map((word) => parse(word.trim())))];

function loadCommand(text: string): LoadCommand {
  const name = text.toUpperCase();
  if (name === 'GET' || name === 'SET') return name;
  throw new InvalidArgumentError('Expected get, set or get,set. --workload measures other commands.');
}

function workloads(text: string): WorkloadName[] {
  const named = listOf((word) => {
    const plain = (name: string): string => name.toLowerCase().replace(/[-_/]/g, '');
    const name = ([...WORKLOAD_NAMES, 'all'] as const).find((known) => plain(known) === plain(word));
    if (name !== undefined) return name;
    throw new InvalidArgumentError(`Expected all, or some of ${WORKLOAD_NAMES.join(', ')}.`);
  })(text);
  return named.includes('all') ? [...WORKLOAD_NAMES] : named.filter((name) => name !== 'all');
}

function refuseRequestCount(): never {
  throw new InvalidArgumentError(
    'A round has a length, not a number of requests. Use --seconds and --rounds.',
  );
}

export function addBenchmarkCommand(program: Command): void {
  const command = program
    .command('benchmark')
    .description('measure one server or cluster, or compare two')
    .argument(
      '[servers...]',
      'one or two, each host:port, valkey://user:password@host:port/db or the path of a Unix socket',
    )
    .option(
      '--workload <list>',
      `applications to measure: all, or some of ${WORKLOAD_NAMES.join(', ')}`,
      workloads,
    )
    .option(
      '-t, --commands <list>',
      'commands to measure (default without --workload: get,set)',
      listOf(loadCommand),
    )
    .option(
      '--rate <n>',
      'requests a second, whose latencies count from when they were due (default: full speed)',
      quantity(COUNT, 1, 1e7, 'requests a second from 1 to 10m, such as 500 or 20k'),
    )
    .option(
      '-P, --pipeline <list>',
      'pipeline depths to measure (default: 1,32, or 1 with --workload or --rate)',
      listOf(between(1, 10_000)),
    )
    .option(
      '-c, --clients <n>',
      'connections, shared among the primaries',
      quantity(COUNT, 1, 10_000, 'a number from 1 to 10000'),
      50,
    )
    .option(
      '--threads <n>',
      'threads of the generator (default: half of the cores, at most 8)',
      between(1, 256),
    )
    .option(
      '-r, --keys <n>',
      'keys, sessions, jobs, counters or scores to write before the rounds',
      quantity(COUNT, 1, 2 ** 31 - 1, 'a number from 1 to 2147483647, such as 5000 or 1m'),
      100_000,
    )
    .option(
      '-d, --value-size <size>',
      'size of each value, job or message',
      quantity(BYTES, 1, 16 << 20, 'a size from 1 to 16mb, such as 100 or 4kb'),
      64,
    )
    .option('--rounds <n>', 'rounds of each load on each server', between(1, 1000), 5)
    .option(
      '--seconds <time>',
      'length of a round',
      quantity(SECONDS, 0.01, 3600, 'a time from 10ms to 1h, such as 0.5 or 2s'),
      1,
    )
    .addOption(new Option('-n <requests>').argParser(refuseRequestCount).hideHelp())
    .option('--allow-data', 'also load a server that has keys; its clients will be slowed')
    .addOption(
      new Option('--persistence <mode>', 'of the servers that it starts (default: none)').choices([
        'none',
        'aof',
        'defaults',
      ]),
    )
    .option('--json', 'print JSON, with every round')
    .option(
      '--timeout <ms>',
      'timeout for connecting and for each reply',
      quantity(MILLISECONDS, 1, 2 ** 31 - 1, 'a time such as 500 or 10s'),
      10_000,
    )
    .addHelpText('after', HELP)
    .action((servers: string[], options: BenchmarkOptions) =>
      runTool(
        (text) => process.stderr.write(text),
        async () => (await import('./run.js')).runBenchmark(servers, options),
      ),
    );
  addServerOptions(command.optionsGroup('Connection:')).option(
    '--db <n>',
    'database, unless a URL names one',
    count,
  );
  // The long names of valkey-benchmark.
  addAlias(addAlias(command, 'db', 'dbnum'), 'rate', 'rps');
  // The TLS options are accepted only to be refused by name.
  for (const option of addAccessOptions(command).options)
    if (option.description.includes('TLS')) option.hideHelp();
}
