/** Debian packages, from the archive that this machine's apt is configured to use. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';

/** Returns the program's standard output. Throws, with its standard error, if it fails. */
export function execute(program: string, args: readonly string[], cwd?: string): string {
  const env = { ...process.env, LC_ALL: 'C', DEBIAN_FRONTEND: 'noninteractive' };
  return execFileSync(program, args, { cwd, env, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
}

export function installSystemPackages(packages: readonly string[]): void {
  if (packages.length === 0) return;
  if (process.getuid?.() !== 0) {
    throw new Error(`Packages are missing. Run: sudo apt-get install ${packages.join(' ')}`);
  }
  console.log(`Installing ${packages.join(', ')} ...`);
  execute('apt-get', ['-qq', 'update']);
  execute('apt-get', ['-qq', 'install', '-y', '--no-install-recommends', ...packages]);
}

function findArchive(): string {
  const sources = execute('apt-get', [
    'indextargets',
    '--no-release-info',
    '--format',
    '$(REPO_URI) $(COMPONENT)',
  ]);
  const archive = /^(\S+\/debian\/?) main$/m.exec(sources)?.[1];
  if (archive === undefined) throw new Error("no Debian archive among this machine's apt sources");
  return archive;
}

/** An apt for one Debian suite, with all its state in `directory`. The system's own state is not touched. */
export class PrivateApt {
  readonly #options: string[];

  constructor(
    readonly directory: string,
    suite: string,
  ) {
    mkdirSync(join(directory, 'lists/partial'), { recursive: true });
    mkdirSync(join(directory, 'archives/partial'), { recursive: true });
    const source = `[signed-by=${KEYRING}] ${findArchive()} ${suite} main`;
    writeFileSync(join(directory, 'sources.list'), `deb ${source}\ndeb-src ${source}\n`);
    writeFileSync(join(directory, 'status'), '');
    this.#options = [
      `Dir::State=${directory}`,
      `Dir::State::status=${directory}/status`,
      `Dir::State::lists=${directory}/lists`,
      `Dir::Cache=${directory}`,
      `Dir::Etc::sourcelist=${directory}/sources.list`,
      'Dir::Etc::sourceparts=/dev/null',
      'Dir::Etc::preferences=/dev/null',
      'Dir::Etc::preferencesparts=/dev/null',
      'Acquire::Languages=none',
      'Acquire::Retries=3',
      // The indexes of these suites expire within a week, which a caching mirror can exceed.
      'Acquire::Check-Valid-Until=false',
      'APT::Sandbox::User=root',
      'APT::Install-Recommends=false',
    ].flatMap((option) => ['-o', option]);
    this.get('update');
  }

  /** Runs apt-get. Downloads go to `directory`. */
  get(...args: string[]): string {
    return execute('apt-get', [...this.#options, '-qq', ...args], this.directory);
  }

  /** The name and version of each package that installing `packages` on an empty system would bring. */
  resolve(...packages: string[]): Map<string, string> {
    const steps = this.get('--simulate', 'install', ...packages).matchAll(/^Inst (\S+) \((\S+)/gm);
    return new Map([...steps].map(([, name, version]) => [name!, version!]));
  }
}
