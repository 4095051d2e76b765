/** The part of native.mjs that TypeScript programs use. */
export const NATIVE_INPUTS: readonly string[];
export function buildFrom(
  inputs: readonly string[],
  build: () => Promise<unknown>,
  dir?: string,
): Promise<void>;
