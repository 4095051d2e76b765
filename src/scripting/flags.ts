/** Flags that scripts and functions declare. The core checks them before a run (native/core/engine/scripting/scripts.h). */

export const PROGRAM_FLAGS = {
  'no-writes': 1 << 0,
  'allow-oom': 1 << 1,
  'allow-stale': 1 << 2,
  'no-cluster': 1 << 3,
  'allow-cross-slot-keys': 1 << 4,
} as const;

/** Marks a script that declares no flags: each of its commands is checked when it is called. */
export const SILENT = 1 << 5;
/** Marks a function whose engine uses text strings instead of bytes (FunctionEngine.isText). */
export const TEXT = 1 << 6;

/** Converts flag names, as FUNCTION LIST shows them, to bits, or returns the first unknown name. */
export function programFlags(names: readonly string[]): number | { unknown: string } {
  let flags = 0;
  for (const name of names) {
    if (!Object.hasOwn(PROGRAM_FLAGS, name)) return { unknown: name };
    flags |= PROGRAM_FLAGS[name as keyof typeof PROGRAM_FLAGS];
  }
  return flags;
}
