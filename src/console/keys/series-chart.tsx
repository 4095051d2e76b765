/** The plot of a time series. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import uPlot from 'uplot';
import type { SeriesPlot } from '../../http/api/contract.js';
import { AXIS_COLOR, GRID_COLOR, seriesColor } from '../colors.js';
import { formatCount, formatDateTime } from '../format.js';
import { useWidth } from '../hooks.js';

const HEIGHT = 220;
/** The year 3000. A series with later timestamps counts in another unit than milliseconds. */
const LATEST_DATE_MS = 32_503_680_000_000;
const AXIS: uPlot.Axis = {
  stroke: AXIS_COLOR,
  font: '11px system-ui, sans-serif',
  ticks: { show: false },
  grid: { stroke: GRID_COLOR, width: 1 },
};

export function SeriesChart({ points, bucketMs }: SeriesPlot): VNode {
  const [container, width] = useWidth();
  const [cursor, setCursor] = useState<number | null>(null);
  const hasDates = points.every(([time]) => time < LATEST_DATE_MS);
  useEffect(() => {
    if (width === 0) return;
    const options: uPlot.Options = {
      width,
      height: HEIGHT,
      ms: 1,
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false } },
      hooks: { setCursor: [(plot) => setCursor(plot.cursor.idx ?? null)] },
      scales: { x: { time: hasDates } },
      axes: [
        { ...AXIS, space: 80, show: hasDates },
        { ...AXIS, size: 70 },
      ],
      series: [{}, { stroke: seriesColor(0), width: 1.75 }],
    };
    const plot = new uPlot(
      options,
      [points.map(([time]) => time), points.map(([, value]) => value)],
      container.current!,
    );
    return () => plot.destroy();
  }, [width, points]);
  const shown = points.at(cursor ?? -1);
  return (
    <div>
      {shown && (
        <div class="row legend">
          <b>{Number(shown[1].toPrecision(10))}</b>
          <span class="muted">
            {hasDates ? formatDateTime(shown[0] / 1000) : shown[0]}
            {bucketMs > 1 && `, average of ${formatCount(bucketMs)} ms`}
          </span>
        </div>
      )}
      <div
        ref={container}
        class="chart"
        style={{ height: `${HEIGHT}px` }}
        data-placeholder={points.length === 0 ? 'No samples' : undefined}
      />
    </div>
  );
}
