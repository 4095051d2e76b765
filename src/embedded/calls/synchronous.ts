/** The functions behind callSync() and callBufferSync(), and the errors with which they refuse a command. */
import { ServerError } from '../../base/server-error.js';
import type { NativeServer } from '../../native/addon.js';
import type { Caller, Refusal } from '../../native/direct.js';
import { closedError, connectionReset } from '../errors.js';
import { invalidArgument } from '../options.js';
import { REPLY_FACTORIES } from './channels.js';

export interface Callers {
  readonly text: Caller;
  readonly buffers: Caller;
  /** Closes the connections of the application, so that its next calls get new ones. */
  reset(): void;
}

type Obstacle = Exclude<Refusal, 'ended' | 'closed' | 'unsupported'> | 'worker' | 'starting';

const OBSTACLES: Record<Obstacle, string> = {
  worker: 'the server runs on a worker thread',
  starting: 'listen() has not finished',
  nested: 'it was called from inside the work of a server',
  frozen: 'the server is frozen',
  uncommitted: 'with durable-replication, the reply would have to wait for the replicas',
  pause: 'clients are paused',
  handover: "the key's slot is being handed to another node",
  throttle: 'writes are slowed until a replica or a migration has caught up',
  migrate: 'a MIGRATE is in progress',
};

export function wouldBlock(reason: Obstacle): ServerError {
  const message = `callSync() has not run the command, because ${OBSTACLES[reason]}. Use call(), which can wait.`;
  return Object.assign(new ServerError('ERR_KVASIR_WOULD_BLOCK', message), { reason });
}

function refusalError(reason: Refusal): Error {
  if (reason === 'ended') return closedError();
  if (reason === 'closed') return connectionReset();
  return reason === 'unsupported'
    ? invalidArgument('callSync() cannot run this command.')
    : wouldBlock(reason);
}

export function makeCallers(native: NativeServer): Callers {
  return {
    text: native.makeCaller(REPLY_FACTORIES, false, refusalError),
    buffers: native.makeCaller(REPLY_FACTORIES, true, refusalError),
    reset: () => native.closeDirectClients(),
  };
}
