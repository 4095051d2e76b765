/** Compares the settings that the nodes of a cluster or group should share. */

import { NodeError } from '../errors.js';
import { readSetting } from '../info.js';
import { type ComparedNode, compareDefinitions, describeDifference } from './differences.js';
import { configuredDatabases } from './keys.js';
import { findOversubscribed, LIMITS } from './limits.js';
import type { Member } from './view.js';

interface SharedSettings {
  /** With unequal values, nodes cannot talk to each other or hold each other's data. */
  readonly must: readonly string[];
  /** With unequal values, behaviour changes when a slot moves or a replica is promoted. */
  readonly should: readonly string[];
}

const COMMON = [
  'appendfsync',
  'appendonly',
  'backup-to',
  'cluster-node-timeout',
  LIMITS,
  'maxmemory-policy',
  'min-replicas-to-write',
  'noeviction-databases',
  'value-compression',
  'notify-keyspace-events',
  'proto-max-bulk-len',
];
const SHARED = {
  cluster: {
    must: ['cluster-databases', 'first-whole-database', 'tls-cluster'],
    should: [...COMMON, 'cluster-require-full-coverage'],
  },
  group: { must: ['databases', 'tls-cluster'], should: [...COMMON, 'maxmemory'] },
} satisfies Record<string, SharedSettings>;
/** The others apply only to data. */
const OF_WITNESSES = ['cluster-node-timeout', 'tls-cluster'];

type Deployment = keyof typeof SHARED;

export interface SettingFindings {
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
}

/** Every difference in settings, users and libraries. A node that fails meanwhile is named among them. */
export async function compareNodes(
  nodes: readonly ComparedNode[],
  deployment: Deployment,
): Promise<string[]> {
  const { errors, warnings } = await compareSettings(nodes, deployment).catch((error: unknown) => {
    if (!(error instanceof NodeError)) throw error;
    return { errors: [], warnings: [`Settings not compared: ${error.message}`] };
  });
  return [...errors, ...warnings, ...(await compareDefinitions(nodes))];
}

/**
 * @param ignored the settings that the caller is about to make equal
 * @throws NodeError
 */
export async function compareSettings(
  members: readonly ComparedNode[],
  deployment: Deployment = 'cluster',
  ignored: readonly string[] = [],
): Promise<SettingFindings> {
  const oversubscribed = await findOversubscribed(
    members,
    deployment === 'cluster' ? 'cluster-databases' : 'databases',
  );
  if (members.length < 2) return { errors: [], warnings: oversubscribed };
  const timeouts = await Promise.all(
    members.map(({ connection }) => readSetting(connection, 'cluster-node-timeout')),
  );
  // Every version has cluster-node-timeout, so a node that does not report it forbids CONFIG.
  const unreadable = members.filter((_, i) => timeouts[i] === undefined);
  const readable = members.filter((member) => !unreadable.includes(member));
  const differences = async (names: readonly string[]) =>
    (await Promise.all(names.map((name) => difference(readable, name)))).filter((text) => text !== null);
  const should = SHARED[deployment].should.filter((name) => !ignored.includes(name));
  const warnings = [...(await differences(should)), ...oversubscribed];
  if (unreadable.length > 0)
    warnings.push(
      `Settings not compared: CONFIG GET is refused by ${unreadable.map(({ name }) => name).join(' ')}`,
    );
  return { errors: await differences(SHARED[deployment].must), warnings };
}

/** Slots may move to a shard with more databases, but not to one with fewer. Null if `shard` can take those of `from`. */
export async function databaseProblem(
  from: Member,
  shard: readonly Pick<Member, 'name' | 'connection'>[],
): Promise<string | null> {
  const needed = (await configuredDatabases(from.connection)) ?? 1;
  for (const { name, connection } of shard)
    if (((await configuredDatabases(connection)) ?? needed) < needed)
      return `${name} needs cluster-databases ${needed} to take slots of ${from.name}`;
  return null;
}

/** The value on a server that predates the parameter, or was built without it. */
const IMPLIED: Readonly<Record<string, string>> = {
  'cluster-databases': '1',
  'first-whole-database': '-1',
  [LIMITS]: '',
  'noeviction-databases': '',
  'tls-cluster': 'no',
  'value-compression': 'no',
};

async function difference(nodes: readonly ComparedNode[], setting: string): Promise<string | null> {
  const members = nodes.filter(({ isWitness }) => !isWitness || OF_WITNESSES.includes(setting));
  const values = await Promise.all(members.map(({ connection }) => readSetting(connection, setting)));
  const known = members.flatMap(({ name }, i) => {
    const value = values[i] ?? IMPLIED[setting];
    return value === undefined ? [] : [[name, value] as const];
  });
  return describeDifference(setting, known);
}
