/** Signal handling of the standalone server. An embedded server leaves signals to its host. */
import { closeSync } from 'node:fs';
import { isatty } from 'node:tty';
import type { ShutdownWord } from '../../config/shutdown-flags.js';
import type { Server } from '../../server/server.js';

/** Logged for a second SIGINT. */
export const SECOND_SIGINT_MESSAGE = 'You insist... exiting now.';

const ignore = (): void => {};

/**
 * SIGTERM and SIGINT schedule a shutdown. Node runs the handlers from the event loop, so a signal that arrives during a long
 * command is seen after it. SIGHUP and SIGUSR2 are ignored as in Valkey, and SIGUSR1 because Node would open its inspector port.
 *
 * @param exitNow Called for a second SIGINT: exit without saving or waiting for replicas.
 */
export function installSignalHandlers(
  server: Pick<Server, 'config' | 'log' | 'loading' | 'shutdown'>,
  exitNow: () => void,
  target: NodeJS.EventEmitter = process,
): void {
  const { config, log, shutdown } = server;
  const onSignal = (signal: 'SIGTERM' | 'SIGINT'): void => {
    if (shutdown.scheduled && signal === 'SIGINT') {
      log.fromSignal('warning', SECOND_SIGINT_MESSAGE);
      exitNow();
      return;
    }
    if (server.loading) {
      log.fromSignal('warning', 'Received shutdown signal during loading, scheduling shutdown.');
      shutdown.schedule(new Set());
      return;
    }
    log.fromSignal('warning', `Received ${signal} scheduling shutdown...`);
    const words = config.flags(signal === 'SIGTERM' ? 'shutdown-on-sigterm' : 'shutdown-on-sigint');
    shutdown.schedule(new Set(words.filter((word): word is ShutdownWord => word !== 'default')));
  };
  target.on('SIGTERM', () => onSignal('SIGTERM'));
  target.on('SIGINT', () => onSignal('SIGINT'));
  target.on('SIGHUP', ignore);
  target.on('SIGUSR1', ignore);
  target.on('SIGUSR2', ignore);
}

/**
 * Closes the standard streams at exit if their terminal has hung up. Otherwise Node would try to restore the
 * terminal's settings, and abort.
 */
export function closeLostTerminalsAtExit(): void {
  const terminals = [0, 1, 2].filter((fd) => isatty(fd));
  process.on('exit', () => {
    for (const fd of terminals) if (!isatty(fd)) closeSync(fd);
  });
}
