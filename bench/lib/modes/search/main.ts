/** `--search`: each part writes a page of its own. */
import type { ModeSettings } from '../../options.js';
import type { ServerProgram } from '../../servers/server.js';
import { documentsBench, LEAST_DOCUMENTS } from './documents.js';
import { DATASETS, vectorsBench } from './vectors.js';

const PARTS = ['documents', ...Object.keys(DATASETS)];
const LEAST_VECTORS = 100;

export async function searchBench(settings: ModeSettings, redis: () => ServerProgram | null): Promise<void> {
  const unknown = settings.only.find((name) => !PARTS.includes(name));
  if (unknown) throw new Error(`--search has no part ${unknown}: use ${PARTS.join(', ')}`);
  const parts = settings.only.length > 0 ? settings.only : PARTS;
  const least = parts.includes('documents') ? LEAST_DOCUMENTS : LEAST_VECTORS;
  if (settings.keys < least) throw new Error(`--search needs --keys of at least ${least}`);
  for (const part of parts) {
    const options = `--search --only ${part} --keys ${settings.keys} --rounds ${settings.rounds}`;
    if (part === 'documents') await documentsBench(settings, options);
    else await vectorsBench(settings, options, part, redis());
  }
}
