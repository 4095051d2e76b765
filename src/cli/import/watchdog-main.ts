/** The process that turns `import-mode` off if the importer dies. An importer that ends normally kills it. */
import type { Endpoint } from '../access.js';
import { endImportMode } from './import-mode.js';

const targets: Endpoint[] = [];

process.title = 'kvasir import watchdog';
process.on('message', (target: Endpoint) => {
  targets.push(target);
  process.send?.('watching', () => {});
});
process.on('disconnect', () => Promise.all(targets.map(endImportMode)));
