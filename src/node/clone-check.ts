/**
 * Tells a node that has restarted with a new password from a clone of its disk that was given a password of its own. Both have the
 * keys of the members in their file, and only the first may use them.
 *
 * The check passes once the node is at the place where it stored the keys (place.ts), and a member has answered that no other
 * process has its ID. It goes on for as long as the node has stored keys, because the original may have been down.
 * A node without a required place needs only the member's answer, which ends its check.
 */

import type { ErrorBoundary } from '../base/error-boundary.js';
import type { BusSockets } from '../bus/bus-sockets.js';
import type { BusMember, Inquiry } from '../bus/key-survey.js';
import type { OwnPlace, Place } from './place.js';

const TASK = 'the check for a clone';
/** The members that one round asks. The next round takes the next ones. */
const MEMBERS_PER_ROUND = 4;
/** Between rounds, in ms. */
const PAUSE = { pending: 250, passed: 4000 };

export interface CloneCheckDependencies {
  readonly boundary: ErrorBoundary;
  readonly sockets: Pick<BusSockets, 'survey' | 'release'>;
  readonly owner: { myId(): string; members(): BusMember[] };
  /** Where the keys were stored; null if the node may use them anywhere. */
  readonly stored: Place | null;
  readonly place: OwnPlace;
  passed(): void;
  /** May follow passed(). The check has then stopped. */
  failed(objection: string): void;
}

type Verdict = 'passed' | 'unknown' | { readonly objection: string };

/** Valkey closes the link of a question. */
const hasAnswered = ({ localIp, hasTimedOut }: Inquiry): boolean => localIp !== '' && !hasTimedOut;

export class CloneCheck {
  #state: 'pending' | 'passed' | 'stopped' = 'pending';
  #asked = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly deps: CloneCheckDependencies) {
    this.#startRound();
  }

  stop(): void {
    this.#state = 'stopped';
    clearTimeout(this.#timer);
  }

  #startRound(): void {
    const { boundary } = this.deps;
    const conclude = boundary.wrap(TASK, 'stop', (verdict: Verdict) => this.#conclude(verdict));
    boundary.watch(TASK, 'stop', this.#round().then(conclude));
  }

  #conclude(verdict: Verdict): void {
    const { deps } = this;
    if (this.#state === 'stopped') return;
    if (typeof verdict === 'object') {
      this.stop();
      deps.failed(verdict.objection);
      return;
    }
    if (verdict === 'passed' && this.#state === 'pending') {
      this.#state = 'passed';
      deps.passed();
    }
    // Without a verdict, the node still links with those that have its current keys.
    deps.sockets.release();
    if (deps.stored === null && this.#state === 'passed') return;
    const next = deps.boundary.wrap(TASK, 'stop', () => this.#startRound());
    this.#timer = setTimeout(next, PAUSE[this.#state]).unref();
  }

  async #round(): Promise<Verdict> {
    const { place, stored } = this.deps;
    const isPending = this.#state === 'pending';
    const [listed, ...inquiries] = await Promise.all([
      isPending && stored !== null ? this.#askListedName(stored) : ('passed' as const),
      ...this.#nextMembers().map((member) => this.#ask(member)),
    ]);
    const twin = inquiries.find(({ answer }) => answer?.twin !== undefined)?.answer?.twin;
    if (twin !== undefined) return { objection: `a member hears from its ID at ${twin}` };
    if (stored !== null) {
      const objection = isPending ? place.differenceFrom(stored) : null;
      if (objection !== null) return { objection };
      if (listed !== 'passed' && !place.hasNameOf(stored)) return listed;
    }
    return inquiries.some(hasAnswered) ? 'passed' : 'unknown';
  }

  /** A name in `failover-peers` is ours if this process answers there. The name server may lag behind a new address. */
  async #askListedName(stored: Place): Promise<Verdict> {
    const { owner, place, sockets } = this.deps;
    const peer = place.listedPeer(stored);
    if (peer === undefined || place.hasNameOf(stored)) return 'unknown';
    const { answer } = await sockets.survey.inquire(peer.host, peer.busPort, false);
    if (answer?.from !== owner.myId()) return 'unknown';
    if (answer.process === sockets.survey.process) return 'passed';
    return { objection: `another process with its ID answers at ${peer.host}:${peer.port}` };
  }

  #nextMembers(): BusMember[] {
    const members = this.deps.owner.members();
    const length = Math.min(MEMBERS_PER_ROUND, members.length);
    return Array.from({ length }, () => members[this.#asked++ % members.length]!);
  }

  /** The member may have a new address too. */
  async #ask({ id, ip, hostname, busPort }: BusMember): Promise<Inquiry> {
    const { survey } = this.deps.sockets;
    const askAt = async (host: string): Promise<Inquiry> => {
      const inquiry = await survey.inquire(host, busPort, true);
      return (inquiry.answer?.from ?? id) === id && hasAnswered(inquiry) ? inquiry : Promise.reject();
    };
    const hosts = [ip, hostname].filter((host) => host !== '');
    return Promise.any(hosts.map(askAt)).catch(() => ({ answer: null, localIp: '', hasTimedOut: true }));
  }
}
