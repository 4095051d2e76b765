/** Endpoints about one server: statistics, clients and the command log. */

import { parseFields } from '../../base/info-text.js';
import type { Value } from '../../client/connection.js';
import { histogramsOf, listOf } from '../replies.js';
import { CLIENT_NAME, type LogEntry, MONITORING_COMMAND } from './contract.js';
import type { Endpoint } from './input.js';

const MAX_CLIENTS = 500;
const MAX_EXCLUSIONS = 20;
const MAX_LOG_ENTRIES = 128;
/** More entries are read than shown, because the console's own entries are left out. */
const READ_LOG_ENTRIES = 512;

/** These commands and MONITORING_COMMAND have the trait `monitoring`, which keeps them out of the command log. */
const SAMPLING_COMMAND =
  /^(select|dbsize|scan|randomkey|memory\|usage|object\|(freq|idletime)|hotkeys\|get)$/;

/** Whether the command log leaves out this command, such as `memory|usage`, for a client named CLIENT_NAME. */
function isPolling(fullName: string): boolean {
  return MONITORING_COMMAND.test(fullName) || SAMPLING_COMMAND.test(fullName);
}

const LOG_THRESHOLDS = new Map([
  ['slow', 'slowlog-log-slower-than'],
  ['large-request', 'commandlog-request-larger-than'],
  ['large-reply', 'commandlog-reply-larger-than'],
]);

export const describeSession: Endpoint<'session'> = async ({
  credentials,
  home,
  clustered,
  readOnlyReason,
}) => ({
  user: credentials?.user ?? 'default',
  address: home.name,
  clustered,
  readOnlyReason,
});

export const stats: Endpoint<'stats'> = async (session, input) => {
  const withLatency = input.flag('latency');
  const node = await session.connect(input.bytes('node'));
  const [info, histograms] = await Promise.all([
    node.ask(['INFO', 'default', 'commandstats']),
    withLatency ? node.request(['LATENCY', 'HISTOGRAM']) : null,
  ]);
  return { info: String(info), latency: Array.isArray(histograms) ? mergeHistograms(histograms) : null };
};

function mergeHistograms(reply: Value): Record<number, number> {
  const merged: Record<number, number> = {};
  for (const [command, buckets] of histogramsOf(reply)) {
    if (MONITORING_COMMAND.test(command)) continue;
    let below = 0;
    for (const [bound, calls] of buckets) {
      merged[bound] = (merged[bound] ?? 0) + calls - below;
      below = calls;
    }
  }
  return merged;
}

export const listClients: Endpoint<'clients'> = async (session, input) => {
  const node = await session.connect(input.bytes('node'));
  const excluded = input.has('excluded') ? input.objects('excluded').map((item) => item.words('filter')) : [];
  if (excluded.length > MAX_EXCLUSIONS)
    input.invalid('excluded', `at most ${MAX_EXCLUSIONS} "is not" filters`);
  // CLIENT LIST keeps only the last NOT-NAME of several, so each exclusion is a list of its own.
  const lists = await node.askAll(
    [input.words('filters'), ...excluded].map((args) => ['CLIENT', 'LIST', ...args]),
  );
  const [matches, ...others] = lists.map((text) => String(text).match(/[^\n]+/g) ?? []);
  const idOf = (line: string): string => line.slice(0, line.indexOf(' '));
  const hidden = new Set(others.flat().map(idOf));
  const lines = matches!.filter((line) => !hidden.has(idOf(line)));
  return { total: lines.length, clients: lines.slice(0, MAX_CLIENTS).map((line) => parseFields(line, ' ')) };
};

function parseLogEntry(entry: Value): LogEntry {
  const [id, time, amount, args, client, clientName] = listOf(entry);
  return {
    id: Number(id),
    time: Number(time),
    amount: Number(amount),
    args: listOf(args).map(String),
    client: String(client),
    clientName: String(clientName),
  };
}

function withoutPolling(entries: readonly LogEntry[]): LogEntry[] {
  const own = new Set(
    entries.filter(({ clientName }) => clientName === CLIENT_NAME).map(({ client }) => client),
  );
  return entries.filter(({ args, client, clientName }) => {
    const [name = '', subcommand] = args.slice(0, 2).map((arg) => arg.toLowerCase());
    // RESET clears the client's name before the command is logged, so recognize the console by its address.
    if (name === 'reset') return !own.has(client);
    if (name === 'hello') return !clientName.startsWith(CLIENT_NAME);
    return clientName !== CLIENT_NAME || ![name, `${name}|${subcommand}`].some(isPolling);
  });
}

export const commandLog: Endpoint<'commandlog'> = async (session, input) => {
  const log = input.bytes('log');
  const parameter = LOG_THRESHOLDS.get(log) ?? input.invalid('log', 'slow, large-request or large-reply');
  const node = await session.connect(input.bytes('node'));
  // Valkey before 8.1 has only SLOWLOG.
  const reply = await node.ask(
    log === 'slow' ? ['SLOWLOG', 'GET', READ_LOG_ENTRIES] : ['COMMANDLOG', 'GET', READ_LOG_ENTRIES, log],
  );
  const [, threshold] = listOf(await node.request(['CONFIG', 'GET', parameter]));
  const all = listOf(reply).map(parseLogEntry);
  const entries = withoutPolling(all);
  return {
    threshold: threshold === undefined ? null : Number(threshold),
    entries: entries.slice(0, MAX_LOG_ENTRIES),
    hidden: all.length - entries.length,
  };
};
