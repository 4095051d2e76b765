/** Arguments cross the native boundary joined into one string, because slicing it is cheaper than one N-API call per argument. */

/** Splits `joined` and returns the strings with indexes in [from, to). String i ends at `ends[i]`. */
export function cut(joined: string, ends: Int32Array, from: number, to: number): string[] {
  let at = from === 0 ? 0 : ends[from - 1]!;
  // Fast path for the common case: a single string needs no growing array.
  if (to === from + 1) return [joined.slice(at, ends[from])];
  const strings: string[] = [];
  for (let i = from; i < to; i++) {
    const end = ends[i]!;
    strings.push(joined.slice(at, end));
    at = end;
  }
  return strings;
}

/**
 * A flat copy of a string. V8 represents a slice as a reference to the whole original, and a concatenation as a tree of its
 * pieces, so keeping either may keep far more memory than its length.
 */
export const detach = (text: string): string => ` ${text}`.slice(1);

/** Slices of a shorter request are not worth copying. */
const DETACH_FROM = 4096;

/** cut() for strings that may outlive the command. */
export function cutDetached(joined: string, ends: Int32Array, from: number, to: number): string[] {
  const strings = cut(joined, ends, from, to);
  if (joined.length < DETACH_FROM) return strings;
  return strings.map((text) => (2 * text.length < joined.length ? detach(text) : text));
}

/** Up to this many arguments, apply() indexes the array directly and does not use its iterator. */
export const ARGUMENTS_IN_PLACE = 5;

/** Calls a native function. V8 does that much faster when the call site has a fixed argument count. */
export function apply<Argument, Result>(
  native: (...args: Argument[]) => Result,
  args: readonly Argument[],
): Result {
  switch (args.length) {
    case 1:
      return native(args[0]!);
    case 2:
      return native(args[0]!, args[1]!);
    case 3:
      return native(args[0]!, args[1]!, args[2]!);
    case 4:
      return native(args[0]!, args[1]!, args[2]!, args[3]!);
    case 5:
      return native(args[0]!, args[1]!, args[2]!, args[3]!, args[4]!);
  }
  return native(...args);
}
