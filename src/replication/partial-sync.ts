/** Decides whether a PSYNC can be served from the backlog. */
import type { Log } from '../base/log.js';
import type { NativeServer } from '../native/addon.js';
import type { History } from './history.js';

export interface PsyncRequest {
  id: string;
  /** The first byte that the replica lacks. */
  offset: number;
}

/** Positions the client in the backlog and returns the number of bytes that follow, or logs why not and returns null. */
export function seekBacklog(
  { native, history, log }: { native: NativeServer; history: History; log: Log },
  client: number,
  name: string,
  { id, offset }: PsyncRequest,
): number | null {
  const same = id.toLowerCase() === history.id;
  const second = id.toLowerCase() === history.secondId;
  if (!same && !(second && offset <= history.secondOffset)) {
    if (id[0] === '?') {
      log.notice(`Full resync requested by replica ${name}`);
    } else if (!second) {
      log.notice(
        'Partial resynchronization not accepted: Replication ID mismatch (Replica asked for ' +
          `'${id}', my replication IDs are '${history.id}' and '${history.secondId}')`,
      );
    } else {
      log.notice(
        `Partial resynchronization not accepted: Requested offset for second ID was ${offset}, but I can reply up to ` +
          `${history.secondOffset}`,
      );
    }
    return null;
  }
  const state = native.replication.state();
  const follows = state.recording ? native.replication.feedFrom(client, offset - 1) : -1;
  if (follows < 0) {
    const why = state.recording
      ? `Replica request was ${id}:${offset}, and I can only reply with the range [${state.firstOffset + 1}, ` +
        `${state.firstOffset + 1 + state.length}]`
      : `Replica request was: ${id}:${offset}`;
    log.notice(`Unable to partial resync with replica ${name} for lack of backlog (${why}).`);
    if (offset > state.offset) {
      log.warning(
        `Warning: replica ${name} tried to PSYNC with an offset (${offset}) that is greater than the primary ` +
          `replication offset (${state.offset})`,
      );
    }
    return null;
  }
  return follows;
}
