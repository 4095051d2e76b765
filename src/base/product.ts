import type { Fields } from './info-text.js';

/** The name and version of a server, such as "Kvasir 0.2.0", from the server and memory sections of its INFO. */
export function productOf(info: Fields): string {
  if (info.kvasir_version !== undefined) return `Kvasir ${info.kvasir_version}`;
  // Every build without `kvasir_version` is version 0.1.0, so only the commit tells them apart.
  if (info.mem_allocator?.startsWith('kvasir')) return `Kvasir 0.1.0 (${info.redis_git_sha1})`;
  return info.valkey_version === undefined ? `Redis ${info.redis_version}` : `Valkey ${info.valkey_version}`;
}

/** The `lib-name` of `kvasir group call`, whose changes of users reach all nodes. */
export const CALLS_EVERY_NODE = 'kvasir-group-call';
