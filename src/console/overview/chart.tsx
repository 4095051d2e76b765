import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { ALERT_COLOR, AXIS_COLOR, GRID_COLOR, seriesColor } from '../colors.js';
import { Card, Swatch } from '../components/layout.js';
import { type Format, formatBytes, formatPercent, formatTime } from '../format.js';
import { useWidth } from '../hooks.js';
import type { Measure, Point } from './history.js';

const HEIGHT = 140;
const MIN_SPAN_SECONDS = 60;
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, power) => 2 ** power);

interface ChartProps {
  title: string;
  points: readonly Point[];
  /** Labels by measure. The series and the format must not change between renders. */
  series: Partial<Record<Measure, string>>;
  format: Format;
  /** Shown while there are no values. */
  placeholder?: string;
  children?: ComponentChildren;
}

function colorOf(measure: Measure, index: number): string {
  return measure === 'errors' ? ALERT_COLOR : seriesColor(index);
}

function plotOptions(
  measures: readonly Measure[],
  format: Format,
  onCursor: (index: number | null) => void,
): uPlot.Options {
  const axis: uPlot.Axis = { stroke: AXIS_COLOR, font: '11px system-ui, sans-serif', ticks: { show: false } };
  return {
    width: 0,
    height: HEIGHT,
    padding: [8, 20, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, sync: { key: 'overview' } },
    hooks: { setCursor: [(plot) => onCursor(plot.cursor.idx ?? null)] },
    scales: {
      x: { range: (_, min, max) => [Math.min(min, max - MIN_SPAN_SECONDS), max] },
      y: { range: (_, _min, max) => [0, format === formatPercent ? 100 : Math.max(4, (max ?? 0) * 1.15)] },
    },
    axes: [
      { ...axis, size: 22, space: 75, grid: { show: false }, values: (_, ticks) => ticks.map(formatTime) },
      {
        ...axis,
        size: 54,
        space: 26,
        grid: { stroke: GRID_COLOR, width: 1 },
        values: (_, ticks) => ticks.map(format),
        ...(format === formatBytes && { incrs: POWERS_OF_TWO }),
      },
    ],
    series: [
      {},
      ...measures.map(
        (measure, i): uPlot.Series => ({
          stroke: colorOf(measure, i),
          width: 1.75,
          points: {
            show: false,
            size: 4,
            fill: colorOf(measure, i),
            filter: (plot, index) => isolatedIndices(plot.data[index]!),
          },
          ...(i === 0 && { fill: `${colorOf(measure, i)}1f` }),
        }),
      ),
    ],
  };
}

/**
 * Returns the indices of values whose neighbours are both missing. No line reaches such a value, so the chart
 * draws a dot.
 */
function isolatedIndices(values: ArrayLike<number | null | undefined>): number[] {
  const has = (index: number): boolean => typeof values[index] === 'number';
  return Array.from(values, (_, i) => i).filter((i) => has(i) && !has(i - 1) && !has(i + 1));
}

/** A live chart. Its legend shows the latest values, or those under the pointer. */
export function Chart({ title, points, series, format, placeholder, children }: ChartProps): VNode {
  const measures = Object.keys(series) as Measure[];
  const [container, width] = useWidth();
  const plot = useRef<uPlot>(null);
  const [cursor, setCursor] = useState<number | null>(null);
  const values = measures.map((measure) => points.map((point) => point[measure] ?? null));
  const data: uPlot.AlignedData = [points.map(({ time }) => time), ...values];
  useEffect(() => {
    if (width === 0) return;
    const created = new uPlot(
      { ...plotOptions(measures, format, setCursor), width },
      data,
      container.current!,
    );
    plot.current = created;
    return () => created.destroy();
  }, [width]);
  useEffect(() => plot.current?.setData(data), [points]);
  const shown = points.at(cursor ?? -1);
  return (
    <Card
      title={title}
      aside={cursor !== null && shown && <span class="muted">{formatTime(shown.time)}</span>}
    >
      <div class="row legend">
        {measures.map((measure, i) => (
          <span key={measure}>
            <Swatch color={colorOf(measure, i)} />
            <b>{format(shown?.[measure])}</b> {series[measure]}
          </span>
        ))}
      </div>
      <div
        ref={container}
        class="chart"
        style={{ height: `${HEIGHT}px` }}
        data-placeholder={values[0]!.every((value) => value === null) ? placeholder : undefined}
      />
      {children}
    </Card>
  );
}
