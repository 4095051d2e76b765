/**
 * Helpers for configuration tests: a real Valkey 9.1.2 and our configuration get the same directory and arguments. The real
 * server listens only on a Unix socket in that directory, so nothing else on the machine is touched.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encodeReply, type Reply } from '../../src/base/reply.js';
import { configSet } from '../../src/config/commands.js';
import { Config } from '../../src/config/config.js';
import { PrivateDirectory } from '../../src/config/directory.js';
import { type Directives, loadConfig, parseArguments } from '../../src/config/file.js';
import { parameters } from '../../src/config/parameters.js';
import { parseReply, RespClient } from './resp-client.js';
import { findValkeyServer, valkeyVersion } from './valkey.js';
import { NEW_PARAMETERS } from './valkey-9-2.js';

/** The path of the real server. Names, defaults and messages are those of this one version. */
export const peer = findPeer();

function findPeer(): string | undefined {
  const path = findValkeyServer();
  return valkeyVersion(path) === '9.1.2' ? path : undefined;
}

/** Creates a directory and returns its real path, as a server reports it in `dir`. */
export function scratch(): string {
  return realpathSync(mkdtempSync(join(tmpdir(), 'kvasir-config-')));
}

export class Peer {
  private constructor(
    private readonly process: ChildProcess,
    /** The Unix socket. */
    readonly path: string,
    private readonly client: RespClient,
  ) {}

  /** Starts a server whose configuration ends with a Unix socket in `directory`. */
  static async start(directory: string, args: readonly string[]): Promise<Peer> {
    const path = join(directory, 's');
    const child = spawn(peer!, [...args, '--port', '0', '--unixsocket', path], {
      cwd: directory,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    await new Promise<void>((resolve, reject) => {
      let output = '';
      child.stdout.setEncoding('latin1').on('data', (text) => {
        output += text;
        if (output.includes('Ready to accept connections unix')) resolve();
      });
      child.stderr.setEncoding('latin1').on('data', (text) => {
        output += text;
      });
      child.once('exit', () => reject(new Error(`valkey-server did not start: ${output}`)));
    });
    return new Peer(child, path, await RespClient.connect({ path }));
  }

  /** The encoded RESP2 reply. */
  async send(...words: string[]): Promise<string> {
    return (await this.client.raw(...words)).toString('latin1');
  }

  async stop(): Promise<void> {
    this.client.close();
    if (this.process.exitCode !== null || this.process.signalCode !== null) return;
    const gone = new Promise((resolve) => this.process.once('exit', resolve));
    this.process.kill('SIGKILL');
    await gone;
  }
}

/** Words of an encoded array of bulk strings. */
export const words = (reply: string): string[] => parseReply(Buffer.from(reply, 'latin1')) as string[];

export const resp2 = (reply: Reply): string => encodeReply(reply, 2);

/** CONFIG GET without the parameters that the peer is too old for. */
export function configGet(config: Config, patterns: readonly string[]): Reply {
  return new Map([...config.get(patterns)].filter(([name]) => !NEW_PARAMETERS.includes(name)));
}

/** The caller's context for CONFIG SET. */
export const context = { loading: false, local: true };

const TLS_FAILED = 'Unable to update TLS configuration. Check server logs.';

/** Mimics the real server's environment: it has no certificates, so TLS cannot be enabled. */
function mimicPeerEnvironment(config: Config): Config {
  const tls = parameters
    .map(({ name }) => name)
    .filter((name) => /^tls-/.test(name) && !/^tls-(auth-clients|port)/.test(name));
  config.onApply(tls, () =>
    config.int('tls-port') !== 0 || config.bool('tls-replication') || config.bool('tls-cluster')
      ? TLS_FAILED
      : undefined,
  );
  config.onApply('tls-port', () => TLS_FAILED);
  config.onApply('locale-collate', () =>
    ['', 'C', 'POSIX'].includes(config.str('locale-collate')) ? undefined : 'Invalid locale name',
  );
  return config;
}

/** Sets the parameters whose defaults differ on purpose to Valkey's. */
export function useValkeyDefaults(config: Config): void {
  configSet(config, ['activedefrag', 'no', 'active-defrag-ignore-bytes', '100mb'], context);
}

const noDirectives: Directives = {
  renameCommand: () => null,
  user: () => null,
};

/** Loads our configuration as a server started in `cwd` with these arguments would. */
export function load(cwd: string, args: readonly string[], stdin = ''): Config {
  const config = mimicPeerEnvironment(new Config({ directory: new PrivateDirectory(cwd) }));
  loadConfig(config, { arguments: parseArguments(args), readStdin: () => stdin }, noDirectives);
  return config;
}
