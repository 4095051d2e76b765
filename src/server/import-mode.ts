/** Ends `import-mode` when the client in `import-mode-client` has gone, so that a killed tool does not suspend expiry for good. */
import type { Log } from '../base/log.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';

export function endAbandonedImportMode(config: Config, native: NativeServer, log: Log): void {
  const client = config.int('import-mode-client');
  if (client === 0 || native.reactor.describeClient(client) !== '') return;
  if (config.bool('import-mode')) log.notice(`Client ${client} has disconnected, so import-mode has ended.`);
  const settings = [
    ['import-mode', 'no'],
    ['import-mode-client', '0'],
  ] as const;
  config.set(settings, { loading: false, local: true });
}
