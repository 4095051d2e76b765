/** Crash reports of the standalone server. native/addon/crash_report.h writes the one for a fatal signal. */
import { BUILD, KVASIR_VERSION } from '../../base/version.js';
import type { Config } from '../../config/config.js';
import { debugText } from '../../config/rewrite.js';
import { openAddon } from '../../native/addon.js';
import { infoText } from '../../observability/info.js';
import type { Server } from '../../server/server.js';

const VERSION = `${KVASIR_VERSION} (commit ${BUILD.sha}${BUILD.dirty ? ', modified' : ''}, Node ${process.version}, ${process.arch})`;

export function reportFatalSignals(config: Config): void {
  const install = (): undefined => {
    openAddon().installCrashReport(config.str('logfile'), VERSION, config.bool('crash-log-enabled'));
  };
  install();
  config.onApply('crash-log-enabled', install);
}

/** The report for an exception that ends the server. */
export function logCrashReport(server: Server, error: unknown): void {
  if (!server.config.bool('crash-log-enabled')) return;
  const write = (bytes: string): void => server.log.raw('warning', Buffer.from(`\n${bytes}\n`, 'latin1'));
  write('=== KVASIR BUG REPORT START: Cut & paste starting from here ===');
  write(`Kvasir ${VERSION} crashed by an internal error`);
  write(`------ STACK TRACE ------\n${(error as Error | undefined)?.stack}`);
  write(`------ CONFIG DEBUG OUTPUT ------\n${debugText(server.config)}`);
  write(`------ INFO OUTPUT ------\n${infoText(server, ['all'])}`);
  write('=== KVASIR BUG REPORT END. Make sure to include from START to END. ===');
}
