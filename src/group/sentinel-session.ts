/** The commands of one client of `failover-sentinel-port`. */
import { createHash, timingSafeEqual } from 'node:crypto';
import { asciiLower } from '../base/bytes.js';
import { globMatch } from '../base/glob.js';
import {
  ErrorReply,
  encodeReply,
  NO_REPLY,
  OK,
  PushReply,
  type Reply,
  type RespVersion,
  Status,
  SYNTAX_ERROR,
} from '../base/reply.js';
import { VALKEY_VERSION } from '../base/version.js';
import type { Config } from '../config/config.js';
import type { Transport } from './addresses.js';
import type { GroupCommands } from './commands.js';
import { type PortStats, UNKNOWN_PRIMARY } from './sentinel.js';

/** The most bytes in the names of a client's channels, and in those of its patterns. */
const SUBSCRIPTION_BYTES = 4096;
const NO_AUTH = new ErrorReply('NOAUTH Authentication required.');
const WHILE_SUBSCRIBED = /^(p?(un)?subscribe|ping|quit)$/;

/** The least and the most arguments after the name of each command. */
const ARGUMENTS = new Map<string, readonly [number, number]>([
  ['auth', [1, 2]],
  ['client', [1, Infinity]],
  ['client|capa', [1, Infinity]],
  ['client|getname', [0, 0]],
  ['client|id', [0, 0]],
  ['client|no-evict', [1, 1]],
  ['client|no-touch', [1, 1]],
  ['client|setinfo', [2, 2]],
  ['client|setname', [1, 1]],
  ['client|tracking', [1, Infinity]],
  ['hello', [0, Infinity]],
  ['info', [0, Infinity]],
  ['ping', [0, 1]],
  ['psubscribe', [1, Infinity]],
  ['punsubscribe', [0, Infinity]],
  ['quit', [0, Infinity]],
  ['role', [0, 0]],
  ['sentinel', [1, Infinity]],
  ['sentinel|ckquorum', [1, 1]],
  ['sentinel|failover', [1, 2]],
  ['sentinel|get-master-addr-by-name', [1, 1]],
  ['sentinel|get-primary-addr-by-name', [1, 1]],
  ['sentinel|master', [1, 1]],
  ['sentinel|masters', [0, 0]],
  ['sentinel|myid', [0, 0]],
  ['sentinel|primaries', [0, 0]],
  ['sentinel|primary', [1, 1]],
  ['sentinel|replicas', [1, 1]],
  ['sentinel|sentinels', [1, 1]],
  ['sentinel|slaves', [1, 1]],
  ['subscribe', [1, Infinity]],
  ['unsubscribe', [0, Infinity]],
]);

export interface SentinelHost {
  readonly config: Config;
  readonly commands: GroupCommands;
  /** Anyone may run any command on the data port. */
  isUnrestricted(): boolean;
}

interface Client extends Transport {
  readonly id: number;
  write(bytes: string): void;
  end(): void;
}

const digest = (text: string): Buffer => createHash('sha256').update(text, 'latin1').digest();

export class SentinelSession {
  readonly #channels = new Set<string>();
  readonly #patterns = new Set<string>();
  /** The port had no password when the client connected. */
  readonly #wasOpen: boolean;
  #hasLoggedIn = false;
  #resp: RespVersion = 2;
  #name = '';

  constructor(
    private readonly host: SentinelHost,
    private readonly client: Client,
    private readonly stats: () => PortStats,
  ) {
    this.#wasOpen = this.#password === '';
  }

  run(args: readonly string[]): void {
    const depth = /^(client|sentinel)$/i.test(args[0]!) && args.length > 1 ? 2 : 1;
    const name = asciiLower(args.slice(0, depth).join('|'));
    const reply = this.#refusalOf(name, args, depth) ?? this.#execute(name, args);
    if (reply !== UNKNOWN_PRIMARY) this.#send(reply);
    if (reply === UNKNOWN_PRIMARY || name === 'quit') this.client.end();
  }

  deliver(channel: string, message: string): void {
    if (this.#channels.has(channel)) this.#send(new PushReply(['message', channel, message]));
    for (const pattern of this.#patterns)
      if (globMatch(pattern, channel)) this.#send(new PushReply(['pmessage', pattern, channel, message]));
  }

  get #password(): string {
    return this.host.config.str('failover-sentinel-password');
  }

  get #isAdmitted(): boolean {
    return this.#hasLoggedIn || this.#wasOpen || this.#password === '';
  }

  get #subscriptions(): number {
    return this.#channels.size + this.#patterns.size;
  }

  get isSubscribed(): boolean {
    return this.#subscriptions > 0;
  }

  get #isOnlySubscriber(): boolean {
    return this.#resp === 2 && this.#subscriptions > 0;
  }

  #send(reply: Reply): void {
    this.client.write(encodeReply(reply, this.#resp));
  }

  #refusalOf(name: string, args: readonly string[], depth: number): ErrorReply | null {
    const range = args[0]!.includes('|') ? undefined : ARGUMENTS.get(name);
    const count = args.length - depth;
    if (range === undefined)
      return new ErrorReply(
        `ERR unknown ${depth === 1 ? 'command' : 'subcommand'} '${args[depth - 1]!.slice(0, 128)}'`,
      );
    if (count < range[0] || count > range[1])
      return new ErrorReply(`ERR wrong number of arguments for '${name}' command`);
    if (!this.#isAdmitted && !['auth', 'hello', 'quit'].includes(name)) return NO_AUTH;
    if (this.#isOnlySubscriber && !WHILE_SUBSCRIBED.test(name))
      return new ErrorReply(
        `ERR Can't execute '${name}': only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT are allowed in this context`,
      );
    if (name === 'sentinel|failover' && !this.#hasLoggedIn && !this.host.isUnrestricted())
      return new ErrorReply('NOPERM Log in with failover-sentinel-password, or send this to the data port.');
    return null;
  }

  #execute(name: string, args: readonly string[]): Reply {
    const { commands, config } = this.host;
    const rest = args.slice(1);
    switch (name) {
      case 'auth':
        if (rest.length === 1 && this.#password === '')
          return new ErrorReply(
            'ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?',
          );
        return this.#logIn(rest.at(-2) ?? 'default', rest.at(-1)!);
      case 'hello':
        return this.#hello(rest);
      case 'client|getname':
        return this.#name || null;
      case 'client|id':
        return this.client.id;
      case 'client|setname':
        this.#name = args[2]!;
        return OK;
      // Clients send a Sentinel their usual handshake. This port has no keys to track or touch, evicts no client, and redirects none.
      case 'client|no-evict':
      case 'client|no-touch':
      case 'client|tracking':
        return /^(on|off)$/i.test(args[2]!) ? OK : SYNTAX_ERROR;
      case 'client|capa':
      case 'client|setinfo':
      case 'quit':
        return OK;
      case 'info':
        return commands.sentinelInfo(rest, this.client, this.stats());
      case 'ping':
        return this.#isOnlySubscriber ? ['pong', rest[0] ?? ''] : (rest[0] ?? new Status('PONG'));
      case 'role':
        return ['sentinel', [config.str('failover-group')]];
      case 'subscribe':
        return this.#subscribe(name, this.#channels, rest);
      case 'psubscribe':
        return this.#subscribe(name, this.#patterns, rest);
      case 'unsubscribe':
        return this.#unsubscribe(name, this.#channels, rest);
      case 'punsubscribe':
        return this.#unsubscribe(name, this.#patterns, rest);
      default:
        return commands.sentinel(args, this.client);
    }
  }

  #logIn(user: string, password: string): Reply {
    const isOpen = this.#password === '';
    if (user !== 'default' || !(isOpen || timingSafeEqual(digest(password), digest(this.#password))))
      return new ErrorReply('WRONGPASS invalid username-password pair or user is disabled.');
    this.#hasLoggedIn = !isOpen;
    return OK;
  }

  #hello([version = `${this.#resp}`, ...options]: readonly string[]): Reply {
    if (version !== '2' && version !== '3') return new ErrorReply('NOPROTO unsupported protocol version');
    let name = this.#name;
    while (options.length > 0) {
      const option = asciiLower(options.shift()!);
      if (option === 'setname' && options.length >= 1) name = options.shift()!;
      else if (option === 'auth' && options.length >= 2) {
        const reply = this.#logIn(options.shift()!, options.shift()!);
        if (reply !== OK) return reply;
      } else return SYNTAX_ERROR;
    }
    if (!this.#isAdmitted) return NO_AUTH;
    this.#name = name;
    this.#resp = version === '2' ? 2 : 3;
    const fields = {
      server: 'valkey',
      version: VALKEY_VERSION,
      proto: this.#resp,
      id: this.client.id,
      mode: 'sentinel',
      modules: [],
    };
    return new Map<Reply, Reply>(Object.entries(fields));
  }

  #subscribe(command: string, held: Set<string>, names: readonly string[]): Reply {
    if ([...new Set([...held, ...names])].join().length > SUBSCRIPTION_BYTES)
      return new ErrorReply('ERR too many subscriptions');
    for (const name of names) {
      // A slice would keep the client's whole input in memory.
      held.add(Buffer.from(name, 'latin1').toString('latin1'));
      this.#send(new PushReply([command, name, this.#subscriptions]));
    }
    return NO_REPLY;
  }

  #unsubscribe(command: string, held: Set<string>, names: readonly string[]): Reply {
    if (names.length + held.size === 0) return new PushReply([command, null, this.#subscriptions]);
    for (const name of names.length > 0 ? names : [...held]) {
      held.delete(name);
      this.#send(new PushReply([command, name, this.#subscriptions]));
    }
    return NO_REPLY;
  }
}
