import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { MigrationStatus, SlotRange } from '../../http/api/contract.js';
import { ALERT_COLOR, AXIS_COLOR } from '../colors.js';
import { Segmented } from '../components/controls.js';
import { Card, Swatch } from '../components/layout.js';
import { formatBytes, formatMicros, plural } from '../format.js';
import type { Query } from '../hooks.js';
import type { Load } from './load.js';
import { NodeName } from './shards.js';
import { SlotGrid } from './slot-grid.js';
import { countSlots, formatRanges, listSlots, primariesOf, type ShardNode, SLOTS } from './slots.js';

const SHADINGS = { owner: 'Owner', keys: 'Keys', cpu: 'CPU', traffic: 'Traffic' };
type Shading = keyof typeof SHADINGS;

interface SlotMapProps {
  nodes: readonly ShardNode[];
  migrations: readonly MigrationStatus[] | null;
  load: Query<Load>;
  selection: SlotRange | null;
  onSelect: (range: SlotRange | null) => void;
}

function describeSlot(slot: number, owner: ShardNode | undefined, load: Load | undefined): string {
  if (owner?.problem?.isDown) return `Slot ${slot} · ${owner.name} · down`;
  return [
    `Slot ${slot}`,
    owner?.name ?? 'unassigned',
    load && plural(load.keys[slot]!, 'key'),
    load?.cpu && `${formatMicros(load.cpu[slot])} CPU/s`,
    load?.traffic && `${formatBytes(load.traffic[slot])}/s`,
  ]
    .filter(Boolean)
    .join(' · ');
}

function explainShading(shading: Shading, { data, error }: Query<Load>): string {
  if (shading === 'owner') return 'Drag to select slots.';
  if (error) return `The load is not available. ${error.message}`;
  if (data?.[shading]) return 'Stronger colour means more load. Drag to select slots.';
  return data?.totals.cpuUsec === null ? 'Set cluster-slot-stats-enabled to measure this.' : 'Measuring…';
}

export function SlotMap({ nodes, migrations, load, selection, onSelect }: SlotMapProps): VNode {
  const [shading, setShading] = useState<Shading>('keys');
  const [hovered, setHovered] = useState<number | null>(null);
  const { owners, colors, targets } = useMemo(() => {
    const owners = new Array<ShardNode | undefined>(SLOTS).fill(undefined);
    for (const node of nodes) for (const [first, last] of node.slots) owners.fill(node, first, last + 1);
    const targets = new Map<number, string>();
    for (const { to, slots } of migrations?.filter(({ running }) => running) ?? []) {
      const color = nodes.find(({ id }) => id === to)?.color ?? AXIS_COLOR;
      for (const slot of listSlots(slots)) targets.set(slot, color);
    }
    const colors = owners.map((owner) => owner?.color ?? ALERT_COLOR);
    return { owners, colors, targets };
  }, [nodes, migrations]);

  const changeShading = (chosen: Shading): void => {
    setShading(chosen);
    // A rate needs a second sample.
    if (chosen !== 'owner') load.refresh();
  };
  let caption = explainShading(shading, load);
  const inspected = hovered ?? selection?.[0];
  if (inspected !== undefined) caption = describeSlot(inspected, owners[inspected], load.data);
  if (selection !== null && selection[0] !== selection[1])
    caption = `${plural(countSlots([selection]), 'slot')} selected: ${formatRanges([selection])}`;
  return (
    <Card
      title="Slot map"
      aside={<Segmented label="Shading" options={SHADINGS} value={shading} onChange={changeShading} />}
    >
      <SlotGrid
        colors={colors}
        targets={targets}
        load={shading === 'owner' ? undefined : load.data?.[shading]}
        selection={selection}
        onSelect={onSelect}
        onHover={setHovered}
      />
      <div class="row spread">
        <div class="row legend">
          {primariesOf(nodes).map(({ id }) => (
            <NodeName key={id} nodes={nodes} id={id} />
          ))}
          {colors.includes(ALERT_COLOR) && (
            <span>
              <Swatch color={ALERT_COLOR} />
              down or unassigned
            </span>
          )}
          {targets.size > 0 && (
            <span>
              <i class="swatch striped" />
              migrating
            </span>
          )}
        </div>
        <span class="muted">{caption}</span>
      </div>
    </Card>
  );
}
