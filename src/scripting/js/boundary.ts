/**
 * The boundary between the server and a library's context. Only primitives cross it, in both directions, and this file
 * alone checks that. Any object of the server leads to Node through its constructor. Any object of a library can capture
 * one, when the server calls its methods.
 *
 * The exception is the set-up, before any of the library's code has run: each side then gets the other's functions.
 */

export type Primitive = string | number | bigint | boolean | null | undefined;

/** The number of arguments is fixed, so that a call needs no array. */
type Crossing = (a?: unknown, b?: unknown, c?: unknown, d?: unknown, e?: unknown, f?: unknown) => Primitive;

/** An interface whose members are all functions of primitives. */
type Crossings<Api> = {
  [Name in keyof Api]: Api[Name] extends (...args: infer Args) => infer Result
    ? [Args[number] | Exclude<Result, void>] extends [Primitive]
      ? Api[Name]
      : never
    : never;
};

/** A value that is no primitive has reached the boundary, or a call into the library has thrown. */
export class BoundaryError extends Error {}

function primitive(value: unknown): Primitive {
  const type = typeof value;
  if (value === null || (type !== 'object' && type !== 'function' && type !== 'symbol'))
    return value as Primitive;
  throw new BoundaryError('only primitive values can pass between a library and the server');
}

function checked(target: Crossing): Crossing {
  return (a, b, c, d, e, f) =>
    primitive(target(primitive(a), primitive(b), primitive(c), primitive(d), primitive(e), primitive(f)));
}

/**
 * Prepares the server's functions for a library's context. They have no prototype, so they lead nowhere if they leak.
 * Their exceptions are the server's objects: the caller must catch and drop them, which only it can do when the stack
 * overflows at the call itself.
 */
export function exportToLibrary<Api extends Crossings<Api>>(api: Api): Api {
  const exported = Object.create(null);
  for (const [name, target] of Object.entries(api))
    exported[name] = Object.freeze(Object.setPrototypeOf(checked(target as Crossing), null));
  return Object.freeze(exported);
}

/** Prepares the functions of a library's context for the server. What they throw is dropped unread. */
export function importFromLibrary<Api extends Crossings<Api>>(api: Api): Api {
  const imported = Object.entries(api).map(([name, target]): [string, Crossing] => [
    name,
    checked((a, b, c, d, e, f) => {
      try {
        return (target as Crossing)(a, b, c, d, e, f);
      } catch {
        // The context's functions catch everything, unless the stack is exhausted.
        throw new BoundaryError('RangeError: Maximum call stack size exceeded');
      }
    }),
  ]);
  return Object.fromEntries(imported) as Api;
}
