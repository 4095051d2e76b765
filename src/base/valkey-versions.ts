/** What other servers' versions of Valkey imply. */

/** Turns "9.1.2" into 0x090102. Text that is no version gives 0. */
export function versionNumber(version: string): number {
  const [, major = 0, minor = 0, patch = 0] = /^(\d+)\.(\d+)\.(\d+)/.exec(version)?.map(Number) ?? [];
  return (major << 16) | (minor << 8) | patch;
}

/** Whether the version reads only the short spelling of native/core/persist/rdb/back_lengths.h. */
export const needsShortBackLengths = (version: number): boolean => version >= 0x090100 && version <= 0x090102;

/** The first release of each series with those fixes. native/core/commands/source_rules.cc has the same list. */
const FIRST_FIXED = [0x07020f, 0x08000c, 0x08010b, 0x090007, 0x090103];

/** Whether the version has the fixes of 9.1.3 to sorted sets and to slot migration with several databases. */
export function hasRecentFixes(version: string): boolean {
  const number = versionNumber(version);
  return number >= (FIRST_FIXED.find((first) => first >> 8 === number >> 8) ?? FIRST_FIXED.at(-1)!);
}
