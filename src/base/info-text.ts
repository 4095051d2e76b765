/** Parsers for the text of INFO, CLUSTER INFO and CLIENT LIST. The console uses them in the browser too. */

export type Fields = Readonly<Record<string, string>>;

/** Parses lists such as `keys=1,expires=0`. */
export function parseFields(text: string, separator = ',', assignment = '='): Fields {
  const fields: Record<string, string> = Object.create(null);
  for (const item of text.split(separator)) {
    const at = item.indexOf(assignment);
    if (at > 0) fields[item.slice(0, at)] = item.slice(at + 1);
  }
  return fields;
}

export function parseInfo(text: string): Fields {
  return parseFields(text, '\r\n', ':');
}

/**
 * The compound fields whose names start with `prefix`, such as `cmdstat_`, with the rest of each name. After a prefix without an
 * underscore at its end, that must be a number: Redis 8 has `db0_distrib_strings_sizes` beside `db0`.
 */
export function infoRows(info: Fields, prefix: string): [name: string, fields: Fields][] {
  const rest = prefix.endsWith('_') ? /./ : /^\d+$/;
  return Object.keys(info)
    .filter(
      (name) => name.startsWith(prefix) && rest.test(name.slice(prefix.length)) && info[name]!.includes('='),
    )
    .map((name) => [name.slice(prefix.length), parseFields(info[name]!)]);
}

/** The number of keys in each database that has any. */
export function keyCounts(info: Fields): Map<number, number> {
  return new Map(infoRows(info, 'db').map(([db, { keys }]) => [Number(db), Number(keys)]));
}

export function keyCount(info: Fields): number {
  return [...keyCounts(info).values()].reduce((sum, keys) => sum + keys, 0);
}

/** Whether INFO keyspace lacks databases that have keys, because the user may not use them. From INFO dbstats. */
export function hidesDatabases(info: Fields): boolean {
  return Number(info.hidden_databases) > 0;
}

/** The databases from which the server evicts nothing, from INFO memory. */
export function protectedDatabases(info: Fields): number[] {
  return info.noeviction_databases?.split(',').map(Number) ?? [];
}

/** From INFO dbstats. Null if the user may use all databases. */
export function allowedDatabases(info: Fields): number[] | null {
  return info.allowed_databases ? info.allowed_databases.split(',').map(Number) : null;
}
