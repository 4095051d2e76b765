/**
 * `supervised no|upstart|systemd|auto`.
 *
 * systemd is notified through the datagram socket in NOTIFY_SOCKET (sd_notify(3)): a path or, with a leading `@`, a name in the
 * abstract namespace. upstart is notified by stopping the process once.
 */

import type { Log } from '../../base/log.js';
import type { ProcessBinding } from '../../native/process.js';

export type SupervisedMode = 'no' | 'upstart' | 'systemd' | 'auto';

/** The messages to systemd, in lifecycle order. */
export const notifyMessages = {
  loading: 'STATUS=Kvasir is loading...\n',
  /** MAINPID: the service may have been started through a wrapper (npm, a shell). */
  ready: (pid: number) => `READY=1\nMAINPID=${pid}\n`,
  accepting: 'STATUS=Ready to accept connections\n',
  acceptingReadOnly:
    'STATUS=Ready to accept connections in read-only mode. Waiting for MASTER <-> REPLICA sync\n',
  stopping: 'STOPPING=1\n',
  status: (text: string) => `STATUS=${text.replace(/\n/g, ' ')}\n`,
} as const;

export interface SuperviseEnvironment {
  env: NodeJS.ProcessEnv;
  send: ProcessBinding['unixDatagramSend'];
  /** Stops this process until it gets SIGCONT. */
  stop: () => void;
}

/** The supervisor of this process. `active` is the one that was found, which may differ from the configuration. */
export class Supervisor {
  readonly active: 'none' | 'upstart' | 'systemd';
  readonly #log: Log;
  readonly #environment: SuperviseEnvironment;

  /** Detects the supervisor, notifies it of the start and logs the result, as Valkey does before daemonizing. */
  constructor(log: Log, configured: SupervisedMode, environment: SuperviseEnvironment) {
    this.#log = log;
    this.#environment = environment;
    let mode = configured;
    if (mode === 'auto') {
      if (environment.env.UPSTART_JOB !== undefined) {
        log.verbose('Upstart supervision detected.');
        mode = 'upstart';
      } else if (environment.env.NOTIFY_SOCKET !== undefined) {
        log.verbose('Systemd supervision detected.');
        mode = 'systemd';
      }
    }
    if (mode === 'upstart' && this.#startUpstart()) this.active = 'upstart';
    else if (mode === 'systemd' && this.#startSystemd()) this.active = 'systemd';
    else this.active = 'none';
  }

  /** Reports that the server accepts requests. A replica that has not synced yet is reported as read-only. */
  ready(waitingForPrimary: boolean): void {
    this.notify(waitingForPrimary ? notifyMessages.acceptingReadOnly : notifyMessages.accepting);
    this.notify(notifyMessages.ready(process.pid));
  }

  /** Notifies systemd, if it is the supervisor. */
  notify(message: string): void {
    if (this.active === 'systemd') this.#send(message);
  }

  #send(message: string): boolean {
    const socket = this.#environment.env.NOTIFY_SOCKET;
    if (socket === undefined || socket === '') {
      this.#log.warning('systemd supervision error: NOTIFY_SOCKET not found!');
      return false;
    }
    if (!/^[/@]./.test(socket) || !this.#environment.send(socket, message)) {
      this.#log.warning(`systemd supervision error: cannot send to ${socket}`);
      return false;
    }
    return true;
  }

  #startSystemd(): boolean {
    if (!this.#send(notifyMessages.loading)) return false;
    this.#log.notice(
      'Supervised by systemd. Please make sure you set appropriate values for TimeoutStartSec and TimeoutStopSec ' +
        'in your service unit.',
    );
    return true;
  }

  #startUpstart(): boolean {
    if (this.#environment.env.UPSTART_JOB === undefined) {
      this.#log.warning('upstart supervision requested, but UPSTART_JOB not found!');
      return false;
    }
    this.#log.notice('supervised by upstart, will stop to signal readiness.');
    this.#environment.stop();
    delete this.#environment.env.UPSTART_JOB;
    return true;
  }
}
