/** `kvasir databases`: the size, limit and load of each database, summed over a cluster. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { DATABASE_SECTIONS, type DatabaseStats, sumDatabases } from '../base/database-stats.js';
import type { Fields } from '../base/info-text.js';
import { readOwnDatabases } from '../client/cluster/whole-databases.js';
import { ToolError } from '../client/errors.js';
import { readInfo, requireDataServer } from '../client/info.js';
import { humanBytes } from '../observability/format.js';
import {
  type AccessOptions,
  addAccessOptions,
  type Endpoint,
  endpointOf,
  parseServerWithDatabase,
  withAskedPassword,
} from './access.js';
import { positive } from './arguments.js';
import { runTool } from './exit-code.js';
import { groupPrimary } from './group/status.js';
import { hasFailed, hasSucceeded, Servers } from './shell/diagnostics/servers.js';
import type { Terminal } from './terminal.js';

/** By title. */
const COLUMNS = {
  db: ['db', String],
  keys: ['keys', String],
  size: ['bytes', humanBytes],
  limit: ['limit', humanBytes],
  full: ['fullness', (share) => `${Math.floor(100 * share)}%`],
  commands: ['commands', String],
  cpu: ['usec', (usec) => `${(usec / 1e6).toFixed(3)}s`],
  hits: ['hits', String],
  misses: ['misses', String],
  evictions: ['evictions', String],
  refusals: ['refusals', String],
} as const satisfies Record<string, readonly [field: keyof DatabaseStats, format: (value: number) => string]>;

interface Primary {
  readonly name: string;
  readonly info: Fields;
  readonly wholeDatabases: readonly number[];
}

/** `shard` is the address of the primary of a whole database in a cluster. */
type Row = DatabaseStats & { readonly shard?: string };

interface DatabasesOptions extends AccessOptions {
  readonly sort: keyof typeof COLUMNS;
  readonly json?: boolean;
}

const CLUSTER_NOTE = `
In a cluster, "limit" holds for each node, and "full" is that of the fullest node. The other figures are sums over the primaries.
`;
const HELP = `${CLUSTER_NOTE}All databases are listed, also if a URL names one.
`;

function parseColumn(text: string): string {
  if (Object.hasOwn(COLUMNS, text.toLowerCase())) return text.toLowerCase();
  throw new InvalidArgumentError(`Allowed choices are ${Object.keys(COLUMNS).join(', ')}.`);
}

export function addDatabasesCommand(program: Command, terminal: Terminal): void {
  const command = program
    .command('databases')
    .description('show the size, limit and load of each database')
    .argument(
      '[server]',
      'a server, or any node of a group or cluster: host:port or redis[s]://...',
      '127.0.0.1:6379',
    )
    .addOption(
      new Option('--sort <column>', 'put the highest first')
        .choices(Object.keys(COLUMNS))
        .argParser(parseColumn)
        .default('db', 'by number'),
    )
    .option('--json', 'print JSON, with exact bytes and microseconds')
    .option('--timeout <ms>', 'timeout for connecting and for each reply', positive, 10_000)
    .addHelpText('after', HELP)
    .action((server: string, options: DatabasesOptions) =>
      runTool(terminal.err, async () => {
        const endpoint = endpointOf(
          await withAskedPassword({ ...parseServerWithDatabase(server), ...options }),
        );
        const { primaries, failure } = await readPrimaries(endpoint);
        // A sum without one primary would pass for the whole, but a whole database has only one.
        const rows = rowsOf(primaries).filter(({ shard }) => failure === null || shard !== undefined);
        if (failure !== null && rows.length === 0) throw failure;
        const [field] = COLUMNS[options.sort];
        if (field !== 'db') rows.sort((a, b) => (b[field] ?? -1) - (a[field] ?? -1));
        terminal.out(options.json ? `${JSON.stringify(rows)}\n` : formatTable(rows));
        if (failure !== null)
          throw new ToolError(`${failure.message}\nOnly the whole databases of the other shards are listed.`);
        if (!options.json && primaries.length > 1) terminal.out(CLUSTER_NOTE);
      }),
    );
  addAccessOptions(command.optionsGroup('Connection:'));
}

/** The INFO of each primary that answers, and the error of the others. A replica outside a group or cluster stands for itself. @throws ToolError */
function readPrimaries(
  endpoint: Endpoint,
  followsGroup = true,
): Promise<{ primaries: Primary[]; failure: ToolError | null }> {
  const settings = {
    ...endpoint,
    database: undefined,
    protocol: 2,
    followRedirects: true,
    showPushes: false,
  };
  return Servers.use(settings, async (servers) => {
    const outcomes = await servers.each(async (connection): Promise<Primary> => {
      const info = await readInfo(connection, 'default', ...DATABASE_SECTIONS);
      requireDataServer(connection.name, info);
      return { name: connection.name, info, wholeDatabases: await readOwnDatabases(connection, info) };
    });
    const messages = outcomes.filter(hasFailed).map(({ message }) => message);
    const failure = messages.length === 0 ? null : new ToolError(messages.join('\n'));
    const primaries = outcomes.filter(hasSucceeded<Primary>);
    const isGroupReplica = primaries.some(
      ({ info: { group_name, role } }) => group_name !== undefined && role !== 'master',
    );
    return followsGroup && isGroupReplica
      ? readPrimaries(await groupPrimary(endpoint), false)
      : { primaries, failure };
  });
}

function rowsOf(primaries: readonly Primary[]): Row[] {
  const owners = new Map(
    primaries.flatMap(({ name, wholeDatabases }) => wholeDatabases.map((db) => [db, name] as const)),
  );
  return sumDatabases(primaries.map(({ info }) => info)).map((row) =>
    owners.has(row.db) ? { ...row, shard: owners.get(row.db)! } : row,
  );
}

function formatTable(rows: readonly Row[]): string {
  const texts = Object.entries(COLUMNS).map(([title, [field, format]]) => [
    title,
    ...rows.map(({ [field]: value }) => (value === null ? '-' : format(value))),
  ]);
  if (rows.some(({ shard }) => shard)) texts.push(['shard', ...rows.map(({ shard = '-' }) => shard)]);
  const columns = texts.map((cells) => {
    const width = cells.reduce((widest, { length }) => Math.max(widest, length), 0);
    return cells.map((cell) => cell.padStart(width));
  });
  return columns[0]!.map((_, line) => `${columns.map((cells) => cells[line]).join('  ')}\n`).join('');
}
