/** The JavaScript with which compiled code counts its steps, so that a long script can be interrupted. */

/** Counts a step. tick() returns the number of steps until it must be called again. */
export const tick = (counter: string): string => `if(--${counter}<0)${counter}=tick();`;

/**
 * The body of a numeric `for` loop that runs in batches: as many iterations as remain until the next tick, counted at once.
 * Counting each iteration would take a third of a short loop's time. The code also closes the loop and its block, and refunds the
 * unused steps after a `break`. Beyond 2^53, adding 1 may not change a number, so such loops are not batched.
 */
export function countedAhead(loop: {
  variable: string;
  limit: string;
  end: string;
  step: 1 | -1;
  turn: string;
}): string {
  const { variable, limit, end, step, turn } = loop;
  const [last, left, passes] =
    step === 1
      ? [`min(${limit},${variable}+${COUNTER}-1)`, `${end}-${variable}`, '<=']
      : [`max(${limit},${variable}-${COUNTER}+1)`, `${variable}-${end}`, '>='];
  return (
    `if(${COUNTER}<1)${COUNTER}=tick();` +
    `if(${variable}<9e15&&${variable}>-9e15){${end}=${last};${COUNTER}-=${left}+1;}else{${end}=NaN;${COUNTER}--;}` +
    `do{${turn}}while((${variable}+=${step})${passes}${end});}` +
    `if(${variable}${passes}${end})${COUNTER}+=${left};}`
  );
}

/** A placeholder for a loop's counter until its name is known. It cannot occur in a script's strings, which are JSON-escaped. */
export const COUNTER = '\u0004';
