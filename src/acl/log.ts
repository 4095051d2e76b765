/** ACL LOG: who was refused what. Events that are alike and not far apart are one entry, which counts them. */

export interface Refusal {
  reason: string;
  context: string;
  /** What was refused: a command, a key, a channel, the number of a database. */
  object: string;
  username: string;
  /** The client's line of CLIENT LIST. */
  clientInfo: string;
}

export interface AclLogEntry extends Refusal {
  readonly id: number;
  count: number;
  /** Unix time in ms of the first and the last of its events. */
  readonly created: number;
  updated: number;
}

/** Entries that are compared with a new event, latest first. */
const COMPARED = 10;
/** ms between events that may still be one entry. */
const GROUPED_WITHIN = 60_000;

export class AclLog {
  /** Latest first. */
  #entries: AclLogEntry[] = [];
  #nextId = 0;

  /** At most `length` entries are kept. */
  add(refusal: Refusal, now: number, length: number): void {
    const same = this.#entries.findIndex(
      (entry, i) =>
        i < COMPARED &&
        entry.reason === refusal.reason &&
        entry.context === refusal.context &&
        entry.object === refusal.object &&
        entry.username === refusal.username &&
        Math.abs(now - entry.updated) <= GROUPED_WITHIN,
    );
    if (same < 0) {
      this.#entries.unshift({ ...refusal, id: this.#nextId++, count: 1, created: now, updated: now });
      this.#entries.length = Math.min(this.#entries.length, length);
      return;
    }
    const [entry] = this.#entries.splice(same, 1) as [AclLogEntry];
    entry.clientInfo = refusal.clientInfo;
    entry.updated = now;
    entry.count++;
    this.#entries.unshift(entry);
  }

  latest(count: number): readonly AclLogEntry[] {
    return this.#entries.slice(0, count);
  }

  reset(): void {
    this.#entries = [];
  }
}
