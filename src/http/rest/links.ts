/**
 * Hands out links. Each use begins with a login, whose reply is awaited: commands behind a failed AUTH would run as the previous
 * user. A link that fails before then has run nothing, so another is tried.
 */
import { monotonicMs } from '../../base/clock.js';
import { Deadline } from '../../base/deadline.js';
import { sleep } from '../../base/timers.js';
import { NodeError } from '../../client/errors.js';
import { HttpError } from '../errors.js';
import { ConnectionPool, isSameTarget, Stopped, type Target } from '../pool.js';
import type { Caller } from './access.js';
import type { RestBackend } from './backend.js';
import { NoPrimary, RETRY_MS } from './failover.js';
import type { Words } from './input.js';
import { MAX_PRIMARY_WAIT_S, MAX_REPLY_WAIT_S } from './limits.js';
import { Link, LinkLost } from './link.js';
import { encodeCommands, ReplyCursor } from './resp.js';

/** A group's nodes know these connections by it (native/core/engine/cluster/group.h). */
const CLIENT_NAME = 'kvasir-rest';
/** A former primary may still answer what it has run. */
const FAREWELL_MS = 2000;

async function askAtLogin(link: Link, words: Words): Promise<ReplyCursor> {
  const reply = new ReplyCursor(await link.ask(encodeCommands([words])));
  if (!reply.isAtError) return reply;
  link.close();
  const message = reply.line();
  // That error quotes the arguments.
  if (message.startsWith('ERR unknown command'))
    throw new HttpError(503, `ERR rest-port needs the command ${words[0]}, which was renamed.`);
  throw new HttpError(message.startsWith('WRONGPASS') ? 401 : 503, message);
}

async function greet(link: Link): Promise<number> {
  const { result: hello } = JSON.parse(
    (await askAtLogin(link, ['HELLO', '2', 'SETNAME', CLIENT_NAME])).outcome(),
  );
  link.hasGreeted = true;
  return hello[hello.indexOf('id') + 1];
}

function logIn(link: Link, { user, password }: Caller): Promise<unknown> {
  const { hasGreeted } = link;
  link.enter('login');
  link.hasGreeted = true;
  const auth = ['AUTH', user, password];
  return askAtLogin(link, hasGreeted ? auth : ['HELLO', '2', ...auth, 'SETNAME', CLIENT_NAME]);
}

function closeIfOverdue(link: Link, primary: Target | null): void {
  const { state } = link;
  const now = monotonicMs();
  const age = now - link.stateSince;
  const isReplaced = state !== 'idle' && primary !== null && !isSameTarget(link.target, primary);
  link.replacedAt = isReplaced ? (link.replacedAt ?? now) : null;
  const farewellSince = state === 'running' ? (link.replacedAt ?? now) : link.stateSince;
  if (
    (isReplaced && (state === 'subscribed' || now - farewellSince > FAREWELL_MS)) ||
    (state === 'login' && age > MAX_PRIMARY_WAIT_S * 1000)
  ) {
    link.close();
  } else if (state === 'running' && age > MAX_REPLY_WAIT_S * 1000) {
    link.close(
      new HttpError(
        504,
        `ERR No reply within ${MAX_REPLY_WAIT_S} seconds. The request may or may not take effect.`,
      ),
    );
  }
}

export class Links {
  readonly #pool: ConnectionPool<Link>;

  constructor(private readonly backend: RestBackend) {
    this.#pool = new ConnectionPool(backend, {
      dialMs: 2000,
      idleMs: 10_000,
      maxIdle: 64,
      sweepMs: 500,
      wrap: (socket, target) => new Link(socket, target),
      greet,
      inspect: (link) => closeIfOverdue(link, backend.target()),
    });
  }

  /** @throws HttpError unless this server accepts the caller's password. */
  async verify(caller: Caller): Promise<void> {
    this.release(await this.#acquireAt(() => 'local', caller));
  }

  /**
   * A link to where commands run, logged in as the caller. It must be released or closed.
   * @param isAbandoned ends the wait for a primary
   * @throws HttpError
   */
  acquire(caller: Caller, isAbandoned = () => caller.socket.destroyed): Promise<Link> {
    return this.#acquireAt(() => this.backend.target(), caller, isAbandoned);
  }

  release(link: Link): void {
    link.enter('idle');
    this.#pool.release(link);
  }

  close(): void {
    this.#pool.close();
  }

  async #acquireAt(choose: () => Target | null, caller: Caller, isAbandoned = () => false): Promise<Link> {
    const deadline = new Deadline(MAX_PRIMARY_WAIT_S * 1000);
    let isVerified = false;
    for (; !this.#pool.isClosed && !isAbandoned() && !deadline.hasPassed; await sleep(RETRY_MS)) {
      const target = choose();
      // Another node cannot apply protected mode to the caller, so its word alone is not enough.
      if (target !== 'local' && !isVerified) {
        await this.verify(caller);
        isVerified = true;
      }
      if (target === null) continue;
      try {
        const link = await this.#pool.acquire(target, caller.socket);
        await logIn(link, caller);
        if (link.state === 'login' && isSameTarget(target, choose())) return link;
        link.close();
      } catch (error) {
        if (!(error instanceof LinkLost || error instanceof NodeError)) throw error;
      }
    }
    throw this.#pool.isClosed ? new Stopped() : new NoPrimary();
  }
}
