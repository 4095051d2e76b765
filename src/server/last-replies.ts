/** A reply may carry a job that has left its list. So a node that stops waits until its clients have theirs. */
import type { NativeServer } from '../native/addon.js';
import type { Departure } from '../shard/host.js';
import type { DatabasePorts } from './database-ports.js';

export function withLastReplies(
  departure: Departure,
  { reactor }: NativeServer,
  ports: DatabasePorts,
): Departure {
  /** Ends the clients that a stop would cut off. Returns whether one of them, or a relayed one, still has replies to take. */
  const finishClients = (): boolean => reactor.dismissSlowReaders() || reactor.routedClients().relayed > 0;
  return {
    begin: (failover) => {
      ports.setSuspended(true);
      reactor.drainRoutedClients();
      departure.begin(failover);
    },
    isDone: () => departure.isDone() && !finishClients(),
    isNeeded: () => departure.isNeeded() || finishClients(),
    cancel: () => {
      ports.setSuspended(false);
      departure.cancel();
    },
  };
}
