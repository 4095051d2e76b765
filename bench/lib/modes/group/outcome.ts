/** What a fault has cost the clients. */

export interface Acknowledgement {
  readonly key: string;
  /** The address of the server that replied. */
  readonly server: string;
  /** In ms. */
  readonly time: number;
}

export interface Outcome {
  /** The longest time between two of the first client's acknowledged writes that were kept. */
  readonly pauseMs: number;
  readonly acknowledged: number;
  readonly lost: number;
}

/** `kept` has the keys of the new primary. */
export function outcomeOf(
  first: readonly Acknowledgement[],
  second: readonly Acknowledgement[],
  kept: ReadonlySet<string>,
): Outcome {
  const times = first.filter(({ key }) => kept.has(key)).map(({ time }) => time);
  const all = [...first, ...second];
  return {
    pauseMs: times.slice(1).reduce((longest, time, i) => Math.max(longest, time - times[i]!), 0),
    acknowledged: all.length,
    lost: all.filter(({ key }) => !kept.has(key)).length,
  };
}
