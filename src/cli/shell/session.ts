/**
 * Runs one command at a time and prints what the server sends. The user, database and protocol carry over to the next
 * connection after a redirect or a disconnection. A command whose reply was lost is never sent again.
 */

import { ReplyError } from '../../base/reply-reader.js';
import { asRedirection } from '../../base/whole-databases.js';
import { type Address, formatAddress, parseAddress } from '../../client/address.js';
import { type Access, type Argument, Connection } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { deniesDatabase, selectDatabase } from '../../client/select.js';
import { FRAMES, type Frame, itemsOf, textOf, typeOf } from './frame.js';
import { Subscriptions } from './subscriptions.js';

export interface SessionSettings {
  address: Address;
  access: Access;
  /** Undefined leaves it to the login, which selects 0, or the user's own under `acl-select-database`. */
  database: number | undefined;
  protocol: number;
  readonly followRedirects: boolean;
  /** Print RESP3 pushes other than pub/sub, such as invalidations. */
  readonly showPushes: boolean;
}

export interface SessionOutput {
  /**
   * @param command the first two words of the request in lower case, or '' for a message
   * @returns a promise if reading must pause until the output has drained
   */
  print(frame: Frame, command: string): Promise<unknown> | undefined;
  onRedirect?(slot: string, address: Address): void;
  /** Called if the connection breaks after SUBSCRIBE or MONITOR. */
  onStreamLost(error: NodeError): void;
}

interface Redirect {
  readonly ask: boolean;
  /** Empty for a redirect to a primary. */
  readonly slot: string;
  readonly address: Address;
}

const MAX_REDIRECTS = 16;
/** After these, requests and replies no longer pair up. */
const UNSUPPORTED = /^(p?sync|client reply (off|skip))( |$)/;
/**
 * These commands can replace a wrong login, protocol or database, so they run even if the session's settings
 * cannot be applied.
 */
const SETUP_COMMANDS = ['auth', 'hello', 'select'];
const MONITOR_LINE = /^\d+\.\d+ \[/;

export class Session {
  readonly #settings: SessionSettings;
  #connection: Connection<Frame> | null = null;
  /** Whether the connection has the protocol and database of the settings. */
  #configured = false;
  #askedForRedirects: Connection<Frame> | null = null;
  #subscriptions = new Subscriptions();
  #monitoring = false;
  #watching = false;
  /** The user may not use database 0, so the login may have selected another. */
  #isDeniedZero = false;
  /** The commands queued since MULTI; null outside a transaction. */
  #queued: (readonly Argument[])[] | null = null;
  /** Handles the reply to the running command before the messages that follow it. */
  #onReply: ((frame: Frame) => void) | null = null;

  constructor(
    settings: SessionSettings,
    private readonly output: SessionOutput,
  ) {
    this.#settings = { ...settings };
  }

  /** Whether the server sends messages: after SUBSCRIBE or MONITOR. */
  get streaming(): boolean {
    return this.#monitoring || this.#subscriptions.active;
  }

  get connected(): boolean {
    return this.#connection !== null;
  }

  /** Undefined if only the server knows. */
  get database(): number | undefined {
    return this.#settings.database ?? (this.#isDeniedZero ? undefined : 0);
  }

  get prompt(): string {
    if (this.#connection === null) return 'not connected> ';
    const { address, database } = this.#settings;
    return [
      formatAddress(address),
      database ? `[${database}]` : '',
      this.#queued === null ? '' : '(TX)',
      this.#subscriptions.active ? '(subscribed mode)' : '',
      '> ',
    ].join('');
  }

  /** Replaces the connection with one that has the session's settings. @throws NodeError */
  async connect(address = this.#settings.address): Promise<Connection<Frame>> {
    this.close();
    this.#settings.address = address;
    const connection = await this.#open(this.#settings.access);
    await this.#configure(connection);
    return connection;
  }

  /** Also abandons a transaction and ends all subscriptions. */
  close(): void {
    this.#connection?.close();
    this.#connection = null;
    this.#endStreaming();
    this.#endTransaction();
  }

  /** Returns false for an error reply. @throws ToolError if the command was not sent or its reply was lost */
  async execute(args: readonly Argument[]): Promise<boolean> {
    const name = leadingWords(args, 1);
    this.#checkSendable(name, args);
    // The stored password may be the reason why there is no connection.
    const skipLogin = this.#connection === null && name === 'auth';
    const { access } = this.#settings;
    const connection =
      this.#connection ?? (await this.#open(skipLogin ? { ...access, password: null } : access));
    if (!this.#configured && (!SETUP_COMMANDS.includes(name) || args.length === 1))
      await this.#configure(connection);
    await this.#askForRedirects(connection);
    try {
      const succeeded = await this.#send(connection, args, MAX_REDIRECTS);
      if (skipLogin && !succeeded) this.close();
      return succeeded;
    } catch (error) {
      if (name === 'shutdown' && error instanceof NodeError) return true;
      throw error;
    }
  }

  #checkSendable(name: string, args: readonly Argument[]): void {
    const unsupported = UNSUPPORTED.exec(leadingWords(args, 3))?.[1];
    if (unsupported !== undefined) throw new ToolError(`kvasir cli cannot run ${unsupported.toUpperCase()}.`);
    if (this.#queued !== null && name.endsWith('subscribe')) {
      throw new ToolError(`kvasir cli cannot run ${name.toUpperCase()} in a transaction.`);
    }
    if (this.#connection !== null || (this.#queued === null && !this.#watching)) return;
    // On a new connection, the remaining commands would run outside the transaction, or without its WATCH.
    if (!['exec', 'discard', 'reset'].includes(name)) {
      throw new ToolError(
        'Not sent: the connection was lost after MULTI or WATCH. DISCARD ends the transaction.',
      );
    }
    this.#endTransaction();
    throw new ToolError('The transaction was discarded when the connection was lost.');
  }

  async #send(
    connection: Connection<Frame>,
    args: readonly Argument[],
    redirectsLeft: number,
  ): Promise<boolean> {
    const name = leadingWords(args, 1);
    let redirect = null as Redirect | null;
    this.#subscriptions.expect(name, args.length - 1);
    this.#onReply = (frame) => {
      if (redirectsLeft > 0) redirect = this.#redirectOf(frame);
      if (redirect !== null) return;
      this.#track(args, frame);
      this.#print(frame, leadingWords(args, 2));
    };
    const reply = await connection.request(args, 0).catch((error: unknown) => {
      this.#onReply = null;
      // The transaction may have run, so it must not be reported as discarded.
      if (name === 'exec') this.#endTransaction();
      throw error;
    });
    if (redirect === null) return !(reply instanceof ReplyError);
    return this.#send(await this.#follow(redirect), args, redirectsLeft - 1);
  }

  /** Watched keys, queued commands and subscriptions cannot move to another node, so they prevent a redirect. */
  #redirectOf(frame: Frame): Redirect | null {
    if (!this.#settings.followRedirects || !(frame instanceof ReplyError)) return null;
    if (this.#watching || this.#queued?.length || this.streaming) return null;
    const [, kind, slot = '', endpoint = ''] =
      /^(MOVED|ASK|REDIRECT) (?:(\d+) )?(\S+)$/.exec(asRedirection(frame.message)) ?? [];
    const address = parseAddress(/^:\d+$/.test(endpoint) ? this.#settings.address.host + endpoint : endpoint);
    return address === null ? null : { ask: kind === 'ASK', slot, address };
  }

  async #follow({ ask, slot, address }: Redirect): Promise<Connection<Frame>> {
    this.output.onRedirect?.(slot, address);
    const queued = this.#queued;
    const previous = this.#settings.address;
    try {
      const connection = await this.connect(address);
      if (ask) await connection.ask(['ASKING']);
      if (queued !== null) await connection.ask(['MULTI']);
      return connection;
    } catch (error) {
      this.close();
      this.#settings.address = previous;
      throw error;
    } finally {
      this.#queued = queued;
    }
  }

  async #open(access: Access): Promise<Connection<Frame>> {
    const connection = await Connection.openWith(this.#settings.address, access, FRAMES);
    connection.onPush = (frame) => this.#onFrame(frame);
    connection.onClose = (error) => {
      if (this.#connection !== connection) return;
      const wasListening = this.streaming && this.#onReply === null;
      this.#connection = null;
      this.#endStreaming();
      if (wasListening) this.output.onStreamLost(error);
    };
    this.#connection = connection;
    this.#configured = false;
    return connection;
  }

  async #configure(connection: Connection<Frame>): Promise<void> {
    const { protocol, database } = this.#settings;
    if (protocol !== 2) await connection.ask(['HELLO', protocol]);
    this.#configured = (await selectDatabase(connection, database)) !== 'needs-login';
  }

  /** Outside a cluster, a replica redirects only clients that have asked for it. Older servers refuse the request. */
  async #askForRedirects(connection: Connection<Frame>): Promise<void> {
    if (!this.#settings.followRedirects || this.#askedForRedirects === connection) return;
    if (this.#queued !== null || this.streaming) return;
    const reply = await connection.request(['CLIENT', 'CAPA', 'redirect']);
    if (!(reply instanceof ReplyError && reply.message.startsWith('NOAUTH')))
      this.#askedForRedirects = connection;
  }

  /** Returns whether the frame is a message and not a reply. */
  #onFrame(frame: Frame): boolean {
    const monitored = this.#monitoring && typeOf(frame) === '+' && MONITOR_LINE.test(textOf(frame));
    const kind = monitored ? 'message' : this.#subscriptions.classify(frame, this.#settings.protocol);
    if (kind === 'reply') {
      this.#onReply?.(frame);
      this.#onReply = null;
    } else if (kind === 'message' || this.#settings.showPushes) {
      this.#print(frame, '');
    }
    return kind !== 'reply';
  }

  #print(frame: Frame, command: string): void {
    const drained = this.output.print(frame, command);
    if (drained === undefined) return;
    const socket = this.#connection?.socket.pause();
    void drained.then(() => socket?.resume());
  }

  /** Updates the tracked state of the connection after a command. */
  #track(args: readonly Argument[], reply: Frame): void {
    const name = leadingWords(args, 1);
    const queued = this.#queued;
    const failed = reply instanceof ReplyError;
    if (queued !== null && name === 'exec') {
      this.#endTransaction();
      for (const [i, result] of itemsOf(reply).entries()) this.#track(queued[i] ?? [], result);
    } else if (queued !== null && (failed || textOf(reply) === 'QUEUED')) {
      // Record a refused command too. It has aborted the transaction, and a non-empty queue prevents a
      // redirect, which would start the transaction afresh on another node.
      queued.push(args);
    } else if (!failed) {
      this.#applyEffect(name, args);
    } else if (name === 'select' && Number(args[1]) === 0) {
      this.#isDeniedZero = deniesDatabase(reply);
    }
  }

  #applyEffect(name: string, args: readonly Argument[]): void {
    const settings = this.#settings;
    const logIn = (user?: Argument, password?: Argument): void => {
      const text = (arg?: Argument): string | null => (arg === undefined ? null : wordOf(arg));
      settings.access = { ...settings.access, user: text(user), password: text(password) };
    };
    switch (name) {
      case 'select':
        settings.database = Number(args[1]);
        break;
      case 'auth':
        logIn(args.length > 2 ? args[1] : undefined, args.at(-1));
        break;
      case 'hello': {
        settings.protocol = Number(args[1] ?? settings.protocol);
        const at = args.findIndex((arg, i) => i % 2 === 0 && leadingWords([arg], 1) === 'auth');
        if (at > 0) logIn(args[at + 1], args[at + 2]);
        break;
      }
      case 'multi':
        this.#queued = [];
        break;
      case 'watch':
        this.#watching = true;
        break;
      case 'unwatch':
      case 'discard':
        this.#endTransaction();
        break;
      case 'monitor':
        this.#monitoring = true;
        break;
      case 'reset':
        this.#endTransaction();
        this.#endStreaming();
        settings.database = undefined;
        settings.protocol = 2;
        logIn();
    }
  }

  #endTransaction(): void {
    this.#queued = null;
    this.#watching = false;
  }

  #endStreaming(): void {
    this.#subscriptions = new Subscriptions();
    this.#monitoring = false;
  }
}

function wordOf(arg: Argument, maxLength?: number): string {
  return typeof arg === 'object' ? arg.toString('latin1', 0, maxLength) : `${arg}`.slice(0, maxLength);
}

/** In lower case, for comparing with command names. */
function leadingWords(args: readonly Argument[], count: number): string {
  return args
    .slice(0, count)
    .map((arg) => wordOf(arg, 32).toLowerCase())
    .join(' ');
}
