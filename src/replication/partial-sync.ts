/** Decides whether a PSYNC can be served from the backlog. */
import type { Log } from '../base/log.js';
import type { NativeServer } from '../native/addon.js';
import type { History } from './history.js';

export interface PsyncRequest {
  id: string;
  /** The first byte that the replica lacks. */
  offset: number;
}

/**
 * Positions the client in the backlog, or logs why not and returns null. `tail` must be sent first, and `follows` counts it too.
 * `isDurable`: a node of a durable shard may resume from further back than Valkey's two IDs and backlog reach.
 */
export function seekBacklog(
  { native, history, log }: { native: NativeServer; history: History; log: Log },
  client: number,
  name: string,
  { id, offset }: PsyncRequest,
  isDurable: boolean,
): { tail: string; follows: number } | null {
  const same = id.toLowerCase() === history.id;
  const second = id.toLowerCase() === history.secondId;
  const isAncestor = isDurable && history.descendsFrom({ id, offset: offset - 1 });
  if (!same && !isAncestor && !(second && offset <= history.secondOffset)) {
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
  const tail = isDurable ? history.tailFrom(offset - 1) : '';
  const follows = state.recording ? native.replication.feedFrom(client, offset - 1 + tail.length) : -1;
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
  return { tail, follows: tail.length + follows };
}
