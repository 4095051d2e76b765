/** The entry point of a node of `kvasir cluster start`: kvasir-server with an IPC channel to its supervisor. */
import { STOP_RETRY_MS } from './node-process.js';

/** A node must not outlive a supervisor that was killed. */
function shutDown(): void {
  process.kill(process.pid, 'SIGTERM');
  setTimeout(shutDown, STOP_RETRY_MS).unref();
}

await import('../../heap.js');
const { serverMain } = await import('../../server.js');
await serverMain(process.argv, async (start) => {
  await (await import('../../process/program.js')).serve(start);
  process.once('disconnect', shutDown);
  process.send?.('ready', (error: Error | null) => error && shutDown());
});
