/** TLS for a local cluster: the operator's certificates, or generated ones in the directory `tls`. */
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fromUtf8, toUtf8 } from '../../../base/bytes.js';
import { shellWord } from '../../../base/printable.js';
import type { TlsSettings } from '../../../client/connection.js';
import { ToolError } from '../../../client/errors.js';
import { quote } from '../../../config/quoting.js';
import { type FileContent, writeFiles } from '../../write-files.js';
import { createAuthority, type Identity, issueCertificate } from './certificate.js';
import { lastValue } from './node-config.js';

export interface TlsStartOptions {
  /** Undefined keeps the choice of the last run. */
  readonly tls?: boolean;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
}

/** Relative to a node's directory, so that the cluster can be moved. */
const GENERATED = [
  'tls-ca-cert-file ../tls/ca.crt',
  'tls-cert-file ../tls/node.crt',
  'tls-key-file ../tls/node.key',
];

/** The configuration lines for --cacert, --cert and --key. @throws ToolError */
export function certificateParameters(
  { cacert, cert, key }: TlsStartOptions,
  tls: boolean | undefined,
): string[] {
  const given = Object.entries({
    'tls-ca-cert-file': cacert,
    'tls-cert-file': cert,
    'tls-key-file': key,
  }).flatMap(([name, file]) => (file === undefined ? [] : [`${name} ${quote(fromUtf8(resolve(file)))}`]));
  if (given.length > 0 && !tls) throw new ToolError('--cacert, --cert and --key need --tls.');
  if (given.length > 0 && given.length < 3)
    throw new ToolError('Give all of --cacert, --cert and --key, or none to have certificates generated.');
  return given;
}

const hasOwnCertificate = (parameters: readonly string[]): boolean =>
  Boolean(lastValue(parameters, 'tls-cert-file'));

/**
 * The configuration lines that make a node listen on `port`, with or without TLS. They also override the
 * ports that CONFIG REWRITE saved before TLS was turned on or off.
 */
export function listenerParameters(
  tls: boolean | undefined,
  port: number,
  parameters: readonly string[],
): string[] {
  if (tls === undefined) return [`port ${port}`];
  if (!tls) return [`port ${port}`, 'tls-port 0', 'tls-cluster no', 'tls-replication no'];
  const files = hasOwnCertificate(parameters) ? [] : GENERATED;
  return ['port 0', `tls-port ${port}`, 'tls-cluster yes', 'tls-replication yes', ...files];
}

/** Generates an authority, a node certificate and a client certificate, unless there are certificates already. */
export async function prepareCertificates(
  root: string,
  host: string,
  parameters: readonly string[],
): Promise<void> {
  const directory = join(root, 'tls');
  if (hasOwnCertificate(parameters) || existsSync(join(directory, 'node.crt'))) return;
  const files = (name: string, { key, certificate }: Identity): FileContent[] => [
    [join(directory, `${name}.key`), key.export({ type: 'pkcs8', format: 'pem' }).toString()],
    [join(directory, `${name}.crt`), certificate],
  ];
  const authority = createAuthority('Kvasir cluster CA');
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  // node.crt comes last, so it exists only if the set is complete.
  const generated = [
    ...files('ca', authority),
    ...files('client', issueCertificate(authority, 'Kvasir client')),
    ...files('node', issueCertificate(authority, 'Kvasir node', host)),
  ];
  const [existing] = generated.find(([path]) => existsSync(path)) ?? [];
  if (existing !== undefined)
    throw new ToolError(
      `Generating certificates would overwrite ${existing}. Move it away, or give --cacert, --cert and --key.`,
    );
  await writeFiles(generated);
}

/** The supervisor's TLS settings. It connects to the nodes as they connect to each other. */
export function supervisorTls(nodeDirectory: string, overrides: readonly string[]): TlsSettings {
  const prefix = lastValue(overrides, 'tls-client-cert-file') ? 'tls-client' : 'tls';
  const value = (name: string): string => toUtf8(lastValue(overrides, name) ?? '');
  const read = (name: string): Buffer => readFileSync(resolve(nodeDirectory, value(name)));
  const folder = value('tls-ca-cert-dir') && resolve(nodeDirectory, value('tls-ca-cert-dir'));
  const inFolder = folder
    ? readdirSync(folder, { withFileTypes: true }).filter((entry) => !entry.isDirectory())
    : [];
  return {
    ca: [
      ...(value('tls-ca-cert-file') ? [read('tls-ca-cert-file')] : []),
      ...inFolder.map(({ name }) => readFileSync(join(folder, name))),
    ],
    cert: read(`${prefix}-cert-file`),
    key: read(`${prefix}-key-file`),
    passphrase: value(`${prefix}-key-file-pass`),
    checkServerIdentity: () => undefined,
  };
}

/** The TLS options of `kvasir cli` for this cluster. */
export function clientFlags(root: string, parameters: readonly string[]): string {
  if (hasOwnCertificate(parameters)) return '--tls --cacert CA --cert CERT --key KEY';
  const file = (name: string): string => shellWord(join(root, 'tls', name));
  return `--tls --cacert ${file('ca.crt')} --cert ${file('client.crt')} --key ${file('client.key')}`;
}
