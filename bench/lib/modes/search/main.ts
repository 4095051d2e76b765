/** `--search`: each part writes a page of its own. */
import type { ModeSettings } from '../../options.js';
import type { ServerProgram } from '../../servers/server.js';
import { DATASETS, vectorsBench } from './vectors.js';

const PARTS = Object.keys(DATASETS);
const LEAST_VECTORS = 100;

export async function searchBench(settings: ModeSettings, redis: () => ServerProgram | null): Promise<void> {
  const unknown = settings.only.find((name) => !PARTS.includes(name));
  if (unknown) throw new Error(`--search has no part ${unknown}: use ${PARTS.join(', ')}`);
  const parts = settings.only.length > 0 ? settings.only : PARTS;
  if (settings.keys < LEAST_VECTORS) throw new Error(`--search needs --keys of at least ${LEAST_VECTORS}`);
  for (const part of parts) {
    const options = `--search --only ${part} --keys ${settings.keys} --rounds ${settings.rounds}`;
    await vectorsBench(settings, options, part, redis());
  }
}
