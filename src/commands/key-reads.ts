/** Chooses the commands with the traits `readsOnlyKeys` and `loadsStrings`. A command that is left out only waits longer. */
import type { CommandGroup } from './spec.js';

/** Every change that their read-only commands can show is reported to the keyspace's observers. */
const GROUPS: readonly CommandGroup[] = ['string', 'bitmap', 'hash', 'list', 'set', 'sorted-set', 'geo'];
/** XINFO, XPENDING and DUMP also show consumer groups, whose changes are not reported. SORT_RO reads other keys. */
const OTHERS = [
  ...['exists', 'type', 'ttl', 'pttl', 'expiretime', 'pexpiretime'],
  ...['xlen', 'xrange', 'xrevrange', 'json.get', 'json.type', 'bf.exists', 'bf.mexists'],
];

/** For a read-only command that has keys. */
export function readsOnlyKeys(group: CommandGroup, fullName: string): boolean {
  return GROUPS.includes(group) || OTHERS.includes(fullName.toLowerCase());
}

const STRING_GROUPS: readonly CommandGroup[] = ['string', 'bitmap', 'hyperloglog', 'scripting'];
const WITHOUT_OLD_VALUE = ['set', 'setex', 'psetex', 'setnx', 'mset', 'msetex', 'msetnx', 'strlen'];
const COPYING = ['copy', 'dump', 'migrate'];

/** For a command that has keys. */
export function loadsStrings(group: CommandGroup, fullName: string): boolean {
  return STRING_GROUPS.includes(group) ? !WITHOUT_OLD_VALUE.includes(fullName) : COPYING.includes(fullName);
}
