// The values of `database-ports` and `database-tls-ports`: how they are read, merged and printed.

import { SLOTS } from '../base/slots.js';
import type { Codec, Parsed } from './parameter.js';

/** The port of each database. 0: the system chooses one, which only an embedded server permits. */
export type DatabasePorts = ReadonlyMap<number, number>;

const NO_PORTS: DatabasePorts = new Map();
const SYNTAX = 'argument must be pairs of databases and their first port, such as "1-99 6401 200 6600"';

function mergePairs(previous: DatabasePorts, words: readonly string[]): Parsed<DatabasePorts> {
  const ports = new Map(previous);
  for (let i = 0; i < words.length; i += 2) {
    const match = /^(\d{1,10})(?:-(\d{1,10}))? (\d{1,10})$/.exec(`${words[i]} ${words[i + 1]}`);
    if (match === null) return { error: SYNTAX };
    const [first, last, port] = [Number(match[1]), Number(match[2] ?? match[1]), Number(match[3])];
    if (first > last) return { error: `the range ${words[i]} ends before it begins` };
    if (last >= SLOTS)
      return { error: `database ${last} cannot be whole, because the highest is ${SLOTS - 1}` };
    if (port + last - first > 65_535) return { error: `the ports of ${words[i]} would end above 65535` };
    for (let db = first; db <= last; db++) ports.set(db, port === 0 ? 0 : port + db - first);
  }
  return { value: new Map([...ports].sort(([a], [b]) => a - b)) };
}

export function formatDatabasePorts(ports: DatabasePorts): string {
  const runs: { first: number; last: number; port: number }[] = [];
  for (const [db, port] of ports) {
    const run = runs.at(-1);
    if (run?.last === db - 1 && port === (run.port === 0 ? 0 : run.port + db - run.first)) run.last = db;
    else runs.push({ first: db, last: db, port });
  }
  return runs
    .map(({ first, last, port }) => `${first === last ? first : `${first}-${last}`} ${port}`)
    .join(' ');
}

/** Each value is merged into the previous one. Only an empty value removes all ports. */
export const databasePorts: Codec<DatabasePorts> = {
  multiple: true,
  default: NO_PORTS,
  parse(words, previous): Parsed<DatabasePorts> {
    const given = words.flatMap((word) => word.split(/[ \t]/)).filter(Boolean);
    return given.length === 0 ? { value: NO_PORTS } : mergePairs(previous, given);
  },
  format: formatDatabasePorts,
  rewrite: (name, ports) => [
    { text: `${name} ${formatDatabasePorts(ports) || '""'}`, force: ports.size > 0 },
  ],
};
