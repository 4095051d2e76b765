/**
 * V8 would grow its young generation to 128 MB for scripts that build large tables, and `maxmemory` does not count it. With much less
 * than this size those scripts are slow. bin/kvasir-server, the Dockerfile and `npm start` repeat the flag.
 */
export const SEMI_SPACE_FLAG = '--max-semi-space-size=8';

/** The flags to add to a server's Node, given those that it has. The user's own size wins. */
export function semiSpaceFlags(execArgv: readonly string[] = []): string[] {
  return /semi.space/.test(`${process.env.NODE_OPTIONS} ${execArgv}`) ? [] : [SEMI_SPACE_FLAG];
}
