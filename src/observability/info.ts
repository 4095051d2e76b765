/** INFO: which sections are asked for, and their text. The fields are in info-fields.ts. */
import { asciiLower, cString } from '../base/bytes.js';
import type { Config } from '../config/config.js';
import { infoSections } from './info-fields.js';
import type { ObservedServer } from './source.js';

const DEFAULT_SECTIONS: ReadonlySet<string> = new Set([
  'server',
  'clients',
  'memory',
  'persistence',
  'stats',
  'replication',
  'cpu',
  'module_list',
  'errorstats',
  'cluster',
  'group',
  'users',
  'backup',
  'tier',
  'compression',
  'search',
  'keyspace',
]);

/** All have the same properties, so that V8 reads them quickly. */
const SECTIONS = infoSections.map(({ names, title, hidden, inUse, fields }) => ({
  names,
  heading: `\r\n# ${title}\r\n`,
  hidden,
  inUse,
  fields,
}));

const defaultSections = selectSections(['default']);

/** The text of INFO with these arguments. A section that does not exist is left out. */
export function infoText(server: ObservedServer, asked: readonly string[]): string {
  const stats = server.native.stats.counters();
  let text = '';
  for (const { names, heading, inUse, fields } of asked.length === 0
    ? defaultSections
    : selectSections(asked)) {
    if (inUse?.(server) === false && !isNamed(names, asked)) continue;
    text += (text === '' ? heading.trimStart() : heading) + fields(server, stats);
  }
  return text;
}

/**
 * Removes from the text of INFO the rows of all databases but `allowed`. The Dbstats section then says how many of those have
 * keys, so that a tool does not take the rest for the whole server. It also lists the allowed ones.
 */
export function withoutOtherDatabases(text: string, allowed: readonly number[]): string {
  let hidden = 0;
  const filtered = text.replace(/^db(stats_)?(\d+):keys=(\d+).*\r\n/gm, (row, isStats, db, keys) => {
    if (allowed.includes(Number(db))) return row;
    if (isStats && keys !== '0') hidden++;
    return '';
  });
  return filtered
    .replace(/^noeviction_databases:(.*)\r\n/m, (_, list: string) => {
      const own = list.split(',').filter((db) => allowed.includes(Number(db)));
      return own.length === 0 ? '' : `noeviction_databases:${own.join(',')}\r\n`;
    })
    .replace(/^# Dbstats\r\n/m, `$&hidden_databases:${hidden}\r\nallowed_databases:${allowed.join(',')}\r\n`);
}

/**
 * Rewrites the text of INFO for the port of database `db`. It names no replica, because a client that read from one would reach
 * its ordinary port, and so another database.
 */
export function asStandaloneServer(text: string, config: Config, db: number): string {
  const isProtected = config.value('noeviction-databases').includes(db);
  return text
    .replace(/^((?:server|redis)_mode):cluster/m, '$1:standalone')
    .replace(/^tcp_port:.*\r\n/m, `$&port_database:${db}\r\n`)
    .replace(/^cluster_enabled:1\r\n(?:.+\r\n)*/m, 'cluster_enabled:0\r\n')
    .replace(/^(# (?:Cluster Info|Group)\r\n)(?:.+\r\n)*/gm, '$1')
    .replace(/^connected_slaves:\d+/m, 'connected_slaves:0')
    .replace(/^slave\d+:.*\r\n/gm, '')
    .replace(/^noeviction_databases:.*\r\n/m, isProtected ? `noeviction_databases:${db}\r\n` : '')
    .replace(/^maxmemory_policy:.*/m, (line) => (isProtected ? 'maxmemory_policy:noeviction' : line));
}

function isNamed(names: readonly string[], asked: readonly string[]): boolean {
  return asked.some((word) => names.includes(asciiLower(word)));
}

function selectSections(asked: readonly string[]): typeof SECTIONS {
  const wanted = new Set<string>();
  let all = false;
  for (const bytes of asked) {
    const word = asciiLower(cString(bytes));
    if (word === 'all' || word === 'everything') all = true;
    else if (word === 'default') for (const name of DEFAULT_SECTIONS) wanted.add(name);
    else wanted.add(word);
  }
  return SECTIONS.filter(
    (section) => (all && section.hidden !== true) || section.names.some((name) => wanted.has(name)),
  );
}
