/** The options of `kvasir benchmark`. The rest is loaded when the command runs. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { addAccessOptions } from '../access.js';
import { integer, positive, seconds } from '../arguments.js';
import { runTool } from '../exit-code.js';
import type { BenchmarkOptions, LoadCommand } from './options.js';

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
  throw new InvalidArgumentError('Expected get, set or get,set.');
}

function roundSeconds(text: string): number {
  if (seconds(text) >= 0.01 && seconds(text) <= 3600) return seconds(text);
  throw new InvalidArgumentError('Expected seconds from 0.01 to 3600.');
}

export function addBenchmarkCommand(program: Command): void {
  const command = program
    .command('benchmark')
    .description('measure one server or cluster, or compare two')
    .argument('[servers...]', 'one or two, each host:port or valkey://user:password@host:port/db')
    .addOption(
      new Option('--commands <list>', 'the commands to measure')
        .argParser(listOf(loadCommand))
        .default(['GET', 'SET'], 'get,set'),
    )
    .addOption(
      new Option('--pipeline <list>', 'the pipeline depths to measure')
        .argParser(listOf(between(1, 10_000)))
        .default([1, 32], '1,32'),
    )
    .option('--clients <n>', 'connections, shared among the primaries', between(1, 10_000), 50)
    .option(
      '--threads <n>',
      'threads of the generator (default: half of the cores, at most 8)',
      between(1, 256),
    )
    .option('--keys <n>', 'keys to write before the rounds', positive, 100_000)
    .option('--value-size <bytes>', 'size of each value', between(1, 16 << 20), 64)
    .option('--rounds <n>', 'rounds of each load on each server', between(1, 1000), 5)
    .option('--seconds <s>', 'length of a round', roundSeconds, 1)
    .option('--allow-data', 'also load a server that has keys; its clients will be slowed')
    .addOption(
      new Option('--persistence <mode>', 'of the servers that it starts (default: none)').choices([
        'none',
        'aof',
        'defaults',
      ]),
    )
    .option('--json', 'print JSON, with every round')
    .option('--timeout <ms>', 'timeout for connecting and for each reply', positive, 10_000)
    .addHelpText('after', HELP)
    .action((servers: string[], options: BenchmarkOptions) =>
      runTool(
        (text) => process.stderr.write(text),
        async () => (await import('./run.js')).runBenchmark(servers, options),
      ),
    );
  // The TLS options are accepted only to be refused by name.
  for (const option of addAccessOptions(command.optionsGroup('Connection:')).options)
    if (option.description.includes('TLS')) option.hideHelp();
}
