import type { Fields } from './info-text.js';

/** The name and version of a server, such as "Kvasir 0.9.0", from the server section of its INFO. */
export function productOf(info: Fields): string {
  if (info.kvasir_version !== undefined) return `Kvasir ${info.kvasir_version}`;
  return info.valkey_version === undefined ? `Redis ${info.redis_version}` : `Valkey ${info.valkey_version}`;
}

/** The `lib-name` of `kvasir group call`, whose changes of users reach all nodes. */
export const CALLS_EVERY_NODE = 'kvasir-group-call';
