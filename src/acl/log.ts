/** ACL LOG: denied commands and failed logins. Similar events that are close in time share one entry with a count. */

export interface Refusal {
  reason: string;
  context: string;
  /** The denied command, key, channel or database number. */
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

/** How many of the latest entries a new event is compared with. */
const MAX_COMPARED_ENTRIES = 10;
/** The longest gap, in ms, between events that share an entry. */
const GROUPING_WINDOW_MS = 60_000;

export class AclLog {
  /** Latest first. */
  #entries: AclLogEntry[] = [];
  #nextId = 0;

  /** At most `length` entries are kept. */
  add(refusal: Refusal, now: number, length: number): void {
    const same = this.#entries.findIndex(
      (entry, i) =>
        i < MAX_COMPARED_ENTRIES &&
        entry.reason === refusal.reason &&
        entry.context === refusal.context &&
        entry.object === refusal.object &&
        entry.username === refusal.username &&
        Math.abs(now - entry.updated) <= GROUPING_WINDOW_MS,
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
