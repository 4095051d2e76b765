/** The entry point of a node of `kvasir cluster start`: kvasir-server with an IPC channel to its supervisor. */
import { launchServer } from '../../launch/launch.js';
import { STOP_RETRY_MS } from './stop-retry.js';

/** A node must not outlive a supervisor that was killed. */
function shutDown(): void {
  process.kill(process.pid, 'SIGTERM');
  setTimeout(shutDown, STOP_RETRY_MS).unref();
}

launchServer(() => {
  process.once('disconnect', shutDown);
  process.send?.('ready', (error: Error | null) => error && shutDown());
});
