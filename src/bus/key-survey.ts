/**
 * Asks members whether one of our current keys is current for them too. Each question has a link of its own, because Valkey and
 * release 0.9.0 close a link on which they get one.
 */

import { randomBytes } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import { integer, list, parseAs, record, text, where } from '../controller/guards.js';
import { MAX_KEYS, sign } from './bus-password.js';
import { frameOf, payloadOf } from './frames.js';
import type { BusLink } from './link.js';
import { KvasirEvent } from './wire/wire.js';

const MAX_OPEN_QUESTIONS = 16;
/** In ms. The wait before a member is asked again doubles. A member that changes its keys asks us, which ends the wait. */
const FIRST_WAIT = 500;
const LAST_WAIT = 4000;
const ANSWER_TIMEOUT = 5000;

export interface BusMember {
  readonly id: string;
  /** '' if the address is unknown. */
  readonly ip: string;
  /** For clients. */
  readonly port: number;
  readonly busPort: number;
}

/** A question, and its answer. */
interface KeyReport {
  readonly from: string;
  /** The number of other members whose address the sender knows. */
  readonly knows: number;
  readonly nonce: string;
  /** A question proves every current key. The answer proves one of those or none, so it tells a stranger nothing. */
  readonly proofs: readonly string[];
}

const isKeyReport = record<KeyReport>({
  from: text(),
  knows: integer(),
  nonce: text((nonce) => nonce.length <= 64),
  proofs: where(list(text()), (proofs) => proofs.length <= MAX_KEYS),
});

export interface SurveyRules {
  /** This node's ID, and `KeyReport.knows`. */
  introduce(): Pick<KeyReport, 'from' | 'knows'>;
  /** The current keys on which this node and one at that address could stay linked. */
  currentFor(ip: string): readonly string[];
  /** The member has one of those as a current key. */
  reported(id: string, knows: number): void;
}

export interface SurveySockets {
  connect(link: BusLink, host: string, port: number): void;
  send(link: BusLink, bytes: Buffer): void;
  close(link: BusLink): void;
}

/** The link of one question. */
export class Question implements BusLink {
  readonly node = null;
  readonly inbound = false;
  up = false;
  localIp = '';
  closed = false;
  handle: unknown = null;
  readonly nonce = randomBytes(16).toString('hex');
  readonly askedAt = monotonicMs();

  constructor(
    readonly member: string,
    public peerIp: string,
  ) {}
}

const proofOf = (key: string, kind: 'question' | 'answer', from: string, nonce: string): string =>
  sign(key, `${kind} ${from} ${nonce}`).toString('hex');

export class KeySurvey {
  readonly #open = new Map<string, Question>();
  readonly #waits = new Map<string, { readonly until: number; readonly length: number }>();

  constructor(
    private readonly rules: SurveyRules,
    private readonly sockets: SurveySockets,
  ) {}

  /** Asks those of the members whose turn it is. */
  ask(members: readonly BusMember[]): void {
    const now = monotonicMs();
    for (const question of this.#open.values())
      if (now - question.askedAt > ANSWER_TIMEOUT) this.end(question);
    const dueAt = ({ id }: BusMember) => this.#waits.get(id)?.until ?? 0;
    const due = members.filter((one) => one.ip !== '' && !this.#open.has(one.id) && dueAt(one) <= now);
    due.sort((a, b) => dueAt(a) - dueAt(b));
    for (const { id, ip, busPort } of due.slice(0, MAX_OPEN_QUESTIONS - this.#open.size)) {
      const question = new Question(id, ip);
      const length = Math.min(2 * (this.#waits.get(id)?.length ?? FIRST_WAIT / 2), LAST_WAIT);
      this.#waits.set(id, { until: now + length, length });
      this.#open.set(id, question);
      this.sockets.connect(question, ip, busPort);
      this.#send(question, 'question', question.nonce, this.rules.currentFor(ip));
    }
  }

  /** Ends all questions, because their answers may be older than a change of our keys. */
  reset(): void {
    for (const question of this.#open.values()) this.end(question);
    this.#waits.clear();
  }

  end(question: Question): void {
    if (question.closed) return;
    question.closed = true;
    this.#open.delete(question.member);
    this.sockets.close(question);
  }

  /** Returns false for any message that is not the survey's. */
  received(link: BusLink, bytes: Buffer): boolean {
    const json = payloadOf(bytes, KvasirEvent.keys);
    const report = json === null ? null : parseAs(isKeyReport, json);
    if (link instanceof Question) {
      if (
        report?.from === link.member &&
        this.#proven(link, 'answer', { ...report, nonce: link.nonce }).length > 0
      )
        this.rules.reported(report.from, report.knows);
      this.end(link);
      return true;
    }
    if (report !== null) {
      const shared = this.#proven(link, 'question', report).slice(0, 1);
      // A question is no report: it may have been under way since before the last change of our keys.
      if (shared.length > 0) this.#waits.delete(report.from);
      this.#send(link, 'answer', report.nonce, shared);
    }
    return json !== null;
  }

  #proven(link: BusLink, kind: 'question' | 'answer', { from, nonce, proofs }: KeyReport): string[] {
    return this.rules
      .currentFor(link.peerIp)
      .filter((key) => proofs.includes(proofOf(key, kind, from, nonce)));
  }

  #send(link: BusLink, kind: 'question' | 'answer', nonce: string, keys: readonly string[]): void {
    const { from, knows } = this.rules.introduce();
    const proofs = keys.map((key) => proofOf(key, kind, from, nonce));
    this.sockets.send(link, frameOf(KvasirEvent.keys, { from, knows, nonce, proofs } satisfies KeyReport));
  }
}
