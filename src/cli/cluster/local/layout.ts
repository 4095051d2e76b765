/** The directory of a local cluster or group: cluster.json or group.json, and a subdirectory for each node, named after its port. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { isIP } from 'node:net';
import { join, resolve } from 'node:path';
import { fromUtf8 } from '../../../base/bytes.js';
import type { Address } from '../../../client/address.js';
import { ToolError } from '../../../client/errors.js';
import { parseArguments } from '../../../config/file.js';
import { formatPeer } from '../../../config/peers.js';
import { quote } from '../../../config/quoting.js';
import { readText } from '../../read-text.js';
import { writeFiles } from '../../write-files.js';
import { lastValue, nameOf, withPassword } from './node-config.js';
import { certificateParameters, listenerParameters, type TlsStartOptions } from './tls.js';

export type Kind = 'cluster' | 'group';

/** Fixed when the cluster is created. */
interface Shape {
  readonly shards: number;
  readonly replicas: number;
  readonly host: string;
  /** The port of the first node. */
  readonly port: number;
  /** Only a group has these. */
  readonly name?: string;
  readonly witnesses?: number;
}

export interface StartOptions extends Partial<Shape>, TlsStartOptions {
  readonly dir: string;
  readonly password?: string;
}

/** The content of cluster.json. */
export interface Manifest extends Shape {
  /** Configuration lines for every node, in latin1. */
  readonly parameters: readonly string[];
  /** Missing if TLS was never turned on or off. */
  readonly tls?: boolean;
  /** False until the nodes have joined and have their slots. */
  readonly created: boolean;
}

export interface NodeLayout {
  readonly address: Address;
  readonly directory: string;
  readonly configFile: string;
  /** Configuration lines that take precedence over the file. */
  readonly overrides: readonly string[];
}

const DEFAULT_SHAPES: Record<Kind, Shape> = {
  cluster: { shards: 3, replicas: 0, host: '127.0.0.1', port: 7000 },
  group: { shards: 1, replicas: 2, host: '127.0.0.1', port: 7000, name: 'main', witnesses: 0 },
};
const MAX_NODES = 256;
const BUS_PORT_OFFSET = 10_000;
/** The first node gets the given port, and each further node gets the next higher one. */
const PORT_PARAMETERS = [
  'cluster-port',
  'http-port',
  'rest-port',
  'failover-port',
  'failover-tls-port',
  'failover-sentinel-port',
];
/** The first node relays these ports to the others. */
const FIRST_NODE_PARAMETERS = ['database-ports', 'database-tls-ports'];
/**
 * Parameters that the user cannot give, because the supervisor sets them or each node needs its own value.
 */
const RESERVED_PARAMETERS =
  'port bind dir daemonize supervised logfile pidfile unixsocket tls-port cluster-enabled cluster-config-file failover-group failover-peers failover-witness'.split(
    ' ',
  );

const manifestFile = (directory: string, kind: Kind): string => join(directory, `${kind}.json`);

/** Combines the command line with the saved manifest, if there is one. Writes nothing. @throws ToolError */
export function resolveManifest(
  options: StartOptions,
  serverArguments: readonly string[],
  kind: Kind = 'cluster',
): Manifest {
  const other = kind === 'group' ? 'cluster' : 'group';
  if (existsSync(manifestFile(options.dir, other)))
    throw new ToolError(`${options.dir} holds a ${other}. Use another --dir.`);
  const saved = readManifest(manifestFile(options.dir, kind));
  const pick = <K extends keyof Shape>(name: K): Shape[K] => {
    const value = (options as Partial<Shape>)[name] ?? (saved ?? DEFAULT_SHAPES[kind])[name];
    if (saved === null || saved[name] === value) return value;
    throw new ToolError(
      `${options.dir} holds a ${kind} with --${name} ${saved[name]}. Omit the option, or use another --dir.`,
    );
  };
  const tls = options.tls ?? saved?.tls;
  const given = [
    ...certificateParameters(options, tls),
    ...parseParameters(serverArguments, options.password),
  ];
  const kept = saved?.parameters.filter((line) => !given.map(nameOf).includes(nameOf(line))) ?? [];
  const password = lastValue(given, 'requirepass');
  const parameters = [
    ...kept.map((line) => (password === undefined ? line : withPassword(line, password))),
    ...given,
  ];
  const manifest: Manifest = {
    shards: pick('shards'),
    replicas: pick('replicas'),
    host: pick('host'),
    port: pick('port'),
    ...(kind === 'group' && { name: pick('name')!, witnesses: pick('witnesses')! }),
    parameters:
      kind === 'group' ? withSharedUsers(parameters) : saved ? parameters : withDurability(parameters),
    ...(tls !== undefined && { tls }),
    created: saved?.created ?? false,
  };
  checkShape(manifest);
  return manifest;
}

/** Unless told otherwise, a new cluster is durable, because it has only our nodes. */
function withDurability(parameters: readonly string[]): readonly string[] {
  const isGiven = lastValue(parameters, 'durable-replication') !== undefined;
  return isGiven ? parameters : [...parameters, 'durable-replication yes'];
}

/** Unless told otherwise, a group shares its users, so that a deleted one does not return at a failover. */
function withSharedUsers(parameters: readonly string[]): readonly string[] {
  const choice = lastValue(parameters, 'shared-users')?.toLowerCase();
  const busLine = parameters.findLast((line) => nameOf(line) === 'cluster-bus-password');
  if (choice === 'no' || (choice === undefined && /\bnopass\b/.test(busLine ?? ''))) return parameters;
  return [
    ...parameters,
    ...(choice === undefined ? ['shared-users yes'] : []),
    ...(busLine === undefined ? [`cluster-bus-password ${randomBytes(32).toString('hex')}`] : []),
  ];
}

export function saveManifest(directory: string, manifest: Manifest): Promise<void> {
  const file = manifestFile(directory, manifest.name === undefined ? 'cluster' : 'group');
  return writeFiles([[file, `${JSON.stringify(manifest, null, 2)}\n`]]);
}

export function parameterValue({ parameters }: Manifest, name: string): string | null {
  return lastValue(parameters, name) || null;
}

/** Creates the missing directories. */
export function prepareNodes(root: string, manifest: Manifest): NodeLayout[] {
  const { host, parameters } = manifest;
  return Array.from({ length: nodeCount(manifest) }, (_, i) => {
    const port = manifest.port + i;
    const directory = resolve(root, `${port}`);
    const configFile = join(directory, 'kvasir.conf');
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const ports = PORT_PARAMETERS.flatMap((name) => {
      const first = Number(parameterValue(manifest, name));
      return first > 0 ? [`${name} ${first + i}`] : [];
    });
    const overrides = [
      `cluster-announce-ip ${host}`,
      ...parameters,
      ...ports,
      ...(i === 0 ? [] : FIRST_NODE_PARAMETERS.map((name) => `${name} ""`)),
      ...listenerParameters(manifest.tls, port, parameters),
      `bind ${host}`,
      ...(manifest.name === undefined ? ['cluster-enabled yes'] : groupParameters(manifest, i)),
      'daemonize no',
    ];
    return { address: { host, port }, directory, configFile, overrides };
  });
}

function groupParameters(manifest: Manifest, index: number): string[] {
  const { name, host, port, replicas } = manifest;
  const busPort = Number(parameterValue(manifest, 'cluster-port')) || port + BUS_PORT_OFFSET;
  const peers = Array.from({ length: nodeCount(manifest) }, (_, i) =>
    formatPeer({ host, port: port + i, busPort: busPort + i }),
  );
  return [
    `failover-group ${quote(fromUtf8(name!))}`,
    `failover-peers ${peers.join(' ')}`,
    `failover-witness ${index > replicas ? 'yes' : 'no'}`,
  ];
}

function nodeCount({ shards, replicas, witnesses = 0 }: Shape): number {
  return shards * (1 + replicas) + witnesses;
}

function checkShape(manifest: Manifest): void {
  const nodes = nodeCount(manifest);
  if (manifest.name === '') throw new ToolError('--name must not be empty.');
  if (nodes > MAX_NODES) throw new ToolError(`A local cluster can have ${MAX_NODES} nodes, not ${nodes}.`);
  if (isIP(manifest.host) === 0 || /^[0.:]+$/.test(manifest.host)) {
    throw new ToolError('--host must be one IP address of this machine: the nodes redirect clients to it.');
  }
  const highest = 65_536 - nodes - (parameterValue(manifest, 'cluster-port') === null ? BUS_PORT_OFFSET : 0);
  if (manifest.port > highest)
    throw new ToolError(
      `--port must be at most ${highest}, to leave room for all nodes and their bus ports.`,
    );
}

export function parseParameters(serverArguments: readonly string[], password: string | undefined): string[] {
  const { file, stdin, options } = parseArguments(serverArguments);
  if (file !== null || stdin) throw new ToolError('Expected server parameters, as in: -- --maxmemory 1gb');
  const lines = options
    .split('\n')
    .filter(Boolean)
    .map((line) => line.trim());
  const reserved = lines.map(nameOf).find((name) => RESERVED_PARAMETERS.includes(name));
  if (reserved !== undefined) throw new ToolError(`The parameter ${reserved} cannot be set for all nodes.`);
  if (password && lines.some((line) => withPassword(line, fromUtf8(password)) !== line))
    throw new ToolError('--password conflicts with the parameter "user default". Give only one of them.');
  return password ? [`requirepass ${quote(fromUtf8(password))}`, ...lines] : lines;
}

function readManifest(file: string): Manifest | null {
  if (!existsSync(file)) return null;
  try {
    const manifest = JSON.parse(readText(file)) as Manifest;
    const { shards, replicas, port, parameters, created } = manifest;
    const valid =
      [shards, replicas + 1, (manifest.witnesses ?? 0) + 1, port].every(
        (number) => Number.isInteger(number) && number > 0,
      ) &&
      typeof (manifest.tls ?? false) === 'boolean' &&
      typeof created === 'boolean' &&
      Array.isArray(parameters) &&
      parameters.every((line) => typeof line === 'string');
    if (!valid) throw new Error('a field is missing or invalid');
    return manifest;
  } catch (error) {
    throw new ToolError(`Cannot read ${file}: ${(error as Error).message}`);
  }
}
