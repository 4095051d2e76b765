/** The options of `kvasir cli`. The short ones are valkey-cli's. */

import { setDefaultResultOrder } from 'node:dns';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { ToolError } from '../../client/errors.js';
import { accessArguments, addAccessOptions, addServerOptions, expandUrl } from '../access.js';
import { count, integer, positive, seconds } from '../arguments.js';
import { runTool } from '../exit-code.js';
import type { ShellOptions } from './options.js';
import { isUnsupportedOption, unknownOptionMessage } from './unsupported-options.js';

const EXAMPLES = `
Examples:
  kvasir cli -p 7000 -c
  kvasir cli --json hgetall user:1
  kvasir cli -x set logo < logo.png
  kvasir cli --scan --pattern 'session:*'
  kvasir cli --delete --pattern 'session:*'
  kvasir cli -p 7000 -c --memkeys
`;

function onePattern(text: string, previous: string | undefined): string {
  if (previous !== undefined) throw new InvalidArgumentError('Give only one pattern.');
  return text;
}

export function addShellCommand(program: Command): void {
  const cli = program
    .command('cli')
    .description('send commands to a server: one, from standard input, or interactively')
    .argument('[command...]', 'a command and its arguments')
    .version(program.version()!, '-v, --version', 'print the version')
    .addHelpText('after', EXAMPLES)
    .showHelpAfterError('See kvasir cli --help.')
    .passThroughOptions()
    // For the options that follow --cluster.
    .allowUnknownOption()
    .optionsGroup('Connection:');
  addServerOptions(cli)
    .option('-n, --db <number>', 'database; also as the path of --url', count)
    .option('-c, --follow-redirects', "follow redirects in a cluster, and to a group's primary")
    .addOption(new Option('-4, --ipv4', "try a host's IPv4 addresses first").conflicts('ipv6'))
    .option('-6, --ipv6', "try a host's IPv6 addresses first")
    .option(
      '-t, --timeout <seconds>',
      'timeout for connecting; 0 for none, but 5 for a TLS handshake',
      seconds,
      0,
    )
    .addOption(new Option('-2, --resp2', 'use RESP2 (default, except for JSON)').conflicts('resp3'))
    .option('-3, --resp3', 'use RESP3');
  addAccessOptions(cli)
    .option('--no-auth-warning', 'do not warn about a password on the command line')
    .optionsGroup('Output:')
    .option('--raw', 'print values unchanged (default in a pipe)')
    .option('--no-raw', 'print types and quoted strings (default on a terminal)')
    .addOption(new Option('--json', 'print one line of JSON per reply').conflicts(['raw', 'csv']))
    .addOption(
      new Option('--quoted-json', 'as --json, with every string escaped to ASCII').conflicts(['raw', 'csv']),
    )
    .addOption(new Option('--csv', 'print one line of CSV per reply').conflicts('raw'))
    .option('-d, --separator <text>', 'raw output: between elements', '\n')
    .option('-D, --terminator <text>', 'raw output: after each reply', '\n')
    .addOption(
      new Option('--show-pushes <yn>', 'print RESP3 invalidations (default on a terminal)').choices([
        'yes',
        'no',
        'y',
        'n',
      ]),
    )
    .option('-e, --exit-on-error', 'stop at an error reply, with exit code 1')
    .optionsGroup('With a command:')
    .option('-r, --repeat <n>', 'run it n times; -1 for ever', (text) => integer(text, -1))
    .option(
      '-i, --interval <seconds>',
      'pause between repeats; also paces --scan, --delete and the diagnostics',
      seconds,
    )
    .addOption(new Option('-x, --stdin', 'read its last argument from standard input').conflicts('stdinTag'))
    .option('-X, --stdin-tag <tag>', 'replace the argument <tag> with standard input')
    .option('--quoted-input', 'interpret quotes and escapes in its arguments')
    .optionsGroup('Other modes:')
    .option('--eval <file>', 'run a Lua script: --eval file key ... , arg ...')
    .option('--scan', 'list the keys of one server')
    .option('--pipe', 'send RESP from standard input without waiting for replies')
    .option('--pipe-timeout <seconds>', 'with --pipe: timeout after the input ends (default: 30)', seconds)
    .option('--rdb <file>', 'download a snapshot; - for standard output')
    .option('--functions-rdb <file>', 'as --rdb, with only the function libraries')
    .option('--cluster <command>', 'same as kvasir cluster <command>')
    // Accepted and ignored. valkey-cli uses it only with --cluster, and our cluster commands are always
    // verbose.
    .addOption(new Option('--verbose').hideHelp())
    .optionsGroup('Deleting keys (on every primary of a cluster):')
    .option('--delete', 'count the keys that match --pattern, show some, ask, and delete them')
    .option('--yes', 'with --delete: do not ask')
    .option('--dry-run', 'with --delete: only count the keys and show some')
    .optionsGroup('Diagnostics (with -c, of every primary):')
    .option('--bigkeys', 'find the key of each type with the most elements')
    .option('--memkeys', 'find the key of each type that takes the most memory')
    .addOption(
      new Option(
        '--memkeys-samples <n>',
        "as --memkeys, sampling n elements per key; 0 for the server's default",
      )
        .argParser(count)
        .implies({ memkeys: true }),
    )
    .option('--hotkeys', 'list the 16 most accessed keys; needs hotkeys-top-k or an LFU policy')
    .addOption(
      new Option('--hotkeys-count <n>', 'as --hotkeys, listing n keys')
        .argParser(positive)
        .implies({ hotkeys: true }),
    )
    .option('--stat', 'print keys, memory, clients and requests every second, or every -i')
    .option('--latency', 'measure PING in milliseconds; in a pipe, for one second or for -i')
    .addOption(
      new Option('--latency-history', 'as --latency, with a new line every 15 seconds, or every -i').implies({
        latency: true,
      }),
    )
    .optionsGroup('With --scan, --delete, --bigkeys, --memkeys or --hotkeys:')
    .option('--pattern <glob>', 'only matching keys', onePattern)
    .addOption(
      new Option('--quoted-pattern <glob>', 'as --pattern, with quotes and escapes')
        .argParser(onePattern)
        .conflicts('pattern'),
    )
    .option(
      '--count <n>',
      'COUNT of each SCAN call (default: 1000 with --scan and --delete; otherwise 100, or 10 with -i)',
      positive,
    )
    .action((words: string[], given: ShellOptions) =>
      runTool(
        (text) => process.stderr.write(text),
        async () => {
          const options = expandUrl(given);
          if (options.ipv4 || options.ipv6) setDefaultResultOrder(options.ipv4 ? 'ipv4first' : 'ipv6first');
          const clusterArgs = clusterArguments(options, words);
          if (clusterArgs !== null) {
            const cluster = program.commands.find((command) => command.name() === 'cluster')!;
            return cluster.parseAsync(clusterArgs, { from: 'user' });
          }
          if (words[0]?.startsWith('-') && (options.eval === undefined || isUnsupportedOption(words[0]))) {
            throw new ToolError(unknownOptionMessage(words[0]));
          }
          return (await import('./run.js')).runShell(words, options);
        },
      ),
    );
}

/** The arguments for `kvasir cluster`, or null without --cluster. */
function clusterArguments(options: ShellOptions, words: readonly string[]): string[] | null {
  if (options.cluster !== undefined) return [options.cluster, ...sharedFlags(options), ...words];
  // Parsing stops at an option such as --cluster-yes, which may come before --cluster.
  const at = words.indexOf('--cluster');
  const [command, ...rest] = words.slice(at + 1);
  if (at < 0 || command === undefined || !words[0]!.startsWith('--cluster-')) return null;
  return [command, ...sharedFlags(options), ...rest, ...words.slice(0, at)];
}

/** The options that `kvasir cli` has parsed itself, as `kvasir cluster` takes them. */
function sharedFlags(options: ShellOptions): string[] {
  const timeout = Math.ceil(options.timeout * 1000);
  return [
    ...accessArguments(options),
    ...(timeout > 0 ? [`--timeout=${timeout}`] : []),
    ...(options.yes ? ['--yes'] : []),
    ...(options.dryRun ? ['--dry-run'] : []),
  ];
}
