/**
 * What this node knows of the other processes: when each was last heard, what it has echoed, and what a probe of its host has
 * found. A busy or stopped process still accepts connections, because its kernel does (docs/internals/controller.md).
 */
import type { Metadata, NodeRecord } from '../../metadata/state.js';
import { PROBE_PULSES, pulseInterval, SILENT_PULSES } from '../timing.js';
import type { ConnectionAttempt, ControllerWorld } from '../world.js';

/** `alive`: the node is heard, or its host has accepted a connection. `silent`: the host is being probed. */
export type Verdict = 'alive' | 'silent' | 'lost';

/** A watch ends after so many pulses without a call of watch(). Until then its verdict carries over to a new role. */
const UNUSED_PULSES = 6;
/** The table keeps so many processes that the state does not name, as before their start entries. */
const SPARE_ENTRIES = 64;

interface Peer {
  heardAt: number;
  /** When we sent the first pulse since then; Infinity if there was none. */
  askedAt: number;
  /** When we sent the last pulse that it has echoed. It still followed this node then. */
  echoedAt: number;
  /** The term in which it serves as a primary, or 0, and when it last said so. */
  servingTerm: number;
  servingAt: number;
}

const UNKNOWN: Readonly<Peer> = {
  heardAt: -Infinity,
  askedAt: Infinity,
  echoedAt: -Infinity,
  servingTerm: 0,
  servingAt: -Infinity,
};

interface Watch {
  node: NodeRecord;
  usedAt: number;
  readonly since: number;
  /** `accepted` lasts until the node is heard, because more connections would fill the queue of a stopped process. */
  probe: { readonly open: ConnectionAttempt[]; count: number; nextAt: number } | 'accepted' | null;
}

export class PeerTable {
  /** Both by process ID. A leader hears every node, and watches few. */
  readonly #peers = new Map<string, Peer>();
  readonly #watches = new Map<string, Watch>();
  readonly #returned: string[] = [];

  constructor(private readonly world: ControllerWorld) {}

  /** When update() next has work. */
  get dueAt(): number {
    let dueAt = Infinity;
    for (const watch of this.#watches.values()) dueAt = Math.min(dueAt, this.#attemptAt(watch));
    return dueAt;
  }

  of({ process }: NodeRecord): Readonly<Peer> {
    return this.#peers.get(process) ?? UNKNOWN;
  }

  /** The process leaves our pulses unanswered, whatever its host does. */
  isUnresponsive(node: NodeRecord): boolean {
    return this.world.now() - this.of(node).askedAt >= SILENT_PULSES * this.pulseOf(node);
  }

  verdictOn({ process }: NodeRecord): Verdict {
    const probe = this.#watches.get(process)?.probe ?? null;
    if (probe === null || probe === 'accepted') return 'alive';
    return probe.count > PROBE_PULSES ? 'lost' : 'silent';
  }

  /** The longer of its interval and ours. */
  pulseOf({ description }: NodeRecord): number {
    return Math.max(description.pulse ?? 0, pulseInterval(this.world.settings.nodeTimeout));
  }

  /** Called repeatedly while messages are expected from the node. `since`: when the silence began, if the watch is new. */
  watch(node: NodeRecord, since = this.world.now()): Verdict {
    if (node.description.pulse === undefined || node.description.ip === '') return 'alive';
    const usedAt = this.world.now();
    const watch = this.#watches.get(node.process);
    if (watch === undefined) this.#watches.set(node.process, { node, usedAt, since, probe: null });
    else [watch.node, watch.usedAt] = [node, usedAt];
    return this.verdictOn(node);
  }

  heard(process: string): void {
    const peer = this.#entry(process);
    peer.heardAt = this.world.now();
    peer.askedAt = Infinity;
    const watch = this.#watches.get(process);
    if (watch !== undefined) this.#reached(watch, null);
  }

  pulsed(process: string): void {
    const peer = this.#entry(process);
    peer.askedAt = Math.min(peer.askedAt, this.world.now());
  }

  echoed(process: string, sentAt: number): void {
    const peer = this.#entry(process);
    if (sentAt <= this.world.now()) peer.echoedAt = Math.max(peer.echoedAt, sentAt);
  }

  serves(process: string, term: number): void {
    const peer = this.#entry(process);
    peer.servingTerm = term;
    peer.servingAt = this.world.now();
  }

  /** After a stall of this process, answers may be waiting to be read. */
  excuseSilence(stall: number): void {
    for (const peer of this.#peers.values()) peer.askedAt += stall;
  }

  /** The nodes whose hosts were lost, and have been reached since the last call. */
  takeReturned(): string[] {
    return this.#returned.splice(0);
  }

  /** Returns true if a host has just been found lost. */
  update({ nodes }: Metadata): boolean {
    const now = this.world.now();
    let isNews = false;
    for (const [process, watch] of this.#watches) {
      const { probe } = watch;
      if (now - watch.usedAt > UNUSED_PULSES * this.pulseOf(watch.node)) {
        endProbe(watch, null);
        this.#watches.delete(process);
      } else if (probe !== 'accepted' && probe?.open.some(({ isAccepted }) => isAccepted)) {
        this.#reached(watch, 'accepted');
      } else if (now >= this.#attemptAt(watch)) {
        isNews = this.#attempt(watch, now) === PROBE_PULSES + 1 || isNews;
      }
    }
    if (this.#peers.size > nodes.size + SPARE_ENTRIES) {
      const named = new Set([...nodes.values()].map(({ process }) => process));
      for (const process of this.#peers.keys()) if (!named.has(process)) this.#peers.delete(process);
    }
    return isNews;
  }

  end(): void {
    for (const watch of this.#watches.values()) endProbe(watch, null);
    this.#watches.clear();
  }

  #entry(process: string): Peer {
    if (!this.#peers.has(process)) this.#peers.set(process, { ...UNKNOWN });
    return this.#peers.get(process)!;
  }

  #reached(watch: Watch, result: 'accepted' | null): void {
    if (this.verdictOn(watch.node) === 'lost') this.#returned.push(watch.node.id);
    endProbe(watch, result);
  }

  /** Returns the number of attempts. They are counted, not timed, so that a stall of this process is worth only one. */
  #attempt(watch: Watch, now: number): number {
    const pulse = this.pulseOf(watch.node);
    if (watch.probe === null || watch.probe === 'accepted') watch.probe = { open: [], count: 0, nextAt: now };
    const { probe, node } = watch;
    if (probe.open.length === PROBE_PULSES) probe.open.shift()!.close();
    probe.open.push(this.world.attemptConnection(node.description.ip, node.description.busPort));
    probe.nextAt = Math.max(probe.nextAt + pulse, now + pulse / 2);
    return ++probe.count;
  }

  #attemptAt(watch: Watch): number {
    if (watch.probe === 'accepted') return Infinity;
    return (
      watch.probe?.nextAt ??
      Math.max(watch.since, this.of(watch.node).heardAt) + SILENT_PULSES * this.pulseOf(watch.node)
    );
  }
}

function endProbe(watch: Watch, result: 'accepted' | null): void {
  if (watch.probe !== 'accepted') for (const attempt of watch.probe?.open ?? []) attempt.close();
  watch.probe = result;
}
