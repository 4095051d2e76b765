/** Decides which commands entered by the user are refused, and which need a confirmation. */
import type { Command } from '../../commands/registry.js';
import { COMMAND_FLAG } from '../../commands/spec.js';
import { findParameter } from '../../config/config.js';
import { PROTECTED } from '../../config/parameter.js';
import type { Bytes } from './contract.js';

/** The patterns match a command's declared name, such as `client|reply`. */
const REFUSALS: readonly [names: RegExp, reason: string][] = [
  [/^select$/, 'Choose the database above the command line.'],
  [/^(auth|hello)$/, 'Sign in to change the user.'],
  [/^(multi|exec|discard|watch|unwatch)$/, 'Each command runs on its own. Use a script, or kvasir cli.'],
  [/^([ps]?(un)?subscribe|monitor)$/, 'The console shows only one reply. Use kvasir cli.'],
  [/^(p?sync|replconf|cluster\|syncslots)$/, 'It is part of the protocol between servers.'],
  [
    /^(asking|readonly|readwrite|reset|quit|wait|waitaof|script\|debug|client\|(caching|capa|import-source|no-evict|no-touch|reply|setinfo|setname|tracking))$/,
    'It applies to a connection, and the console keeps none between commands. Use kvasir cli.',
  ],
];

/** Writes that neither remove nor overwrite anything. */
const ADDING =
  /^([lr]pushx?|linsert|sadd|append|m?setnx|hsetnx|pfadd|h?incr(by(float)?)?|decr(by)?|zincrby|xgroup\|create(consumer)?|bf\.(m?add|insert|reserve)|json\.(arrappend|arrinsert|strappend))$/;

/** Administrative commands that only report. */
const REPORTING =
  /^(config\|(get|info)|client\|list|module\|list|hotkeys\|get|(slowlog|commandlog)\|(get|len)|latency\|(doctor|graph|histogram|history|latest)|acl\|(digest|dryrun|getrole|getuser|list|roles|users)|cluster\|(count-failure-reports|getslotmigrations|replicas|slaves))$/;

const hasWord = (args: readonly Bytes[], word: RegExp): boolean => args.some((arg) => word.test(arg));

function blocks({ fullName, flags }: Command, args: readonly Bytes[]): boolean {
  if (!fullName.startsWith('xread')) return (flags & COMMAND_FLAG.blocking) !== 0;
  // The names of a group and its consumer are not options.
  for (let i = 1; i < args.length && !/^streams$/i.test(args[i]!); i++) {
    if (/^group$/i.test(args[i]!)) i += 2;
    else if (/^block(\0|$)/i.test(args[i]!)) return true;
  }
  return false;
}

export function isProtected({ fullName, flags }: Command, args: readonly Bytes[]): boolean {
  if (fullName !== 'config|set') return (flags & COMMAND_FLAG.protected) !== 0;
  const names = args.filter((_, i) => i >= 2 && i % 2 === 0);
  return names.some((name) => (findParameter(name.split('\0')[0]!)?.flags ?? 0) & PROTECTED);
}

/** Why the console does not run this command; null if it does. */
export function refusalOf(command: Command, args: readonly Bytes[]): string | null {
  const listed = REFUSALS.find(([names]) => names.test(command.fullName));
  if (listed !== undefined) return listed[1];
  // An element that is popped after the request has timed out would be lost.
  if (blocks(command, args)) return 'It may block. Use the form that does not, or kvasir cli.';
  // The server sees the console as a local client, wherever the browser is.
  if (isProtected(command, args)) return 'Protected commands and parameters need kvasir cli.';
  return null;
}

/** What the user must confirm before this command runs; null if it is harmless. */
export function warningOf(command: Command | undefined, args: readonly Bytes[]): string | null {
  if (command === undefined)
    return 'The console does not know this command, so it may change or delete data.';
  const { fullName: name, flags } = command;
  if (name === 'flushall') return 'This deletes every key in every database of the node.';
  if (name === 'flushdb') return 'This deletes every key in the database on the node.';
  if (name === 'shutdown') return 'This stops the server. Data that is not saved is lost.';
  if (/^(replicaof|slaveof|cluster\|replicate)$/.test(name))
    return "This changes the node's role. A new replica replaces all its data with its primary's.";
  if (name === 'keys') return 'This reads every key name at once, which can stall a large server.';
  if (/^(eval|evalsha|fcall)$/.test(name)) return 'A script may change or delete data.';
  if (ADDING.test(name) || REPORTING.test(name)) return null;
  if (name === 'xadd' && !hasWord(args, /^(maxlen|minid)/i)) return null;
  if (name === 'acl|log' && !hasWord(args, /^reset/i)) return null;
  if (flags & COMMAND_FLAG.write) return 'This may overwrite or delete data.';
  if (flags & COMMAND_FLAG.admin || /^(script\|(flush|kill)|function\|kill)$/.test(name))
    return 'This changes the state of the server.';
  return null;
}
