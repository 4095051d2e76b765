/** Runs single units of Valkey's Tcl suite. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statfsSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { VALKEY_PEER } from '../peers.js';
import { execute, installSystemPackages } from './apt.js';
import { parseResults, type UnitResult } from './results.js';
import type { Unit } from './units.js';

/**
 * The cluster bus uses ports 10,000 above the client ports. With more jobs, those would reach the ephemeral
 * range (32,768).
 */
export const MAX_JOBS = 4;
const FIRST_PORT = 18_500;
const PORTS_PER_JOB = 1000;
/** The harness listens on one of this many ports below its base port. */
const CONTROL_PORTS = 32;
const SCRATCH_BYTES = 6 * 2 ** 30;

export interface HarnessOptions {
  /** The directory with valkey-server and the tools. */
  programs: string;
  isKvasir: boolean;
  logs: string;
  limitSeconds: number;
  args: readonly string[];
}

export function installHarnessTools(): void {
  const probes = {
    tcl: 'command -v tclsh',
    'tcl-tls': 'echo "exit [catch {package require tls}]" | tclsh',
    openssl: 'command -v openssl',
    procps: 'command -v pgrep',
  };
  const missing = Object.entries(probes).filter(([, probe]) => spawnSync('sh', ['-c', probe]).status !== 0);
  installSystemPackages(missing.map(([name]) => name));
}

/** Fills `directory` with Kvasir's server and file checkers under Valkey's names, and with Valkey's clients. */
export function linkPrograms(directory: string, server: string): void {
  mkdirSync(directory);
  for (const name of ['valkey-cli', 'valkey-benchmark'])
    symlinkSync(join(VALKEY_PEER, 'bin', name), join(directory, name));
  for (const name of ['valkey-check-aof', 'valkey-check-rdb']) symlinkSync(server, join(directory, name));
  const quoted = `'${server.replaceAll("'", "'\\''")}'`;
  writeFileSync(join(directory, 'valkey-server'), `#!/bin/sh\nexec ${quoted} "$@"\n`, { mode: 0o755 });
}

/** Cluster nodes sync nodes.conf on every change, which is slow on some disks, so memory is preferred. */
function findScratchSpace(): string {
  if (!existsSync('/dev/shm')) return tmpdir();
  const { bavail, bsize } = statfsSync('/dev/shm');
  return bavail * bsize >= SCRATCH_BYTES ? '/dev/shm' : tmpdir();
}

type Substitution = readonly [pattern: RegExp, replacement: string, onlyInFile?: string];

/** Keeps the dumps of failed comparisons in the copy of the tests. */
const FOR_ANY_SERVER: readonly Substitution[] = [[/ \/tmp\//g, ' tests/tmp/']];

const FOR_KVASIR: readonly Substitution[] = [
  ...FOR_ANY_SERVER,
  // Kvasir reports Valkey 9.1's names of encodings.
  [/\bbtree\b/g, 'skiplist'],
  [/(\$primary hexpire myhash .*\n *assert_encoding) listpack/g, '$1 hashtable'],
  [/assert_encoding (listpack|\$encoding) (myhash|\w+\{t\})/g, '', 'hashexpire.tcl'],
  [/assert_equal \$encoding \[\$\w+ object encoding \w+\]/g, '', 'hashexpire.tcl'],
  // Kvasir never forks, and counts its snapshots in this field.
  [/assert_equal 0 \[s -\d total_forks\]/g, ''],
];

function adaptTests(tests: string, substitutions: readonly Substitution[]): void {
  for (const file of globSync(join(tests, '**/*.tcl'))) {
    let text = readFileSync(file, 'latin1');
    for (const [pattern, replacement, onlyInFile = '.tcl'] of substitutions) {
      if (file.endsWith(onlyInFile)) text = text.replaceAll(pattern, replacement);
    }
    writeFileSync(file, text, 'latin1');
  }
}

/** Runs one unit at a time. Each instance has its own ports and its own copy of the tests, which write to tests/tmp. */
export class Harness {
  readonly #directory: string = mkdtempSync(join(findScratchSpace(), 'kvasir-suite-'));
  #processGroup: number | undefined;

  constructor(
    private readonly job: number,
    private readonly options: HarnessOptions,
  ) {
    process.once('exit', () => {
      this.#killProcesses();
      rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
    });
    cpSync(join(VALKEY_PEER, 'src/tests'), join(this.#directory, 'tests'), { recursive: true });
    adaptTests(join(this.#directory, 'tests'), options.isKvasir ? FOR_KVASIR : FOR_ANY_SERVER);
    symlinkSync(join(VALKEY_PEER, 'src/utils'), join(this.#directory, 'utils'));
  }

  async run({ name, tls }: Unit): Promise<UnitResult> {
    const { programs, logs, limitSeconds, args } = this.options;
    if (tls) this.#createCertificates();
    const log = join(logs, `${name.replaceAll('/', '-')}${tls ? '.tls' : ''}.log`);
    const output = openSync(log, 'w');
    const child = spawn(
      'tclsh',
      [
        ...['tests/test_helper.tcl', '--clients', '1', '--durable', '--single', name],
        ...['--baseport', `${FIRST_PORT + this.job * PORTS_PER_JOB}`],
        ...['--portcount', `${PORTS_PER_JOB - CONTROL_PORTS}`],
        ...(tls ? ['--tls'] : []),
        ...args,
      ],
      {
        cwd: this.#directory,
        // Node would parse the extra certificates at the start of every server.
        env: {
          ...process.env,
          NODE_EXTRA_CA_CERTS: undefined,
          VALKEY_BIN_DIR: programs,
          TERM: 'dumb',
          LC_ALL: 'C',
        },
        stdio: ['ignore', output, output],
        detached: true,
      },
    );
    closeSync(output);
    this.#processGroup = child.pid;
    const timer = setTimeout(() => this.#killProcesses(), limitSeconds * 1000);
    await once(child, 'exit');
    clearTimeout(timer);
    this.#killProcesses();
    return parseResults(readFileSync(log, 'utf8'), child.exitCode);
  }

  /** Kills the harness and any server that it left behind. */
  #killProcesses(): void {
    if (this.#processGroup === undefined) return;
    try {
      process.kill(-this.#processGroup, 'SIGKILL');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
    this.#processGroup = undefined;
  }

  #createCertificates(): void {
    const directory = join(this.#directory, 'tests/tls');
    if (existsSync(join(directory, 'ca.crt'))) return;
    mkdirSync(directory, { recursive: true });
    // Without this standard Diffie-Hellman group the script searches for a prime for a minute.
    const group = ['-genparam', '-algorithm', 'DH', '-pkeyopt', 'group:ffdhe2048'];
    execute('openssl', ['genpkey', ...group, '-out', 'valkey.dh'], directory);
    execute('bash', ['utils/gen-test-certs.sh'], this.#directory);
  }
}
