/** Draws the slots row by row, and lets the pointer inspect and select them. */
import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { SlotRange } from '../../http/api/contract.js';
import { ALERT_COLOR } from '../colors.js';
import { useWidth } from '../hooks.js';
import { SLOTS } from './slots.js';

const WIDE_PIXELS = 700;
const MIN_OPACITY = 0.25;

interface SlotGridProps {
  colors: readonly string[];
  /** The colour of the target for each migrating slot. These slots are striped. */
  targets: ReadonlyMap<number, string>;
  load: readonly number[] | undefined;
  selection: SlotRange | null;
  onSelect: (range: SlotRange | null) => void;
  onHover: (slot: number | null) => void;
}

function draw(canvas: HTMLCanvasElement, { colors, targets, load, selection }: SlotGridProps): void {
  const context = canvas.getContext('2d')!;
  const peak = Math.max(0, ...(load ?? [])) || 1;
  context.clearRect(0, 0, canvas.width, canvas.height);
  for (let slot = 0; slot < SLOTS; slot++) {
    const x = slot % canvas.width;
    const y = Math.floor(slot / canvas.width);
    const target = (x + y) % 6 < 3 ? targets.get(slot) : undefined;
    const isShaded = load !== undefined && !target && colors[slot] !== ALERT_COLOR;
    // The square root keeps ordinary slots distinguishable beside one very hot slot.
    const strength = isShaded ? Math.sqrt(load[slot]! / peak) : 1;
    const dimmed = selection !== null && (slot < selection[0] || slot > selection[1]);
    context.globalAlpha = (MIN_OPACITY + (1 - MIN_OPACITY) * strength) * (dimmed ? 0.3 : 1);
    context.fillStyle = target ?? colors[slot]!;
    context.fillRect(x, y, 1, 1);
  }
}

export function SlotGrid(props: SlotGridProps): VNode {
  const { colors, targets, load, selection, onSelect, onHover } = props;
  const [container, width] = useWidth();
  const canvas = useRef<HTMLCanvasElement>(null);
  const anchor = useRef(0);
  const columns = width > 0 && width < WIDE_PIXELS ? 128 : 256;
  const rows = SLOTS / columns;
  useEffect(() => draw(canvas.current!, props), [colors, targets, load, selection, columns]);

  const slotAt = ({ clientX, clientY }: PointerEvent): number => {
    const box = canvas.current!.getBoundingClientRect();
    const cell = (share: number, cells: number): number =>
      Math.max(0, Math.min(cells - 1, Math.floor(share * cells)));
    return (
      cell((clientY - box.top) / box.height, rows) * columns + cell((clientX - box.left) / box.width, columns)
    );
  };
  const press = (event: PointerEvent): void => {
    anchor.current = slotAt(event);
    canvas.current!.setPointerCapture(event.pointerId);
    onHover(anchor.current);
    onSelect(selection === null ? [anchor.current, anchor.current] : null);
  };
  const move = (event: PointerEvent): void => {
    const slot = slotAt(event);
    onHover(slot);
    if (canvas.current!.hasPointerCapture(event.pointerId) && slot !== anchor.current)
      onSelect([Math.min(anchor.current, slot), Math.max(anchor.current, slot)]);
  };
  return (
    <div ref={container} class="slot-grid">
      <div class="slot-axis">
        {[0, 1, 2, 3].map((quarter) => (
          <span key={quarter}>{(quarter * SLOTS) / 4}</span>
        ))}
      </div>
      <canvas
        ref={canvas}
        width={columns}
        height={rows}
        aria-label="Map of the slots by owner"
        onPointerDown={press}
        onPointerMove={move}
        onPointerLeave={() => onHover(null)}
        onPointerCancel={() => onSelect(null)}
      />
    </div>
  );
}
