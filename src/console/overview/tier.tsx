import type { VNode } from 'preact';
import { Badge } from '../components/feedback.js';
import { Facts } from '../components/layout.js';
import { formatBytes, formatCount, formatMicros } from '../format.js';
import { Chart } from './chart.js';
import type { History } from './history.js';

export function TierChart({ info, points }: Pick<History, 'info' | 'points'>): VNode | null {
  const status = info.tier_status;
  if (status === undefined) return null;
  const tone = status === 'ok' ? 'good' : status === 'write_error' ? 'bad' : 'warn';
  const facts = {
    Status: <Badge tone={tone}>{status.replace('_', ' ')}</Badge>,
    'Cold keys': formatCount(Number(info.tier_cold_keys)),
    'Cold bytes': `${formatBytes(Number(info.tier_cold_bytes))} of ${formatBytes(Number(info.tier_capacity_bytes))}`,
    Reads: formatCount(Number(info.tier_reads)),
    Written: formatBytes(Number(info.tier_written_bytes)),
    'Time waited': formatMicros(Number(info.tier_wait_usec)),
  };
  return (
    <Chart
      title="Tier"
      points={points}
      format={formatBytes}
      series={{ tierRead: 'read/s', tierWritten: 'written/s' }}
    >
      <Facts facts={facts} />
    </Chart>
  );
}
