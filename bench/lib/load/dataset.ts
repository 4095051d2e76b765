/** The requests that a load sends. */
export interface Work {
  /**
   * The name of a command mix built into kvasir-load (native/addon/load), or the words of a command template, with
   * `;` between commands (see kvasir-load --help).
   */
  send: string | readonly string[];
  /** Exclusive upper bound of `__rand_int__`. */
  keyspace: number;
  /** Bytes of `__data__`. */
  valueSize: number;
  /** Connections that read what is published to the channel `news`. */
  subscribers?: number;
}

/** One pass of kvasir-load, with sequential key numbers, that writes part of a data set. */
export interface FillStep extends Work {
  requests: number;
}

/** The data in a server when a scenario starts. Scenarios with the same data set may share a process. */
export interface Dataset {
  name: string;
  /** DBSIZE once the server is filled. */
  keys: number;
  /** Whether the server must have evicted some of them. */
  overflows?: boolean;
  steps: readonly FillStep[];
}

export function strings(keys: number, valueSize: number): Dataset {
  const step: FillStep = { send: 'set', requests: keys, keyspace: keys, valueSize };
  return { name: `${keys} strings of ${valueSize} B`, keys, steps: [step] };
}

export function counters(keys: number): Dataset {
  const send = ['SET', 'ctr:__rand_int__', '1000'];
  return { name: `${keys} counters`, keys, steps: [{ send, requests: keys, keyspace: keys, valueSize: 0 }] };
}

/**
 * A step that creates `keys` collections with one command each. The key in `send` must contain
 * `__rand_int__`.
 */
export function oneCommandEach(keys: number, send: readonly string[], valueSize = 0): FillStep {
  return { send, requests: keys, keyspace: keys, valueSize };
}

/** Concatenates the results of `word` for 0 to n - 1, with the numbers padded to equal width. */
export function numbered(n: number, word: (number: string, index: number) => string[]): string[] {
  const width = String(n - 1).length;
  return Array.from({ length: n }, (_, i) => word(String(i).padStart(width, '0'), i)).flat();
}

/** Estimated time to fill a server, which has one core, in seconds. */
export function fillSeconds(dataset: Dataset): number {
  let us = 0;
  for (const { send, requests, valueSize } of dataset.steps) {
    const words = typeof send === 'string' ? 3 : send.length;
    us += requests * (0.8 + words * 0.08 + valueSize / 2000) + 20_000;
  }
  return us / 1e6;
}
