/**
 * Applies the tls-* parameters: passes the files and settings to the core, which uses OpenSSL, tracks certificate expiry, and
 * reloads the files when they change (`tls-auto-reload-interval`).
 */

import { constants } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import {
  createSecureContext,
  DEFAULT_CIPHERS,
  type SecureContextOptions,
  type SecureVersion,
} from 'node:tls';
import { toPath, toUtf8 } from '../base/bytes.js';
import { monotonicMs } from '../base/clock.js';
import type { Log } from '../base/log.js';
import type { PeerTls } from '../bus/peer-tls.js';
import type { Config } from '../config/config.js';
import type { ParameterName } from '../config/parameters.js';
import type { NativeServer } from '../native/addon.js';
import type { TlsIdentity, TlsOptions } from '../native/tls.js';
import type { TlsCertificates } from '../observability/source.js';
import { certificatesIn, filesIn, firstToExpire, leaf, mark, trustedIn } from './certificate-files.js';

const NO_CERTIFICATES: TlsCertificates = { server: null, server_alt: null, client: null, ca: null };

/** Changing one of these reloads the whole TLS configuration. */
const CONFIGURED: readonly ParameterName[] = [
  'tls-cluster',
  'tls-replication',
  'tls-cert-file',
  'tls-key-file',
  'tls-key-file-pass',
  'tls-alt-cert-file',
  'tls-alt-key-file',
  'tls-alt-key-file-pass',
  'tls-client-cert-file',
  'tls-client-key-file',
  'tls-client-key-file-pass',
  'tls-dh-params-file',
  'tls-ca-cert-file',
  'tls-ca-cert-dir',
  'tls-protocols',
  'tls-ciphers',
  'tls-ciphersuites',
  'tls-groups',
  'tls-prefer-server-ciphers',
  'tls-session-caching',
  'tls-session-cache-size',
  'tls-session-cache-timeout',
];

const FILES = [
  'tls-cert-file',
  'tls-key-file',
  'tls-alt-cert-file',
  'tls-alt-key-file',
  'tls-client-cert-file',
  'tls-client-key-file',
  'tls-dh-params-file',
  'tls-ca-cert-file',
  'tls-ca-cert-dir',
] as const;

const VERSIONS: readonly SecureVersion[] = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'];

export class Tls {
  readonly #config: Config;
  readonly #log: Log;
  readonly #native: NativeServer;
  #configured = false;
  #certificates = NO_CERTIFICATES;
  #peer: (() => PeerTls) | null = null;
  /** The fingerprint of the files when they were loaded, and the time of the last comparison. */
  #seen = '';
  #compared = Number.NEGATIVE_INFINITY;

  constructor(config: Config, log: Log, native: NativeServer) {
    this.#config = config;
    this.#log = log;
    this.#native = native;
    config.onApply(CONFIGURED, () => (this.#wanted ? this.configure() : this.#forget()));
    // Refuse to require client certificates without a CA certificate, because the next start would fail.
    config.onApply('tls-auth-clients', () => (this.#wanted ? this.#missing() : this.#forget()));
    const expect = () => {
      native.tls.setClientAuth(config.choice('tls-auth-clients'), config.choice('tls-auth-clients-user'));
    };
    config.onChange((names) => {
      if (names.includes('tls-auth-clients') || names.includes('tls-auth-clients-user')) expect();
    });
    expect();
  }

  get #wanted(): boolean {
    const config = this.#config;
    return config.int('tls-port') !== 0 || config.bool('tls-replication') || this.#usedByNode;
  }

  /** Whether node:tls needs the certificate files too, for searches across shards, a group's ports or HTTP. */
  get #usedByNode(): boolean {
    return this.#config.bool('tls-cluster') || this.#config.bool('http-tls') || this.#config.bool('rest-tls');
  }

  /** Called after a change while TLS is off, so that turning it on reloads the configuration. */
  #forget(): undefined {
    this.#configured = false;
  }

  /** Loads the TLS configuration if it is needed and not loaded yet. Returns an error message, or undefined. */
  ensureLoaded(): string | undefined {
    return this.#wanted && !this.#configured ? this.configure() : undefined;
  }

  /** Loads the TLS configuration. A failure is logged and leaves the previous configuration in effect. */
  configure(): string | undefined {
    this.#log.debug('Reconfiguring TLS');
    const error = this.#missing() ?? this.#load();
    if (error === '') return undefined;
    this.#log.warning(error);
    return 'Unable to update TLS configuration. Check server logs.';
  }

  /** The core is configured last, because that cannot be undone. Returns '' or an error message. */
  #load(): string {
    try {
      const seen = this.#marks();
      const certificates = this.#readCertificates();
      const peer = this.#usedByNode ? this.#readPeer() : this.#peer;
      const error = this.#native.tls.configure(this.#options());
      if (error !== '') return error;
      this.#certificates = certificates;
      this.#peer = peer;
      this.#configured = true;
      this.#seen = seen;
      return '';
    } catch (error) {
      // Prefer the core's error, which names the file.
      return (
        this.#native.tls.check(this.#options()) || `Failed to read the TLS files: ${(error as Error).message}`
      );
    }
  }

  /** Called from the cron. Checks the files for changes every `tls-auto-reload-interval`. */
  tick(): void {
    const interval = this.#config.int('tls-auto-reload-interval') * 1000;
    const now = monotonicMs();
    if (interval === 0 || !this.#configured || !this.#wanted || now - this.#compared < interval) return;
    this.#compared = now;
    if (this.#marks() === this.#seen) this.#log.debug('TLS reload skipped: materials unchanged');
    else if (this.configure() === undefined) this.#log.notice('TLS materials reloaded successfully');
  }

  /** A relative path starts at `dir` or, if nothing is there, at the working directory of the process. */
  #path(name: (typeof FILES)[number]): string {
    const configured = this.#config.str(name);
    const inDir = this.#config.directory.resolve(configured);
    return existsSync(toPath(inDir)) ? inDir : configured;
  }

  #marks(): string {
    const files = FILES.map((name) => this.#path(name)).filter((file) => file !== '');
    return [...files, ...filesIn(this.#path('tls-ca-cert-dir'))].map(mark).join();
  }

  #missing(): string | undefined {
    const config = this.#config;
    if (config.str('tls-cert-file') === '') return 'No tls-cert-file configured!';
    if (config.str('tls-key-file') === '') return 'No tls-key-file configured!';
    if ((config.str('tls-alt-cert-file') === '') !== (config.str('tls-alt-key-file') === ''))
      return 'tls-alt-cert-file and tls-alt-key-file must be set together.';
    const verifies =
      config.choice('tls-auth-clients') !== 'no' ||
      config.bool('tls-cluster') ||
      config.bool('tls-replication');
    if (verifies && config.str('tls-ca-cert-file') === '' && config.str('tls-ca-cert-dir') === '')
      return 'Either tls-ca-cert-file or tls-ca-cert-dir must be specified when tls-cluster, tls-replication or tls-auth-clients are enabled!';
    return undefined;
  }

  #identity(side: '' | 'alt-' | 'client-'): TlsIdentity {
    const config = this.#config;
    return {
      certificate: this.#path(`tls-${side}cert-file`),
      key: this.#path(`tls-${side}key-file`),
      password: config.str(`tls-${side}key-file-pass`),
    };
  }

  #options(): TlsOptions {
    const config = this.#config;
    return {
      server: this.#identity(''),
      alternative: this.#identity('alt-'),
      client: this.#identity('client-'),
      caFile: this.#path('tls-ca-cert-file'),
      caDirectory: this.#path('tls-ca-cert-dir'),
      dhParameters: this.#path('tls-dh-params-file'),
      protocols: config.str('tls-protocols'),
      ciphers: config.str('tls-ciphers'),
      ciphersuites: config.str('tls-ciphersuites'),
      groups: config.str('tls-groups'),
      preferServerCiphers: config.bool('tls-prefer-server-ciphers'),
      sessionCaching: config.bool('tls-session-caching'),
      sessionCacheSize: config.int('tls-session-cache-size'),
      sessionCacheTimeout: config.int('tls-session-cache-timeout'),
    };
  }

  /** The TLS options for connections between nodes; null with `tls-cluster no`. */
  get peer(): PeerTls | null {
    return this.#config.bool('tls-cluster') ? this.#peer!() : null;
  }

  /**
   * Reads the files, and returns a function that gives the current options. That function notices changes in
   * the CA folder without a reload. OpenSSL in the core notices only added certificates.
   */
  #readPeer(): () => PeerTls {
    const { server, client, caFile, caDirectory, protocols, ciphers, ciphersuites, preferServerCiphers } =
      this.#options();
    const dhFile = this.#path('tls-dh-params-file');
    const words = protocols.toLowerCase().split(/\s+/);
    const versions = VERSIONS.filter((version) => words.includes(version.toLowerCase()));
    // Node takes the TLS 1.3 cipher suites and the older ciphers in one list.
    const defaultCiphers = DEFAULT_CIPHERS.split(':');
    const lists = [
      ciphersuites || defaultCiphers.filter((name) => name.startsWith('TLS_')).join(':'),
      ciphers || defaultCiphers.filter((name) => !name.startsWith('TLS_')).join(':'),
    ];
    const side = ({ certificate, key, password }: TlsIdentity): SecureContextOptions => ({
      cert: readFileSync(toPath(certificate)),
      key: readFileSync(toPath(key)),
      passphrase: toUtf8(password),
      minVersion: versions[0] ?? 'TLSv1.2',
      maxVersion: versions.at(-1) ?? 'TLSv1.3',
      honorCipherOrder: preferServerCiphers,
      ciphers: lists.join(':'),
      ecdhCurve: this.#config.str('tls-groups') || 'auto',
    });
    const own = client.certificate !== '' && client.key !== '';
    const accepting: SecureContextOptions = {
      ...side(server),
      // Without this, Node turns the DHE ciphers off.
      dhparam: dhFile === '' ? 'auto' : readFileSync(toPath(dhFile)),
      sessionTimeout: this.#config.int('tls-session-cache-timeout'),
      // Node has no session cache of its own, so only tickets can resume.
      secureOptions: this.#config.bool('tls-session-caching') ? 0 : constants.SSL_OP_NO_TICKET,
    };
    const connecting = side(own ? client : server);
    const fromFile = certificatesIn([caFile]);
    const create = (): PeerTls => {
      const ca = [...fromFile, ...trustedIn(caDirectory, this.#native.tls)];
      return {
        server: { ...accepting, ca },
        client: {
          secureContext: createSecureContext({ ...connecting, ca }),
          // Set explicitly, because the default depends on NODE_TLS_REJECT_UNAUTHORIZED.
          rejectUnauthorized: true,
          // A cluster node's certificate need not name its address.
          checkServerIdentity: () => undefined,
        },
      };
    };
    let cached = { folder: mark(caDirectory), peer: create() };
    return () => {
      const folder = mark(caDirectory);
      if (folder !== cached.folder) cached = { folder, peer: create() };
      return cached.peer;
    };
  }

  #readCertificates(): TlsCertificates {
    const authorities = [
      ...certificatesIn([this.#path('tls-ca-cert-file')]),
      ...trustedIn(this.#path('tls-ca-cert-dir'), this.#native.tls),
    ];
    return {
      server: leaf(this.#path('tls-cert-file')),
      server_alt: leaf(this.#path('tls-alt-cert-file')),
      client: leaf(this.#path('tls-client-cert-file')),
      ca: firstToExpire(authorities),
    };
  }

  /** For `http-tls` and `rest-tls`. */
  get serverOptions(): SecureContextOptions {
    return this.#peer!().server;
  }

  get certificates(): TlsCertificates {
    return this.#wanted ? this.#certificates : NO_CERTIFICATES;
  }
}
