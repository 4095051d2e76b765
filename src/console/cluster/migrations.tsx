import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { contains } from '../../base/slots.js';
import type { MigrationStatus, SlotMove } from '../../http/api/contract.js';
import { call } from '../api.js';
import { printable } from '../bytes.js';
import { Button } from '../components/controls.js';
import { Badge, ErrorNotice, Notice, type Tone } from '../components/feedback.js';
import { Card } from '../components/layout.js';
import { formatBytes, formatDateTime, plural } from '../format.js';
import { useAction } from '../hooks.js';
import { NodeName } from './shards.js';
import { countSlots, formatRanges, type ShardNode } from './slots.js';

const END_TONES: Readonly<Record<string, Tone>> = { success: 'good', failed: 'bad', cancelled: 'plain' };

export function MoveItem({
  nodes,
  move,
  children,
}: {
  nodes: readonly ShardNode[];
  move: SlotMove;
  children: ComponentChildren;
}): VNode {
  return (
    <li class="row spread">
      <div class="row">
        <span class="row">
          <NodeName nodes={nodes} id={move.from} />→<NodeName nodes={nodes} id={move.to} />
        </span>
        <span class="muted">
          {plural(countSlots(move.slots), 'slot')}: {formatRanges(move.slots)}
        </span>
      </div>
      <div class="row">{children}</div>
    </li>
  );
}

const DISMISSED_KEY = 'kvasir-dismissed-moves';

/** Reports each failed move until its slots have arrived, it is tried again, or the user dismisses it. */
export function FailedMoves({ nodes, jobs }: Pick<MigrationsProps, 'nodes' | 'jobs'>): VNode {
  const [dismissed, setDismissed] = useState(() => sessionStorage.getItem(DISMISSED_KEY) ?? '');
  const dismiss = (name: string): void => {
    sessionStorage.setItem(DISMISSED_KEY, `${dismissed} ${name}`);
    setDismissed(`${dismissed} ${name}`);
  };
  const isOpen = (job: MigrationStatus): boolean =>
    job.state === 'failed' &&
    !dismissed.includes(job.name) &&
    !contains(nodes.find(({ id }) => id === job.to)?.slots ?? [], job.slots) &&
    !jobs.some(
      ({ running, createdAt, slots }) => (running || createdAt > job.createdAt) && contains(slots, job.slots),
    );
  return (
    <>
      {jobs.filter(isOpen).map((job) => (
        <Notice key={job.name} tone="bad">
          The move of slots {formatRanges(job.slots)} to <NodeName nodes={nodes} id={job.to} />, begun{' '}
          {formatDateTime(job.createdAt)}, has failed: {printable(job.message)}
          <button type="button" class="link" onClick={() => dismiss(job.name)}>
            Dismiss
          </button>
        </Notice>
      ))}
    </>
  );
}

interface MigrationsProps {
  title: string;
  nodes: readonly ShardNode[];
  jobs: readonly MigrationStatus[];
  readOnly: boolean;
  onChange: () => void;
}

export function Migrations({ title, nodes, jobs, readOnly, onChange }: MigrationsProps): VNode {
  const { run, busy, error } = useAction();
  return (
    <Card title={title}>
      <ErrorNotice error={error} />
      <ul class="moves">
        {jobs.map((job) => {
          // CLUSTER CANCELSLOTMIGRATIONS cancels all jobs of a source node, not a single job.
          const siblings = jobs.filter(({ from }) => from === job.from).length;
          const cancel = (): void => run(() => call('cancel-migrations', { node: job.from }).then(onChange));
          return (
            <MoveItem key={job.name} nodes={nodes} move={job}>
              {job.state === 'failed' && <span>{printable(job.message)}</span>}
              {job.running && job.queuedBytes > 0 && <span>{formatBytes(job.queuedBytes)} queued</span>}
              <span class="muted">{formatDateTime(job.createdAt)}</span>
              <Badge tone={END_TONES[job.state] ?? 'info'}>{job.state.replaceAll('-', ' ')}</Badge>
              {job.running && (
                <Button disabled={busy || readOnly} onClick={cancel}>
                  {siblings > 1 ? `Cancel all ${siblings} of this source` : 'Cancel'}
                </Button>
              )}
            </MoveItem>
          );
        })}
      </ul>
    </Card>
  );
}
