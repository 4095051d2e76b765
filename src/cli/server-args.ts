/**
 * The command line of `kvasir-server`, which matches `valkey-server`'s (main() of server.c).
 *
 *   kvasir-server [config file] [--option value ...] [-]
 *
 * The first argument may select another action, such as --version. The rest is configuration (`parseArguments`): the file, then
 * standard input, then the options. The last value of a parameter wins.
 */
import { resolve } from 'node:path';
import { parseArguments } from '../config/file.js';

export interface ServeArgs {
  action: 'serve';
  /** Absolute path (it may be a glob pattern, as Valkey accepts one), or null. */
  configFile: string | null;
  fromStdin: boolean;
  /** Lines of configuration text, one character per byte; '' for none. */
  options: string;
  /** No argument at all: the server warns that it runs on defaults. */
  bare: boolean;
}

export type ServerArgs =
  | ServeArgs
  | { action: 'version' | 'help' | 'check-system' }
  | { action: 'test-memory'; megabytes: number }
  | { action: 'refuse'; message: string };

const SENTINEL_REFUSAL =
  'Kvasir does not run as Sentinel (it can be watched by one). For failover without Sentinel, use --failover-group.';
const HOST_REFUSAL =
  'A server takes no -h <host>. Use --bind <address> to choose where it listens, or --help.';
const TEST_MEMORY_USAGE =
  '--test-memory needs a size in megabytes, for example: kvasir-server --test-memory 1024';

/**
 * @param args the arguments after the program's name.
 * @param program the name that the program was called by. A name that contains `valkey-sentinel` selects
 * Sentinel.
 */
export function parseServerArgs(args: readonly string[], program = 'kvasir-server'): ServerArgs {
  if (/(valkey|redis)-sentinel/.test(program) || args.includes('--sentinel')) {
    return { action: 'refuse', message: SENTINEL_REFUSAL };
  }
  const first = args[0];
  switch (first) {
    case undefined:
      return { action: 'serve', configFile: null, fromStdin: false, options: '', bare: true };
    case '-v':
    case '--version':
      return { action: 'version' };
    case '-h':
      return args.length === 1 ? { action: 'help' } : { action: 'refuse', message: HOST_REFUSAL };
    case '--help':
      return { action: 'help' };
    case '--check-system':
      return { action: 'check-system' };
    case '--test-memory': {
      const megabytes = Number.parseInt(args[1] ?? '', 10);
      if (args.length !== 2 || !(megabytes > 0)) return { action: 'refuse', message: TEST_MEMORY_USAGE };
      return { action: 'test-memory', megabytes };
    }
  }

  const { file, stdin, options } = parseArguments(args);
  const configFile = file === null ? null : resolve(first);
  return { action: 'serve', configFile, fromStdin: stdin, options, bare: false };
}

export const SERVER_USAGE = `Usage: kvasir-server [/path/to/valkey.conf] [options] [-]

Runs a Valkey-compatible server. Configuration comes from the file, then standard input,
then the options; the last value of a parameter wins.

Options:
  --<parameter> <value>...    set a configuration parameter (see docs/reference/configuration.md)
  -                           read configuration from standard input

Instead of running a server:
  --check-system              check the clock source and the kernel's memory settings
  --test-memory <megabytes>   test that much RAM for faults
  -v, --version               print the version
  -h, --help                  print this help

Examples:
  kvasir-server --bind 127.0.0.1 --dir /var/lib/kvasir --appendonly yes
  kvasir-server --save '' --maxmemory 2gb --maxmemory-policy allkeys-adaptive
  kvasir-server /etc/kvasir.conf --port 6380 --replicaof 10.0.0.1 6379
`;
