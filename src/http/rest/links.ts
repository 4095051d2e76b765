/**
 * The pool of links. Each use begins with a login, whose reply is awaited: commands behind a failed AUTH would run as the previous
 * user. A link that fails before then has run nothing, so another is tried.
 */
import { monotonicMs } from '../../base/clock.js';
import { sleep } from '../../base/timers.js';
import { formatAddress } from '../../client/address.js';
import { dial } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { HttpError } from '../errors.js';
import type { Caller } from './access.js';
import { isSameTarget, type RestBackend, type Target } from './backend.js';
import type { Words } from './input.js';
import { MAX_PRIMARY_WAIT_S, MAX_REPLY_WAIT_S } from './limits.js';
import { Link, LinkLost } from './link.js';
import { encodeCommands, ReplyCursor } from './resp.js';

const CLIENT_NAME = 'kvasir-rest';
const MAX_IDLE_LINKS = 64;
const IDLE_MS = 10_000;
const SWEEP_MS = 500;
const RETRY_MS = 50;
const DIAL = { user: null, password: null, timeoutMs: 2000 };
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

/** The service has stopped before any command of the request was sent. */
export class Stopped extends Error {}

export class Links {
  readonly #all = new Set<Link>();
  readonly #idle: Link[] = [];
  /** Runs only while there are links. */
  #sweeper: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(private readonly backend: RestBackend) {}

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
    if (this.#idle.length >= MAX_IDLE_LINKS) link.close();
    link.enter('idle');
    if (link.state === 'idle') this.#idle.push(link);
  }

  close(): void {
    this.#isClosed = true;
    for (const link of this.#all) link.close();
  }

  async #acquireAt(choose: () => Target | null, caller: Caller, isAbandoned = () => false): Promise<Link> {
    const deadline = monotonicMs() + MAX_PRIMARY_WAIT_S * 1000;
    let isVerified = false;
    for (; !this.#isClosed && !isAbandoned() && monotonicMs() < deadline; await sleep(RETRY_MS)) {
      const target = choose();
      // Another node cannot apply protected mode to the caller, so its word alone is not enough.
      if (target !== 'local' && !isVerified) {
        await this.verify(caller);
        isVerified = true;
      }
      if (target === null) continue;
      try {
        const link = this.#takeIdle(target) ?? (await this.#open(target));
        await this.#logIn(link, caller);
        if (link.state === 'login' && isSameTarget(target, choose())) return link;
        link.close();
      } catch (error) {
        if (!(error instanceof LinkLost || error instanceof NodeError)) throw error;
      }
    }
    if (this.#isClosed) throw new Stopped();
    throw new HttpError(
      503,
      `MASTERDOWN No primary has answered within ${MAX_PRIMARY_WAIT_S} seconds. Nothing has run.`,
    );
  }

  #takeIdle(target: Target): Link | undefined {
    const at = this.#idle.findLastIndex((link) => link.state === 'idle' && isSameTarget(link.target, target));
    return at < 0 ? undefined : this.#idle.splice(at, 1)[0];
  }

  async #open(target: Target): Promise<Link> {
    const { backend } = this;
    const socket = await (target === 'local'
      ? backend.connect()
      : dial(target, { ...DIAL, tls: backend.peerTls() }));
    const link = new Link(socket, target);
    this.#all.add(link);
    this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
    socket.once('close', () => this.#forget(link));
    if (this.#isClosed) link.close();
    if (target !== 'local') return link;
    // An in-process connection needs no password for this, and a failed login would not report the ID.
    const { result: hello } = JSON.parse(
      (await askAtLogin(link, ['HELLO', '2', 'SETNAME', CLIENT_NAME])).outcome(),
    );
    link.clientId = hello[hello.indexOf('id') + 1];
    link.hasGreeted = true;
    return link;
  }

  #logIn(link: Link, { user, password, socket }: Caller): Promise<unknown> {
    const { clientId, hasGreeted } = link;
    const { remoteAddress: host = '?', remotePort: port = 0 } = socket;
    if (clientId !== undefined) this.backend.origins.set(clientId, formatAddress({ host, port }));
    link.enter('login');
    link.hasGreeted = true;
    const auth = ['AUTH', user, password];
    return askAtLogin(link, hasGreeted ? auth : ['HELLO', '2', ...auth, 'SETNAME', CLIENT_NAME]);
  }

  #forget(link: Link): void {
    this.#all.delete(link);
    if (this.#idle.includes(link)) this.#idle.splice(this.#idle.indexOf(link), 1);
    if (link.clientId !== undefined) this.backend.origins.delete(link.clientId);
    if (this.#all.size > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  #sweep(): void {
    const now = monotonicMs();
    const current = this.backend.target();
    for (const link of this.#all) {
      const age = now - link.stateSince;
      const isReplaced = current !== null && !isSameTarget(link.target, current);
      if (link.state === 'idle') {
        if (age > IDLE_MS) link.close();
      } else if (
        (isReplaced && age > FAREWELL_MS) ||
        (link.state === 'login' && age > MAX_PRIMARY_WAIT_S * 1000)
      ) {
        link.close();
      } else if (link.state === 'running' && age > MAX_REPLY_WAIT_S * 1000) {
        link.close(
          new HttpError(
            504,
            `ERR No reply within ${MAX_REPLY_WAIT_S} seconds. The request may or may not take effect.`,
          ),
        );
      }
    }
  }
}
