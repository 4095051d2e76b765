/** The process that changes a target's settings back if the tool dies. A tool that ends normally kills it. */
import { changeBack, type WatchRequest } from './temporary-settings.js';

const requests: WatchRequest[] = [];

process.title = 'kvasir import watchdog';
process.on('message', (request: WatchRequest) => {
  const { access, acceptsAnyName } = request;
  const tls = acceptsAnyName ? { ...access.tls, checkServerIdentity: () => undefined } : (access.tls ?? null);
  requests.push({ ...request, access: { ...access, tls } });
  process.send?.('watching', () => {});
});
process.on('disconnect', () =>
  Promise.all(requests.map((request) => changeBack(request, request.setting, request.before))),
);
