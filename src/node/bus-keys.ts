/**
 * Which keys open the bus of a cluster or a group.
 *
 * A node offers its current keys, those of `primaryauth` and `requirepass`, and its stored ones, which were current before.
 * It drops the stored ones once every member has reported one of our current keys as a current key of its own. Of two nodes,
 * the one that changed its keys last drops only on a report that is still true, so they always keep a key in common.
 * A stored key admits members only. A node that starts with none of its current keys in its file may be a clone, and
 * withholds the stored ones until it has passed the check of clone-check.ts.
 * `cluster-bus-password` replaces all of this.
 */

import type { Acl } from '../acl/acl.js';
import { DEFAULT_USER, hashPassword } from '../acl/user.js';
import { isLoopback } from '../base/announced.js';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { InfoField } from '../base/info-field.js';
import type { Log } from '../base/log.js';
import { keyOf, MAX_KEYS, NO_PASSWORD } from '../bus/bus-password.js';
import type { BusSockets, SocketRules } from '../bus/bus-sockets.js';
import type { BusMember } from '../bus/key-survey.js';
import type { LinkRules } from '../bus/keyed-links.js';
import type { Config } from '../config/config.js';
import { CloneCheck } from './clone-check.js';
import { KeyFile, type StoredKeys } from './key-file.js';
import { isPlaceParameter, NOWHERE, OwnPlace, type Place } from './place.js';

/** In ms. */
const REVIEW_PERIOD = 200;
/** The members that keep a stored key valid are logged at most this often, in ms, and only if they have changed. */
const WARNING_PERIOD = 3000;
const MAX_LOGGED_MEMBERS = 10;

const NO_KEY =
  'This node has no password to prove on the bus, because its users have only ACL rules. ' +
  'Give primaryauth or requirepass the password of the other nodes, or set cluster-bus-password on every node.';

/** The hashes of an ACL user's passwords; null if it needs none. */
export type PasswordsOf = (user: string) => readonly string[] | null;

export interface Logins {
  readonly passwordsOf: PasswordsOf;
  /** Whether the user may run PSYNC. */
  readonly mayReplicate: (user: string) => boolean;
  /** Each is called after every change of the default user. */
  readonly onDefaultUser: Set<() => void>;
}

export function loginsOf(acl: Acl): Logins {
  return {
    passwordsOf: (name) => acl.passwordsOf(name),
    mayReplicate: (name) => acl.allows(name, 'psync'),
    onDefaultUser: acl.onDefaultUser,
  };
}

export interface BusKeyDependencies extends Logins {
  readonly config: Config;
  readonly log: Log;
  readonly boundary: ErrorBoundary;
}

/** What differs between a cluster and a group. */
export interface BusOwner extends Pick<LinkRules, 'isMember' | 'senderOf'> {
  myId(): string;
  /** Without this node. */
  members(): BusMember[];
  /** The host in `failover-peers` at which this node has answered; null if there is none yet. */
  listedHost?(): string | null;
  /** The path of nodes.conf or group.conf; null on a server that keeps no files. */
  path(): string | null;
  /** Follows the warning about a refused link. */
  readonly hint: string;
  /** The command that removes a member. */
  readonly forget: string;
  /** Called when the stored keys have been dropped, which may change `needsNoOpenBus`. */
  dropped?(): void;
}

/** `cluster-bus-password` is set, and admits no node without a password. */
export function hasOwnBusPassword(config: Config): boolean {
  const words = config.value('cluster-bus-password');
  return words.length > 0 && !words.includes(NO_PASSWORD);
}

export function isInProtectedMode(config: Config, passwordsOf: PasswordsOf): boolean {
  return config.bool('protected-mode') && passwordsOf(DEFAULT_USER) === null;
}

/** For a group's member, which recorded nothing of it: whether release 0.9.0 ran its bus without a password. */
export function groupUsedNoPassword({ config, passwordsOf }: BusKeyDependencies): boolean {
  const accepted = passwordsOf(config.str('primaryuser') || DEFAULT_USER);
  return (
    accepted === null ||
    (accepted.length === 0 && config.str('primaryauth') === '' && config.bool('tls-cluster'))
  );
}

function currentKeys({ config, mayReplicate, passwordsOf }: BusKeyDependencies): string[] {
  const words = config.value('cluster-bus-password');
  if (words.length > 0) {
    const keys = words.filter((word) => word !== NO_PASSWORD).map(keyOf);
    return keys.length < words.length ? [...keys, NO_PASSWORD] : keys;
  }
  const [primaryauth, requirepass] = [config.str('primaryauth'), config.str('requirepass')];
  const accepted = passwordsOf(DEFAULT_USER);
  // ACL rules may have taken that password from the default user.
  const isAccepted =
    accepted !== null && (accepted.length === 0 || accepted.includes(hashPassword(requirepass)));
  // Where replicas have a password of their own, that of an application or of a disabled user admits no node.
  const isValid = isAccepted && (primaryauth === '' || (accepted.length > 0 && mayReplicate(DEFAULT_USER)));
  const keys = [primaryauth, isValid ? requirepass : ''].filter((password) => password !== '').map(keyOf);
  // A default user who needs no password but cannot replicate does not open the bus to other hosts.
  const isOpen =
    accepted === null && (mayReplicate(DEFAULT_USER) || (config.bool('protected-mode') && keys.length === 0));
  return [...new Set(keys), ...(isOpen ? [NO_PASSWORD] : [])];
}

export class BusKeys implements SocketRules {
  /** The current keys come first. */
  offered: readonly string[] = [];
  #current: readonly string[] = [];
  /** They are not current. The newest comes first. */
  #stored: readonly string[] = [];
  /** The current keys are those of `cluster-bus-password`. */
  #isReplaced = false;
  /** The members that have reported one of the current keys since those last changed. */
  readonly #reported = new Set<string>();
  readonly #file: KeyFile;
  readonly #place: OwnPlace;
  /** The file's contents, while its keys are withheld. The file then stays as it is, so that a restart is checked too. */
  #withheld: StoredKeys | null = null;
  #cloneCheck: CloneCheck | null = null;
  /** Why the withheld keys were dropped, until that is logged. */
  #objection: string | null = null;
  /** The file had the key of a password at the start, so the members may have it too. */
  readonly #hadPassword: boolean;
  #sockets: BusSockets | null = null;
  #timer: NodeJS.Timeout | undefined;
  #lastWarning = { at: 0, text: '' };

  /** `usedNoPassword`: for a member that last ran 0.9.0 or Valkey, which neither write nor remove the file of keys. */
  constructor(
    private readonly deps: BusKeyDependencies,
    private readonly owner: BusOwner,
    usedNoPassword: (hasKeyFile: boolean) => boolean,
  ) {
    this.#file = new KeyFile(owner.path, (text) => deps.log.warning(text));
    const found = this.#file.read();
    const current = currentKeys(deps);
    this.#place = new OwnPlace(deps.config, found?.place ?? NOWHERE);
    this.offered = [
      ...new Set([...(found?.keys ?? []), ...(usedNoPassword(found !== null) ? [NO_PASSWORD] : [])]),
    ];
    if (found !== null && found.keys.length > 0) this.#withheld = found;
    this.#hadPassword = this.hasPassword;
    this.#adopt(current);
    const objection = this.#requiredPlace && this.#place.differenceFrom(this.#requiredPlace);
    if (objection) this.#dropAsClone(objection);
  }

  /** A node without current keys depends on the stored ones at every start, so it may use them at any place. */
  get #requiredPlace(): Place | null {
    return this.#withheld === null || this.#current.length === 0 ? null : this.#withheld.place;
  }

  /** Why a node with these other members would run cut off, or null. */
  startRefusal(members: readonly Pick<BusMember, 'ip'>[]): string | null {
    if (this.offered.length === 0) return NO_KEY;
    if (!members.some(({ ip }) => ip !== '' && this.shutsOut(ip))) return null;
    const refusal =
      'Protected mode would refuse the members on other hosts, because they have no password on the bus.';
    if (!this.hasPassword) return `${refusal} Give every node a password, or set protected-mode no.`;
    if (
      !this.isStored(NO_PASSWORD) ||
      this.#hadPassword ||
      this.deps.config.wasLoaded('cluster-bus-password')
    )
      return null;
    return `${refusal} Set protected-mode no until all nodes have restarted. If they restart together, give each cluster-bus-password "" instead.`;
  }

  /** Call it before the bus opens, so that each key is stored before its first use. */
  start(sockets: BusSockets): void {
    if (this.#sockets !== null) return;
    this.#sockets = sockets;
    const follow = () => this.#followPasswords();
    this.deps.config.onChange((names) => {
      follow();
      if (this.#sockets !== null && names.some(isPlaceParameter)) this.save();
    });
    this.deps.onDefaultUser.add(follow);
    this.#adopt(currentKeys(this.deps));
    this.#changed();
  }

  /** Call it once the bus listens. */
  listening(): void {
    if (this.#withheld === null || this.#sockets === null || this.#cloneCheck !== null) return;
    this.#cloneCheck = new CloneCheck({
      ...this.deps,
      sockets: this.#sockets,
      owner: this.owner,
      stored: this.#requiredPlace,
      place: this.#place,
      passed: () => {
        this.#withheld = null;
        this.#changed();
      },
      failed: (objection) => {
        this.#dropAsClone(objection);
        this.#changed();
      },
    });
  }

  close(): void {
    this.#cloneCheck?.stop();
    clearInterval(this.#timer);
    this.#sockets = null;
  }

  /** Call it when the path has changed. */
  save(): void {
    this.#file.write(
      this.#withheld ?? { keys: this.#isReplaced ? [] : this.offered, place: this.#place.now },
    );
  }

  /** The node leaves for good. */
  remove(): void {
    this.#file.write({ keys: [], place: NOWHERE });
  }

  /** Call it when `BusOwner.listedHost` may have changed. */
  followListedHost(): void {
    if (this.#sockets !== null && this.#place.setListedHost(this.owner.listedHost?.() ?? null)) this.save();
  }

  // ------------------------------------------------------------------ changes

  #followPasswords(): void {
    const current = currentKeys(this.deps);
    const isReplaced = this.deps.config.value('cluster-bus-password').length > 0;
    if (this.#sockets === null || (`${current}` === `${this.#current}` && isReplaced === this.#isReplaced))
      return;
    this.#adopt(current);
    this.#changed();
  }

  #adopt(current: readonly string[]): void {
    const wasReplaced = this.#isReplaced;
    this.#isReplaced = this.deps.config.value('cluster-bus-password').length > 0;
    // Without any key, the node would be cut off.
    const keepsFormer = current.length === 0 || !(wasReplaced || this.#isReplaced);
    const former = keepsFormer ? this.offered.filter((key) => !current.includes(key)) : [];
    this.#setKeys(current, former.slice(0, MAX_KEYS - current.length));
  }

  #setKeys(current: readonly string[], stored: readonly string[]): void {
    this.#current = current;
    this.#stored = stored;
    this.offered = [...current, ...stored];
    this.#reported.clear();
    if (stored.length === 0 || current.some((key) => this.#withheld?.keys.includes(key))) {
      this.#withheld = null;
      this.#cloneCheck?.stop();
      this.#sockets?.release();
    }
  }

  #dropAsClone(objection: string): void {
    this.#objection = objection;
    this.#setKeys(this.#current, []);
  }

  #changed(): void {
    const { boundary, log } = this.deps;
    if (this.#objection !== null && this.owner.members().length > 0)
      log.warning(
        `Dropping the stored keys of the bus, because this node has another password and may be a clone: ${this.#objection}. ` +
          'If it is no clone, give it the password of the other nodes.',
      );
    this.#objection = null;
    this.save();
    this.#sockets!.keysChanged();
    clearInterval(this.#timer);
    this.#lastWarning = { at: monotonicMs(), text: '' };
    if (this.#stored.length === 0) return;
    if (this.#current.length === 0)
      log.warning(
        'The bus keeps its former password, and admits no new member, because only ACL rules have the present one. ' +
          'Put that into requirepass or primaryauth.',
      );
    else
      this.#timer = setInterval(
        boundary.wrap('the keys of the bus', 'continue', () => this.#review()),
        REVIEW_PERIOD,
      ).unref();
  }

  #review(): void {
    const awaited = this.#awaited;
    if (awaited.length > 0) {
      this.#sockets!.survey.ask(awaited);
      this.#warnOf(awaited);
      return;
    }
    if (this.owner.members().length > 0)
      this.deps.log.notice(
        'Every member has the current password of the bus. Former ones are no longer valid.',
      );
    this.#setKeys(this.#current, []);
    this.#changed();
    this.owner.dropped?.();
  }

  /** The members that keep the stored keys valid. */
  get #awaited(): BusMember[] {
    return this.#stored.length === 0 ? [] : this.owner.members().filter(({ id }) => !this.#reported.has(id));
  }

  #warnOf(awaited: readonly BusMember[]): void {
    const now = monotonicMs();
    const rest = awaited.length - MAX_LOGGED_MEMBERS;
    const text = `${awaited.slice(0, MAX_LOGGED_MEMBERS).map(nameOf).join(', ')}${rest > 0 ? ` and ${rest} more` : ''}`;
    if (now - this.#lastWarning.at < WARNING_PERIOD || text === this.#lastWarning.text) return;
    this.#lastWarning = { at: now, text };
    this.deps.log.warning(
      `A former password of the bus stays valid for ${text}. Give those nodes the current one, or if they are gone, send ${this.owner.forget}.`,
    );
  }

  // ------------------------------------------------------------------ the rules of the sockets

  /** A password of the server lifts this only if the operator has asked for `nopass`, or the peer needs a certificate. */
  shutsOut(ip: string): boolean {
    const { config, passwordsOf } = this.deps;
    if (isLoopback(ip)) return false;
    const mayLift = this.#isReplaced || config.bool('tls-cluster');
    return mayLift ? isInProtectedMode(config, passwordsOf) : config.bool('protected-mode');
  }

  isStored(key: string): boolean {
    return this.#stored.includes(key);
  }

  isWithheld(key: string): boolean {
    return this.#withheld !== null && this.isStored(key);
  }

  connectedFrom(localIp: string): void {
    if (this.#sockets !== null && this.#place.addLocalAddress(localIp)) this.save();
  }

  members(): BusMember[] {
    return this.owner.members();
  }

  isMember(id: string): boolean {
    return id === this.owner.myId() || this.owner.isMember(id);
  }

  senderOf(bytes: Buffer): string | null {
    return this.owner.senderOf(bytes);
  }

  warn(text: string): void {
    const hint = this.#current.includes(NO_PASSWORD) ? '' : this.owner.hint;
    this.deps.log.warning(this.offered.length === 0 ? NO_KEY : `${text} ${hint}`.trimEnd());
  }

  introduce(): { from: string; knows: number } {
    return { from: this.owner.myId(), knows: this.owner.members().filter(({ ip }) => ip !== '').length };
  }

  currentFor(ip: string): readonly string[] {
    return this.#current.filter((key) => key !== NO_PASSWORD || !this.shutsOut(ip));
  }

  /** A member that knows more nodes may know one that has joined while we were down, and needs a stored key. */
  reported(id: string, knows: number): void {
    if (knows <= this.introduce().knows) this.#reported.add(id);
  }

  // ------------------------------------------------------------------ queries

  get hasPassword(): boolean {
    return this.offered.some((key) => key !== NO_PASSWORD);
  }

  /** For nodes.conf: no member needs this node to accept links without a password. */
  get needsNoOpenBus(): boolean {
    return this.hasPassword && !this.isStored(NO_PASSWORD);
  }

  infoFields(): InfoField[] {
    const awaited = this.#awaited;
    return awaited.length === 0 ? [] : [['bus_old_password_members', awaited.map(nameOf).join()]];
  }
}

const nameOf = ({ id, ip, port }: BusMember): string => `${id}@${ip}:${port}`;
