/** The process that ends import-mode on a target if the importer dies. An importer that ends normally kills it. */
import { endImportMode, type WatchRequest } from './import-mode.js';

const requests: WatchRequest[] = [];

process.title = 'kvasir import watchdog';
process.on('message', (request: WatchRequest) => {
  const { access, acceptsAnyName } = request;
  const tls = acceptsAnyName ? { ...access.tls, checkServerIdentity: () => undefined } : (access.tls ?? null);
  requests.push({ ...request, access: { ...access, tls } });
  process.send?.('watching', () => {});
});
process.on('disconnect', () =>
  Promise.allSettled(requests.map((request) => endImportMode(request, request.rewrites))),
);
