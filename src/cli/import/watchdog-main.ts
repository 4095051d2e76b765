/** The process that turns `import-mode` off if the importer dies. An importer that ends normally kills it. */
import type { Endpoint } from '../access.js';
import { endImportMode, type WatchRequest } from './import-mode.js';

const targets: Endpoint[] = [];

process.title = 'kvasir import watchdog';
process.on('message', ({ address, access, acceptsAnyName }: WatchRequest) => {
  const tls = acceptsAnyName ? { ...access.tls, checkServerIdentity: () => undefined } : (access.tls ?? null);
  targets.push({ address, access: { ...access, tls } });
  process.send?.('watching', () => {});
});
process.on('disconnect', () => Promise.all(targets.map(endImportMode)));
