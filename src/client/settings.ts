/** Compares the settings that the nodes of a cluster should share. */

import { readSetting } from './info.js';
import { configuredDatabases } from './keys.js';
import type { Member } from './view.js';

/** With unequal values, nodes cannot talk to each other or hold each other's data. */
const MUST_MATCH = ['cluster-databases', 'tls-cluster'];
/** With unequal values, behaviour changes when a slot moves or a replica is promoted. */
const SHOULD_MATCH = [
  'appendonly',
  'cluster-node-timeout',
  'cluster-require-full-coverage',
  'maxmemory-policy',
  'proto-max-bulk-len',
];

export interface SettingFindings {
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
}

export async function compareSettings(members: readonly Member[]): Promise<SettingFindings> {
  if (members.length < 2) return { errors: [], warnings: [] };
  const timeouts = await Promise.all(
    members.map(({ connection }) => readSetting(connection, 'cluster-node-timeout')),
  );
  // Every version has cluster-node-timeout, so a node that does not report it forbids CONFIG.
  const unreadable = members.filter((_, i) => timeouts[i] === undefined);
  const readable = members.filter((member) => !unreadable.includes(member));
  const differences = async (names: readonly string[]) =>
    (await Promise.all(names.map((name) => difference(readable, name)))).filter((text) => text !== null);
  const warnings = await differences(SHOULD_MATCH);
  if (unreadable.length > 0)
    warnings.push(
      `Settings not compared: CONFIG GET is refused by ${unreadable.map(({ name }) => name).join(' ')}`,
    );
  return { errors: await differences(MUST_MATCH), warnings };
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
const IMPLIED: Readonly<Record<string, string>> = { 'cluster-databases': '1', 'tls-cluster': 'no' };

async function difference(members: readonly Member[], setting: string): Promise<string | null> {
  const values = await Promise.all(members.map(({ connection }) => readSetting(connection, setting)));
  const groups = new Map<string, string[]>();
  for (const [i, { name }] of members.entries()) {
    const value = values[i] ?? IMPLIED[setting];
    if (value !== undefined) groups.set(value, [...(groups.get(value) ?? []), name]);
  }
  if (groups.size < 2) return null;
  return `${setting} differs: ${[...groups].map(([value, names]) => `${value} on ${names.join(' ')}`).join('; ')}`;
}
