/**
 * Installs the Valkey that tests compare with: programs in `bin`, the source tree with its tests in `src`.
 * Stable Debian has no Valkey 9.1, so the programs come from a newer suite together with that suite's
 * libraries. The programs refer to the libraries by absolute path, so the directory cannot be moved. If Debian no
 * longer has that version, the programs come from conda-forge, which has no source tree.
 */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { VALKEY_PEER } from '../peers.js';
import { execute, PrivateApt } from './apt.js';

const VERSION = '9.1';
const DEBIAN_SUITES = ['sid', 'forky'];
/** Pin the version: a Debian suite can hold several at once, and apt would take the newest. */
const PACKAGES = [`valkey-server=${VERSION}.*`, `valkey-tools=${VERSION}.*`, 'patchelf'];
/** Libraries that only the packages' installation scripts need. */
const UNUSED_LIBRARIES = /^lib(pam|perl|audit|semanage|debconf)|-(dev|bin|common|data)$/;

const hasPrograms = (): boolean => existsSync(join(VALKEY_PEER, 'bin/valkey-server'));
const hasSource = (): boolean => existsSync(join(VALKEY_PEER, 'src/tests'));

function installSource(apt: PrivateApt, version: string): void {
  // A binary rebuild (+b1) has no source version of its own.
  apt.get('source', '--download-only', `valkey=${version.replace(/\+b\d+$/, '')}`);
  const tarball = readdirSync(apt.directory).find((name) => /\.orig\.tar\.\w+$/.test(name));
  if (tarball === undefined) throw new Error('the source package has no upstream tarball');
  const staged = join(apt.directory, 'src');
  mkdirSync(staged);
  execute('tar', ['-xf', join(apt.directory, tarball), '--strip-components=1'], staged);
  renameSync(staged, join(VALKEY_PEER, 'src'));
}

function installPrograms(apt: PrivateApt, dependencies: readonly string[]): void {
  const root = join(VALKEY_PEER, 'root');
  apt.get(
    'download',
    ...PACKAGES,
    ...dependencies.filter((name) => /^z?lib/.test(name) && !UNUSED_LIBRARIES.test(name)),
  );
  for (const name of readdirSync(apt.directory)) {
    if (name.endsWith('.deb')) execute('dpkg', ['-x', name, root], apt.directory);
  }
  const loader = execute('find', [root, '-type', 'f', '-name', 'ld-linux*.so.*', '-print', '-quit']).trim();
  const libraries = dirname(loader);
  const programs = join(root, 'usr/bin');
  const staged = join(apt.directory, 'bin');
  mkdirSync(staged);
  for (const entry of readdirSync(programs, { withFileTypes: true })) {
    if (!entry.name.startsWith('valkey-')) continue;
    const program = join(programs, entry.name);
    // Patch the loader's path into each program. A wrapper script would change the process title, which tests
    // read.
    if (entry.isFile()) {
      execute(loader, [
        ...['--library-path', libraries, join(programs, 'patchelf')],
        ...['--set-interpreter', loader, '--force-rpath', '--set-rpath', libraries, program],
      ]);
    }
    symlinkSync(program, join(staged, entry.name));
  }
  symlinkSync('valkey-server', join(staged, 'valkey-sentinel'));
  execute(join(staged, 'valkey-server'), ['--version']);
  renameSync(staged, join(VALKEY_PEER, 'bin'));
}

function installFromCondaForge(): void {
  const prefix = join(VALKEY_PEER, 'conda');
  const channel = ['--override-channels', '-c', 'conda-forge'];
  execute('micromamba', ['create', '-y', '-q', '-p', prefix, ...channel, `valkey-server=${VERSION}`]);
  execute(join(prefix, 'bin/valkey-server'), ['--version']);
  symlinkSync(join(prefix, 'bin'), join(VALKEY_PEER, 'bin'));
}

/**
 * Installs the missing parts. Each is put into place in one step, so an interrupted installation can be
 * repeated.
 * @returns why the source tree is missing, if it is
 * @throws if the programs cannot be installed
 */
export function installPeer(): string | undefined {
  if (hasPrograms() && hasSource()) return undefined;
  console.log(`Installing Valkey ${VERSION} in ${VALKEY_PEER} ...`);
  mkdirSync(VALKEY_PEER, { recursive: true });
  const failures: string[] = [];
  for (const suite of DEBIAN_SUITES) {
    const directory = mkdtempSync(join(VALKEY_PEER, '.apt-'));
    try {
      const apt = new PrivateApt(directory, suite);
      const packages = apt.resolve(...PACKAGES);
      const version = packages.get('valkey-server');
      if (version === undefined) throw new Error('apt did not select valkey-server');
      if (!hasPrograms()) installPrograms(apt, [...packages.keys()]);
      if (!hasSource()) installSource(apt, version);
      return undefined;
    } catch (error) {
      failures.push(`Debian ${suite}: ${(error as Error).message}`);
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  }
  try {
    if (!hasPrograms()) installFromCondaForge();
    return hasSource() ? undefined : failures.join('; ').replace(/\s+/g, ' ');
  } catch (error) {
    failures.push(`conda-forge: ${(error as Error).message}`);
  }
  throw new Error(
    `Cannot install Valkey ${VERSION}.\n${failures.join('\n')}\n` +
      'Set VALKEY_PEER to a directory with its programs in bin/ and its source tree in src/.',
  );
}
