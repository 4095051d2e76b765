/** Certificates for TLS tests, made with openssl(1): a CA, certificates signed by it, and an untrusted one. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ConnectionOptions } from 'node:tls';

/** The openssl arguments that create a key. The name of the key file must follow. */
const KEY = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout'];

export class Certificates {
  readonly directory = mkdtempSync(join(tmpdir(), 'kvasir-tls-'));
  readonly ca = this.path('ca.crt');

  constructor() {
    this.#authority('ca');
    this.issue('server');
    this.issue('client', { names: 'URI:urn:kvasir:nobody,URI:default' });
    this.#authority('stranger');
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  #openssl(...args: string[]): void {
    execFileSync('openssl', args, { cwd: this.directory, stdio: 'pipe' });
  }

  #authority(name: string): void {
    this.#openssl(
      'req',
      '-x509',
      ...KEY,
      `${name}.key`,
      '-days',
      '30',
      '-subj',
      `/CN=${name}`,
      '-out',
      `${name}.crt`,
    );
  }

  /** Writes `<name>.crt` and `<name>.key`, replacing existing files. */
  issue(name: string, { days = 20, names = 'IP:127.0.0.1,DNS:localhost', commonName = name } = {}): void {
    this.#openssl('req', '-new', ...KEY, `${name}.key`, '-subj', `/CN=${commonName}`, '-out', `${name}.csr`);
    writeFileSync(this.path(`${name}.ext`), `subjectAltName=${names}\n`);
    const signed = ['-CA', 'ca.crt', '-CAkey', 'ca.key', '-CAcreateserial', '-extfile', `${name}.ext`];
    this.#openssl('x509', '-req', '-in', `${name}.csr`, ...signed, '-days', `${days}`, '-out', `${name}.crt`);
  }

  /** Server options for accepting TLS connections on a port. */
  serverOptions(port: number): string[] {
    const files = ['--tls-cert-file', this.path('server.crt'), '--tls-key-file', this.path('server.key')];
    return ['--tls-port', `${port}`, ...files, '--tls-ca-cert-file', this.ca];
  }

  /** The same, and TLS for the cluster bus, replication and slot migration. */
  memberOptions(port: number): string[] {
    return [...this.serverOptions(port), '--tls-cluster', 'yes', '--tls-replication', 'yes'];
  }

  /** A client's TLS options. With null, it has no certificate. */
  client(name: string | null = 'client'): ConnectionOptions {
    const ca = readFileSync(this.ca);
    if (name === null) return { ca };
    return { ca, cert: readFileSync(this.path(`${name}.crt`)), key: readFileSync(this.path(`${name}.key`)) };
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
