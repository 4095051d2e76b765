/**
 * The servers of test files that have ended. Jest and node:test run a file's own after-all hooks after ours, and those still
 * need the server. So it closes once its clients have gone, or when another file needs a fixed address or directory.
 */
import { openAddon } from '../../native/addon.js';
import type { EmbeddedServer } from '../server.js';
import { controlOf } from './control.js';

const IDLE_POLL_MS = 1000;
const FINISHED = Symbol.for('kvasir.finishedServers');

type Closers = Set<() => Promise<void>>;

/** Jest gives each file its own modules and globals. Only the addon is shared. */
function closers(): Closers {
  const shared = openAddon() as { [FINISHED]?: Closers };
  shared[FINISHED] ??= new Set();
  return shared[FINISHED];
}

export function closeWhenUnused(server: EmbeddedServer): void {
  const all = closers();
  const close = async () => {
    clearInterval(timer);
    await server.close().catch(() => server.close({ save: false }));
    all.delete(close);
  };
  const timer = setInterval(async () => {
    const isUsed = await controlOf(server)
      .ask('hasClients')
      .catch(() => false);
    if (!isUsed) await close();
  }, IDLE_POLL_MS).unref();
  all.add(close);
}

/** A server in this thread that has nothing to save frees its ports before this returns. */
export function closeFinishedServers(): Promise<void>[] {
  return [...closers()].map((close) => close());
}
