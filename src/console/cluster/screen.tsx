import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { ClusterStatus, ControllerStatus, SlotRange } from '../../http/api/contract.js';
import { Button } from '../components/controls.js';
import { DifferencesCard } from '../components/differences.js';
import { Loaded, Notice } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { plural } from '../format.js';
import { type Query, useReadOnlyReason } from '../hooks.js';
import { MoveDatabaseDialog, MoveDialog, RebalanceDialog } from './dialogs.js';
import { useSlotLoad } from './load.js';
import { FailedMoves, Migrations } from './migrations.js';
import { hasDurableMode, Shards } from './shards.js';
import { SlotMap } from './slot-map.js';
import { orderByShard, primariesOf, type ShardNode } from './slots.js';
import { WholeDatabases } from './whole-databases.js';

function DurableNotice({ nodes }: { nodes: readonly ShardNode[] }): VNode | null {
  const weak = nodes.filter(({ durable }) => durable !== null && durable.mode !== 'in-force');
  if (weak.length === 0 || !nodes.some(hasDurableMode)) return null;
  const off = weak.filter((node) => !hasDurableMode(node)).map(({ name }) => name);
  return off.length > 0 ? (
    <Notice tone="bad">
      Durable replication is not in force: it is off on {off.join(', ')}. A failover can lose acknowledged
      writes.
    </Notice>
  ) : (
    <Notice tone="warn">
      Durable replication is not in force on {weak[0]!.name}: {weak[0]!.durable?.reason}.
    </Notice>
  );
}

function ControllerNotice({ voters, leader }: ControllerStatus): VNode | null {
  if (leader === null)
    return (
      <Notice tone="bad">
        The controller has no majority, so roles and slots cannot change. Start the voters that are down.
      </Notice>
    );
  return voters.length < 3 ? (
    <Notice tone="warn">The controller has {plural(voters.length, 'voter')}, so failover is manual.</Notice>
  ) : null;
}

export function ClusterScreen({ status }: { status: Query<ClusterStatus> }): VNode {
  const load = useSlotLoad();
  const [selection, setSelection] = useState<SlotRange | null>(null);
  const [dialog, setDialog] = useState<'move' | 'move-database' | 'rebalance' | null>(null);
  const nodes = useMemo(() => orderByShard(status.data?.nodes ?? []), [status.data]);
  const shards = primariesOf(nodes).length;
  const readOnlyReason = useReadOnlyReason();
  const disabled = readOnlyReason !== null || shards < 2 || status.error !== undefined;
  const onClose = (): void => {
    setDialog(null);
    setSelection(null);
    status.refresh();
  };
  const migrationList = (title: string, running: boolean): VNode | false => {
    const jobs = status.data?.migrations?.filter((job) => job.running === running) ?? [];
    return (
      jobs.length > 0 && (
        <Migrations
          title={title}
          nodes={nodes}
          jobs={jobs}
          readOnly={readOnlyReason !== null}
          onChange={status.refresh}
        />
      )
    );
  };
  return (
    <>
      <Heading
        title="Cluster"
        detail={status.data && `${plural(shards, 'shard')}, ${plural(nodes.length, 'node')}`}
      >
        <Button disabled={disabled} onClick={() => setDialog('rebalance')}>
          Rebalance
        </Button>
        <Button primary disabled={disabled} onClick={() => setDialog('move')}>
          Move slots
        </Button>
      </Heading>
      <Loaded query={status}>
        {({ migrations, controller, databases }) => (
          <>
            {controller && <ControllerNotice {...controller} />}
            <DurableNotice nodes={nodes} />
            <FailedMoves nodes={nodes} jobs={migrations ?? []} />
            <SlotMap
              nodes={nodes}
              migrations={migrations}
              load={load}
              selection={selection}
              onSelect={setSelection}
            />
            {migrationList('Migrations in progress', true)}
            <Shards nodes={nodes} controller={controller} />
            {databases && (
              <WholeDatabases
                nodes={nodes}
                layout={databases}
                disabled={disabled}
                onMove={() => setDialog('move-database')}
              />
            )}
            {nodes.length > 1 && <DifferencesCard nodes={nodes} />}
            {migrationList('Recent migrations', false)}
            {readOnlyReason && <p class="muted">{readOnlyReason}</p>}
            {migrations === null && <p class="muted">Listing migrations needs CLUSTER GETSLOTMIGRATIONS.</p>}
          </>
        )}
      </Loaded>
      {dialog === 'move' && (
        <MoveDialog nodes={nodes} keysBySlot={load.data?.keys} selection={selection} onClose={onClose} />
      )}
      {dialog === 'move-database' && status.data?.databases && (
        <MoveDatabaseDialog
          nodes={nodes}
          keysBySlot={load.data?.keys}
          layout={status.data.databases}
          onClose={onClose}
        />
      )}
      {dialog === 'rebalance' && (
        <RebalanceDialog nodes={nodes} keysBySlot={load.data?.keys} onClose={onClose} />
      )}
    </>
  );
}
