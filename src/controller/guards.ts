/** Checks the shape of parsed JSON. An object may have fields beyond those of its guard, so that later releases can add some. */

export type Guard<T> = (value: unknown) => value is T;

export const isBoolean: Guard<boolean> = (value) => typeof value === 'boolean';

export function integer(least = 0, most = Number.MAX_SAFE_INTEGER): Guard<number> {
  return (value): value is number =>
    Number.isInteger(value) && (value as number) >= least && (value as number) <= most;
}

export function text(isValid: (value: string) => boolean = () => true): Guard<string> {
  return (value): value is string => typeof value === 'string' && isValid(value);
}

export function oneOf<const T>(...values: readonly T[]): Guard<T> {
  return (value): value is T => values.includes(value as T);
}

export function either<A, B>(a: Guard<A>, b: Guard<B>): Guard<A | B> {
  return (value): value is A | B => a(value) || b(value);
}

export function nullable<T>(guard: Guard<T>): Guard<T | null> {
  return (value): value is T | null => value === null || guard(value);
}

/** A field that may be absent, as from the files of earlier releases. */
export function optional<T>(guard: Guard<T>): Guard<T | undefined> {
  return (value): value is T | undefined => value === undefined || guard(value);
}

export function list<T>(guard: Guard<T>): Guard<readonly T[]> {
  return (value): value is T[] => Array.isArray(value) && value.every(guard);
}

export function pair<A, B>(a: Guard<A>, b: Guard<B>): Guard<readonly [A, B]> {
  return (value): value is [A, B] => Array.isArray(value) && value.length === 2 && a(value[0]) && b(value[1]);
}

export function where<T>(guard: Guard<T>, holds: (value: T) => boolean): Guard<T> {
  return (value): value is T => guard(value) && holds(value);
}

export type Fields<T> = { readonly [Name in keyof T]-?: Guard<T[Name]> };

export function record<T>(fields: Fields<T>): Guard<T> {
  const names = Object.keys(fields);
  const guards = Object.values<Guard<unknown>>(fields);
  return (value): value is T => {
    if (typeof value !== 'object' || value === null) return false;
    for (let i = 0; i < names.length; i++) if (!guards[i]!(value[names[i] as keyof object])) return false;
    return true;
  };
}

/** Some of the fields of a record. */
export function partial<T>(fields: Fields<T>): Guard<Partial<T>> {
  const guards = new Map(Object.entries<Guard<unknown>>(fields));
  return (value): value is Partial<T> => {
    if (typeof value !== 'object' || value === null) return false;
    for (const name in value) if (guards.get(name)?.(value[name as keyof object]) === false) return false;
    return true;
  };
}

/** A union whose members differ in `type`. */
export function tagged<T extends { readonly type: string }>(
  members: { readonly [Type in T['type']]: Fields<Omit<Extract<T, { type: Type }>, 'type'>> },
): Guard<T> {
  const guards = new Map(
    Object.entries<Fields<object>>(members).map(([type, fields]) => [type, record(fields)]),
  );
  return (value): value is T => guards.get((value as T | null)?.type as string)?.(value) ?? false;
}

/** Null if the text is no JSON of that shape. */
export function parseAs<T>(guard: Guard<T>, json: string): T | null {
  try {
    const value: unknown = JSON.parse(json);
    return guard(value) ? value : null;
  } catch {
    return null;
  }
}
