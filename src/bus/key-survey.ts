/**
 * Asks members whether one of our current keys is current for them too. Each question has a link of its own, because Valkey and
 * release 0.9.0 close a link on which they get one. The same question tells which process runs at an address (node/clone-check.ts).
 */

import { randomBytes } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { integer, isBoolean, list, optional, parseAs, record, text, where } from '../controller/guards.js';
import { MAX_KEYS, sign } from './bus-password.js';
import { frameOf, payloadOf } from './frames.js';
import type { BusLink } from './link.js';
import { KvasirEvent } from './wire/wire.js';

const MAX_OPEN_QUESTIONS = 16;
/** In ms. The wait before a member is asked again doubles. A member that changes its keys asks us, which ends the wait. */
const FIRST_WAIT = 500;
const LAST_WAIT = 4000;
const ANSWER_TIMEOUT = 5000;
/** In ms. An inquiry gives up early on an address without a host, because a node that has just started waits for it. */
const CONNECT_TIMEOUT = 1000;
/** In ms. It ends before the ANSWER_TIMEOUT of the node that has asked for the probe. */
const PROBE_TIMEOUT = 3000;
const TASK = 'a question on the bus';

export interface BusMember {
  readonly id: string;
  /** '' if the address is unknown. */
  readonly ip: string;
  /** '' if it announces none. */
  readonly hostname: string;
  /** For clients. */
  readonly port: number;
  readonly busPort: number;
}

/** A question, and its answer. */
export interface KeyReport {
  readonly from: string;
  /** The number of other members whose address the sender knows. */
  readonly knows: number;
  readonly nonce: string;
  /** A question proves every current key. The answer proves one of those or none, so it tells a stranger nothing. */
  readonly proofs: readonly string[];
  /** Tells two processes with one ID apart. Release 0.10.0 has neither this field nor the next two. */
  readonly process?: string | undefined;
  /** In a question: first look for another process with the sender's ID. */
  readonly seeksTwin?: boolean | undefined;
  /** In the answer to that: the address at which such a process has answered. */
  readonly twin?: string | undefined;
}

export interface Inquiry {
  readonly answer: KeyReport | null;
  /** '' if no connection was made. */
  readonly localIp: string;
  readonly hasTimedOut: boolean;
}

const isKeyReport = record<KeyReport>({
  from: text(),
  knows: integer(),
  nonce: text((nonce) => nonce.length <= 64),
  proofs: where(list(text()), (proofs) => proofs.length <= MAX_KEYS),
  process: optional(text()),
  seeksTwin: optional(isBoolean),
  twin: optional(text((address) => /^[!-~]{1,300}$/.test(address))),
});

export interface SurveyRules {
  /** This node's ID, and `KeyReport.knows`. */
  introduce(): Pick<KeyReport, 'from' | 'knows'>;
  /** Without this node. */
  members(): BusMember[];
  /** The current keys on which this node and one at that address could stay linked. */
  currentFor(ip: string): readonly string[];
  /** The member has one of those as a current key. */
  reported(id: string, knows: number): void;
}

export interface SurveySockets {
  connect(link: BusLink, host: string, port: number): void;
  /** Also outside a turn. */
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
    public peerIp: string,
    readonly onEnd: (answer: KeyReport | null) => void,
  ) {}
}

const proofOf = (key: string, kind: 'question' | 'answer', from: string, nonce: string): string =>
  sign(key, `${kind} ${from} ${nonce}`).toString('hex');

export class KeySurvey {
  /** `KeyReport.process` of this node. */
  readonly process = randomBytes(16).toString('hex');
  readonly #open = new Map<string, Question>();
  readonly #waits = new Map<string, { readonly until: number; readonly length: number }>();
  /** By ID: the running inquiry at a member's address. */
  readonly #probes = new Map<string, Promise<Inquiry>>();

  constructor(
    private readonly rules: SurveyRules,
    private readonly sockets: SurveySockets,
    private readonly boundary: ErrorBoundary,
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
      const question: Question = new Question(ip, (answer) => {
        this.#open.delete(id);
        if (
          answer?.from === id &&
          this.#proven(question, 'answer', { ...answer, nonce: question.nonce }).length > 0
        )
          this.rules.reported(id, answer.knows);
      });
      const length = Math.min(2 * (this.#waits.get(id)?.length ?? FIRST_WAIT / 2), LAST_WAIT);
      this.#waits.set(id, { until: now + length, length });
      this.#open.set(id, question);
      this.sockets.connect(question, ip, busPort);
      this.#send(question, 'question', question.nonce, this.rules.currentFor(ip));
    }
  }

  /** Asks the process at this address, and proves no key. Never rejects. */
  inquire(host: string, busPort: number, seeksTwin: boolean): Promise<Inquiry> {
    const { promise, resolve } = Promise.withResolvers<Inquiry>();
    let hasTimedOut = false;
    const question: Question = new Question(host, (answer) => {
      for (const timer of timers) clearTimeout(timer);
      resolve({ answer, localIp: question.localIp, hasTimedOut });
    });
    const timeOut = this.boundary.wrap(TASK, 'continue', () => {
      hasTimedOut = true;
      this.end(question);
    });
    const timers = [
      setTimeout(() => question.localIp === '' && timeOut(), CONNECT_TIMEOUT).unref(),
      setTimeout(timeOut, seeksTwin ? ANSWER_TIMEOUT : PROBE_TIMEOUT).unref(),
    ];
    this.sockets.connect(question, host, busPort);
    this.#send(question, 'question', question.nonce, [], { seeksTwin });
    return promise;
  }

  /** Ends all questions, because their answers may be older than a change of our keys. */
  reset(): void {
    for (const question of this.#open.values()) this.end(question);
    this.#waits.clear();
  }

  end(question: Question, answer: KeyReport | null = null): void {
    if (question.closed) return;
    question.closed = true;
    this.sockets.close(question);
    question.onEnd(answer);
  }

  /** Returns false for any message that is not the survey's. */
  received(link: BusLink, bytes: Buffer): boolean {
    const json = payloadOf(bytes, KvasirEvent.keys);
    const report = json === null ? null : parseAs(isKeyReport, json);
    if (link instanceof Question) {
      this.end(link, report);
      return true;
    }
    if (report?.seeksTwin) {
      const answer = (twin?: string) => link.closed || this.#send(link, 'answer', report.nonce, [], { twin });
      this.boundary.watch(
        TASK,
        'continue',
        this.#findTwin(report).then(this.boundary.wrap(TASK, 'continue', answer)),
      );
    } else if (report !== null) {
      const shared = this.#proven(link, 'question', report).slice(0, 1);
      // A question is no report: it may have been under way since before the last change of our keys.
      if (shared.length > 0) this.#waits.delete(report.from);
      this.#send(link, 'answer', report.nonce, shared);
    }
    return json !== null;
  }

  /** The address at which this node knows the sender's ID, if another process with that ID answers there. */
  async #findTwin({ from, process }: KeyReport): Promise<string | undefined> {
    const member = this.rules.members().find(({ id }) => id === from);
    if (!member?.ip) return undefined;
    const probe =
      this.#probes.get(from) ??
      this.inquire(member.ip, member.busPort, false).finally(() => this.#probes.delete(from));
    this.#probes.set(from, probe);
    const { answer } = await probe;
    return answer?.from === from && answer.process !== process ? `${member.ip}:${member.port}` : undefined;
  }

  #proven(link: BusLink, kind: 'question' | 'answer', { from, nonce, proofs }: KeyReport): string[] {
    return this.rules
      .currentFor(link.peerIp)
      .filter((key) => proofs.includes(proofOf(key, kind, from, nonce)));
  }

  #send(
    link: BusLink,
    kind: 'question' | 'answer',
    nonce: string,
    keys: readonly string[],
    more: Pick<KeyReport, 'seeksTwin' | 'twin'> = {},
  ): void {
    const { from, knows } = this.rules.introduce();
    const proofs = keys.map((key) => proofOf(key, kind, from, nonce));
    const report: KeyReport = { from, knows, nonce, proofs, process: this.process, ...more };
    this.sockets.send(link, frameOf(KvasirEvent.keys, report));
  }
}
