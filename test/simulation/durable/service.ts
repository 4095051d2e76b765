/** Measures for how long clients get no service. */
import type { Simulation } from './simulation.js';

/** Sends a request every 10 ms to each node that serves the slot. Returns the longest time without a reply, in ms. */
export function longestOutage(
  simulation: Simulation,
  slot: number,
  ms: number,
  kind: 'append' | 'read' = 'append',
): number {
  const { clock, ledger } = simulation;
  let replies: { answered: boolean }[] = [];
  let servedAt = clock.now;
  let longest = 0;
  for (const end = clock.now + ms; clock.now < end;) {
    for (const host of simulation.hosts)
      if (host.process?.serves(slot)) replies.push(ledger.send(host, slot, kind));
    simulation.run(10);
    longest = Math.max(longest, clock.now - servedAt);
    if (replies.some(({ answered }) => answered)) servedAt = clock.now;
    replies = replies.filter(({ answered }) => !answered);
  }
  return longest;
}
