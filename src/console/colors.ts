/** Colours for canvases. They work on both the light and the dark background. */

const PALETTE = ['#5b6be8', '#12a594', '#e8910c', '#d6509f', '#2f9fe0', '#7fa81e', '#9a5fdb', '#b5763c'];

export const AXIS_COLOR = '#7d8598';
export const GRID_COLOR = '#7d859826';
export const ALERT_COLOR = '#e5484d';

/**
 * Returns the colour of a series. Beyond the palette, each hue is a golden angle from the previous one, so
 * that neighbouring series look different.
 */
export function seriesColor(index: number): string {
  return PALETTE[index] ?? `hsl(${(index * 137.5) % 360} 55% 52%)`;
}
