/** Endpoints about one server: statistics, clients and the command log. */
import type { Value } from '../../client/connection.js';
import { parseFields } from '../info.js';
import { histogramsOf, listOf } from '../replies.js';
import { MONITORING_COMMAND } from './contract.js';
import type { Endpoint } from './input.js';

const MAX_CLIENTS = 500;
const MAX_LOG_ENTRIES = 128;

const LOG_THRESHOLDS = new Map([
  ['slow', 'slowlog-log-slower-than'],
  ['large-request', 'commandlog-request-larger-than'],
  ['large-reply', 'commandlog-reply-larger-than'],
]);

export const describeSession: Endpoint<'session'> = async ({ credentials, home, clustered }) => ({
  user: credentials?.user ?? 'default',
  address: home.name,
  clustered,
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
  const text = String(await node.ask(['CLIENT', 'LIST', ...input.words('filters')]));
  const lines = text.split('\n').filter((line) => line !== '');
  return { total: lines.length, clients: lines.slice(0, MAX_CLIENTS).map((line) => parseFields(line, ' ')) };
};

export const commandLog: Endpoint<'commandlog'> = async (session, input) => {
  const log = input.bytes('log');
  const parameter = LOG_THRESHOLDS.get(log) ?? input.invalid('log', 'slow, large-request or large-reply');
  const node = await session.connect(input.bytes('node'));
  // Valkey before 8.1 has only SLOWLOG.
  const entries = await node.ask(
    log === 'slow' ? ['SLOWLOG', 'GET', MAX_LOG_ENTRIES] : ['COMMANDLOG', 'GET', MAX_LOG_ENTRIES, log],
  );
  const [, threshold] = listOf(await node.request(['CONFIG', 'GET', parameter]));
  return {
    threshold: threshold === undefined ? null : Number(threshold),
    entries: listOf(entries)
      .map(listOf)
      .map(([id, time, amount, args, client, clientName]) => ({
        id: Number(id),
        time: Number(time),
        amount: Number(amount),
        args: listOf(args).map(String),
        client: String(client),
        clientName: String(clientName),
      })),
  };
};
