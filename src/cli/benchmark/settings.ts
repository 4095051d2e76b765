/** What a server is, and those of its settings that change its speed. */
import type { Fields } from '../../base/info-text.js';
import { printable } from '../../base/printable.js';
import { readSetting } from '../../client/info.js';
import type { ServerDescription } from './results.js';
import type { Target } from './target.js';

/** They are asked by name, because the reply to CONFIG GET * has passwords. */
const PARAMETERS = [
  'appendonly',
  'appendfsync',
  'save',
  'maxmemory',
  'maxmemory-policy',
  'io-threads',
  'activedefrag',
  'notify-keyspace-events',
];

/** A server also reports the versions that it is compatible with. */
const PRODUCTS = ['Kvasir', 'Dragonfly', 'Garnet', 'Kvrocks', 'Valkey', 'Redis'];

function productOf(info: Fields): string {
  const versionOf = (name: string): string | undefined => info[`${name.toLowerCase()}_version`];
  const name = PRODUCTS.find(versionOf);
  return name === undefined ? 'Unknown server' : `${name} ${printable(versionOf(name)!)}`;
}

/** The primaries of a cluster may differ. Then a setting lists their values. @throws NodeError */
export async function describeServer({ name, primaries }: Target): Promise<ServerDescription> {
  const found = new Map<string, Set<string>>();
  for (const { node, info } of primaries) {
    const values: Record<string, string | undefined> = {
      primaries: `${primaries.length}`,
      'replicas of a primary': info.connected_slaves,
      'cluster-enabled': info.cluster_enabled === '1' ? 'yes' : 'no',
      'value-compression': info.value_compression ?? 'no',
    };
    for (const parameter of PARAMETERS)
      values[parameter] =
        (await readSetting(await node.connect(), parameter)) ?? info[parameter.replace('-', '_')];
    for (const [setting, value] of Object.entries(values))
      if (value !== undefined) found.set(setting, new Set(found.get(setting)).add(printable(value)));
  }
  const settings = Object.fromEntries(
    [...found].map(([setting, values]) => [setting, [...values].join(' or ')]),
  );
  return { address: name, product: productOf(primaries[0]!.info), settings };
}

export function compareSettings([a, b]: readonly ServerDescription[]): string[] {
  if (a === undefined || b === undefined) return [];
  const names = [...new Set([...PARAMETERS, ...Object.keys(a.settings)])];
  const unknown = names.filter((name) => a.settings[name] === undefined || b.settings[name] === undefined);
  const differences = names
    .filter((name) => !unknown.includes(name) && a.settings[name] !== b.settings[name])
    .map((name) => `${name} (${a.settings[name] || '""'} and ${b.settings[name] || '""'})`);
  return [
    ...(differences.length > 0 ? [`The settings differ: ${differences.join(', ')}.`] : []),
    ...(unknown.length > 0
      ? [`Not compared, because CONFIG GET does not give them: ${unknown.join(', ')}.`]
      : []),
  ];
}
