import type { ComponentChildren, VNode } from 'preact';
import { type Fields, keyCount, protectedDatabases } from '../../base/info-text.js';
import { productOf } from '../../base/product.js';
import type { GroupStatus, NodeHealth } from '../../http/api/contract.js';
import { DifferencesCard } from '../components/differences.js';
import { Empty, Loaded, Notice } from '../components/feedback.js';
import { Card, Facts, Heading } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import {
  formatBytes,
  formatCompact,
  formatCount,
  formatMicros,
  formatPercent,
  formatSeconds,
} from '../format.js';
import { SwitchOver } from '../group/switch-over.js';
import { describeRole } from '../health.js';
import type { Query } from '../hooks.js';
import { Chart } from './chart.js';
import { GroupCard } from './group.js';
import type { CommandRate, History } from './history.js';
import { PersistenceStatus, ReplicationStatus } from './status.js';
import { TierChart } from './tier.js';

const TOP_COMMANDS = 10;

const COMMAND_COLUMNS: Column<CommandRate>[] = [
  { title: 'Command', kind: 'data', cell: ({ name }) => name.replace('|', ' ').toUpperCase() },
  { title: 'Calls/s', kind: 'number', cell: ({ perSecond }) => formatCount(perSecond) },
  { title: 'Mean time', kind: 'number', cell: ({ meanUsec }) => formatMicros(meanUsec) },
];

function Totals({ info }: { info: Fields }): VNode {
  const limit = Number(info.maxmemory);
  const saved =
    Number(info.compressed_plain_bytes) -
    Number(info.compressed_stored_bytes) -
    Number(info.compression_dictionary_bytes);
  const kept = protectedDatabases(info);
  const facts = {
    Keys: formatCount(keyCount(info)),
    Clients: formatCount(Number(info.connected_clients)),
    'Blocked clients': formatCount(Number(info.blocked_clients)),
    'Memory limit': limit > 0 ? formatBytes(limit) : 'none',
    ...((info.value_compression ?? 'no') !== 'no' && {
      'Saved by compression': formatBytes(Math.max(0, saved)),
    }),
    'Expired keys': formatCount(Number(info.expired_keys)),
    'Evicted keys': formatCount(Number(info.evicted_keys)),
    ...(kept.length > 0 && {
      'Never evicted': `${kept.length === 1 ? 'database' : 'databases'} ${kept.join(', ')}`,
    }),
  };
  return (
    <div class="card totals">
      <Facts inline facts={facts} />
    </div>
  );
}

/** @param isCurrent false if the node has stopped answering. Its charts stay, but not the states that it had. */
function Dashboard({ info, points, latency, commands, isCurrent }: History & { isCurrent: boolean }): VNode {
  return (
    <>
      {isCurrent && info.loading === '1' && (
        <Notice tone="info">Loading the data set: {formatPercent(Number(info.loading_loaded_perc))}</Notice>
      )}
      <Totals info={info} />
      <div class="charts">
        <Chart
          title="Requests"
          points={points}
          format={formatCompact}
          series={{ requests: 'commands/s', errors: 'errors/s' }}
        />
        <Chart
          title="Latency"
          points={points}
          format={formatMicros}
          series={{ p99: 'p99', p50: 'median' }}
          placeholder={latency === null ? 'Needs LATENCY HISTOGRAM' : 'No commands timed yet'}
        />
        <Chart
          title="Memory"
          points={points}
          format={formatBytes}
          series={{ used: 'used', rss: 'resident' }}
        />
        <Chart
          title="Hit rate"
          points={points}
          format={formatPercent}
          series={{ hitRate: 'of lookups' }}
          placeholder="No lookups since this page was opened"
        >
          <Facts
            facts={{
              'Total hits': formatCount(Number(info.keyspace_hits)),
              'Total misses': formatCount(Number(info.keyspace_misses)),
            }}
          />
        </Chart>
        <Chart
          title="Persistence"
          points={points}
          format={formatCompact}
          series={{ unsaved: 'changes since the last snapshot' }}
        >
          {isCurrent && <PersistenceStatus info={info} />}
        </Chart>
        <Chart
          title="Replication"
          points={points}
          format={formatBytes}
          series={{ replicated: 'per second', lag: 'lag' }}
          placeholder="Nothing is replicated"
        >
          {isCurrent && <ReplicationStatus info={info} />}
        </Chart>
        <TierChart info={info} points={points} />
      </div>
      <Card title="Busiest commands">
        {commands.length === 0 ? (
          <Empty title="No commands in the last second" />
        ) : (
          <Table columns={COMMAND_COLUMNS} rows={commands.slice(0, TOP_COMMANDS)} />
        )}
      </Card>
    </>
  );
}

const ROLES: Readonly<Record<string, string>> = { master: 'primary', slave: 'replica', witness: 'witness' };

function describeNode({ data, error }: Query<History>, judged: NodeHealth | undefined): string {
  if (data === undefined || error !== undefined) return judged?.problem ? describeRole(judged) : '';
  const { info } = data;
  // INFO calls a primary that waits for a majority a replica.
  const role = judged === undefined ? ROLES[info.role!] : describeRole(judged);
  return `${role}, ${productOf(info)}, up ${formatSeconds(Number(info.uptime_in_seconds))}`;
}

interface OverviewProps {
  history: Query<History>;
  /** The node of `history`, in a cluster or group. */
  viewed: NodeHealth | undefined;
  group: GroupStatus | undefined;
  picker: ComponentChildren;
}

export function OverviewScreen({ history, viewed, group, picker }: OverviewProps): VNode {
  const members = group?.nodes ?? [];
  const detail = describeNode(history, viewed).replace(/^./, (initial) => initial.toUpperCase());
  return (
    <>
      <Heading title="Overview" detail={detail}>
        {picker}
        {members.length > 1 && <SwitchOver members={members} />}
      </Heading>
      {group && <GroupCard {...group} />}
      <div class="stack">
        <Loaded query={history}>
          {(data) => <Dashboard {...data} isCurrent={history.error === undefined} />}
        </Loaded>
      </div>
      {members.length > 1 && <DifferencesCard nodes={members} />}
    </>
  );
}
