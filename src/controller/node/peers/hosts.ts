/**
 * Tells a lost host from a busy process. A busy or stopped process still accepts connections, because its kernel does
 * (docs/internals/controller.md).
 */
import type { NodeRecord } from '../../metadata/state.js';
import { PROBE_PULSES, pulseInterval, SILENT_PULSES } from '../timing.js';
import type { ConnectionAttempt, ControllerWorld } from '../world.js';

/** `alive`: the node is heard, or its host has accepted a connection. `silent`: the host is being probed. */
export type Verdict = 'alive' | 'silent' | 'lost';

/** A watch ends after so many pulses without a call of watch(). Until then its verdict carries over to a new role. */
const UNUSED_PULSES = 6;

interface Watch {
  node: NodeRecord;
  usedAt: number;
  heardAt: number;
  /** `accepted` lasts until the node is heard, because more connections would fill the queue of a stopped process. */
  probe: { readonly open: ConnectionAttempt[]; count: number; nextAt: number } | 'accepted' | null;
}

export class Hosts {
  /** By process ID. */
  readonly #watches = new Map<string, Watch>();

  constructor(private readonly world: ControllerWorld) {}

  /** When update() next has work. */
  get dueAt(): number {
    let dueAt = Infinity;
    for (const watch of this.#watches.values()) dueAt = Math.min(dueAt, this.#attemptAt(watch));
    return dueAt;
  }

  /** Called repeatedly while messages are expected from the node. `since`: when the silence began, if the watch is new. */
  watch(node: NodeRecord, since = this.world.now()): Verdict {
    if (node.description.pulse === undefined || node.description.ip === '') return 'alive';
    const usedAt = this.world.now();
    const watch = this.#watches.get(node.process);
    if (watch === undefined) this.#watches.set(node.process, { node, usedAt, heardAt: since, probe: null });
    else [watch.node, watch.usedAt] = [node, usedAt];
    return this.verdictOn(node);
  }

  verdictOn({ process }: NodeRecord): Verdict {
    const probe = this.#watches.get(process)?.probe ?? null;
    if (probe === null || probe === 'accepted') return 'alive';
    return probe.count > PROBE_PULSES ? 'lost' : 'silent';
  }

  heard(process: string): void {
    const watch = this.#watches.get(process);
    if (watch === undefined) return;
    watch.heardAt = this.world.now();
    endProbe(watch, null);
  }

  /** Returns true if a host has just been found lost. */
  update(): boolean {
    const now = this.world.now();
    let isNews = false;
    for (const [process, watch] of this.#watches) {
      const { probe } = watch;
      if (now - watch.usedAt > UNUSED_PULSES * this.#pulseOf(watch)) {
        endProbe(watch, null);
        this.#watches.delete(process);
      } else if (probe !== 'accepted' && probe?.open.some(({ isAccepted }) => isAccepted)) {
        endProbe(watch, 'accepted');
      } else if (now >= this.#attemptAt(watch)) {
        isNews = this.#attempt(watch, now) === PROBE_PULSES + 1 || isNews;
      }
    }
    return isNews;
  }

  end(): void {
    for (const watch of this.#watches.values()) endProbe(watch, null);
    this.#watches.clear();
  }

  /** Returns the number of attempts. They are counted, not timed, so that a stall of this process is worth only one. */
  #attempt(watch: Watch, now: number): number {
    const pulse = this.#pulseOf(watch);
    if (watch.probe === null || watch.probe === 'accepted') watch.probe = { open: [], count: 0, nextAt: now };
    const { probe, node } = watch;
    if (probe.open.length === PROBE_PULSES) probe.open.shift()!.close();
    probe.open.push(this.world.attemptConnection(node.description.ip, node.description.busPort));
    probe.nextAt = Math.max(probe.nextAt + pulse, now + pulse / 2);
    return ++probe.count;
  }

  #attemptAt(watch: Watch): number {
    if (watch.probe === 'accepted') return Infinity;
    return watch.probe?.nextAt ?? watch.heardAt + SILENT_PULSES * this.#pulseOf(watch);
  }

  #pulseOf({ node }: Watch): number {
    return Math.max(node.description.pulse!, pulseInterval(this.world.settings.nodeTimeout));
  }
}

function endProbe(watch: Watch, result: 'accepted' | null): void {
  if (watch.probe !== 'accepted') for (const attempt of watch.probe?.open ?? []) attempt.close();
  watch.probe = result;
}
