/** ACL, as handlers of the command table. */
import { createHash, randomBytes } from 'node:crypto';
import type { Permissions } from '../acl/permissions.js';
import type { Selector } from '../acl/selector.js';
import { DEFAULT_USER } from '../acl/user.js';
import { asciiLower } from '../base/bytes.js';
import { Double, ErrorReply, MapReply, OK, type Reply, SetReply } from '../base/reply.js';
import { ACL_CATEGORY_NAMES } from '../commands/spec.js';
import { parseInteger } from '../config/numbers.js';
import type { AclChange } from '../node/shared-users.js';
import type { CommandCall } from './context.js';

import { refuseLocalChange } from './local-users.js';

const DEFAULT_LOG_COUNT = 10;
const PASSWORD_BITS = 256;
const MAX_PASSWORD_BITS = 4096;
const NOT_AN_INTEGER = new ErrorReply('ERR value is not an integer or out of range');
const NO_FILE = new ErrorReply(
  'ERR This instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command ' +
    'and then issue a CONFIG REWRITE (assuming you have a configuration file set) in order to store users in the ' +
    'configuration.',
);

const wrongArguments = (subcommand: string) =>
  new ErrorReply(`ERR unknown subcommand or wrong number of arguments for '${subcommand}'. Try ACL HELP.`);

/** Keeps user names, role names and rules out of MONITOR and the logs. */
function redactFrom({ server }: CommandCall, args: readonly string[], first: number): void {
  for (let i = first; i < args.length; i++) server.native.commands.redact(i);
}

function changeUsers({ server, client }: CommandCall, run: AclChange): Reply | Promise<Reply> {
  const reply = refuseLocalChange({ server, client }) ?? server.users.change(client, run);
  if (!(reply instanceof ErrorReply)) server.users.autosaveBeforeReplies();
  return reply;
}

/** ACL CAT [category] */
export function aclCat({ server }: CommandCall, args: string[]): Reply {
  if (args.length > 3) return wrongArguments(args[1]!);
  if (args.length === 2) return [...ACL_CATEGORY_NAMES];
  const category = (ACL_CATEGORY_NAMES as readonly string[]).indexOf(asciiLower(args[2]!));
  if (category < 0) return new ErrorReply(`ERR Unknown category '${args[2]}'`);
  return server.commands
    .inCategory(category)
    .filter((command) => command.subcommands.size === 0)
    .map((command) => command.fullName);
}

/** ACL SETUSER username [rule ...] */
export function aclSetuser(call: CommandCall, args: string[]): Reply | Promise<Reply> {
  redactFrom(call, args, 2);
  return changeUsers(call, (acl) => acl.set(args[2]!, args.slice(3)));
}

/** ACL DELUSER username [username ...] */
export function aclDeluser(call: CommandCall, args: string[]): Reply | Promise<Reply> {
  redactFrom(call, args, 2);
  const names = args.slice(2);
  if (names.includes(DEFAULT_USER)) return new ErrorReply("ERR The 'default' user cannot be removed");
  return changeUsers(call, (acl) => names.filter((name) => acl.remove(name)).length);
}

function selectorFields(selector: Selector): [Reply, Reply][] {
  return [
    ['commands', selector.commandRules],
    ['keys', selector.keyRules],
    ['channels', selector.channelRules],
    ['databases', selector.databaseRules],
  ];
}

function permissionFields({ root, selectors }: Permissions): [Reply, Reply][] {
  return [
    ...selectorFields(root),
    ['selectors', selectors.map((selector) => new MapReply(selectorFields(selector)))],
  ];
}

/** ACL GETUSER username */
export function aclGetuser(call: CommandCall, args: string[]): Reply {
  redactFrom(call, args, 2);
  const user = call.server.acl.get(args[2]!);
  if (user === undefined) return null;
  return new MapReply([
    ['flags', new SetReply(user.flags)],
    ['passwords', user.passwords],
    ...permissionFields(user.permissions),
    ['roles', [...user.roles]],
  ]);
}

/** ACL SETROLE rolename [rule ...] */
export function aclSetrole(call: CommandCall, args: string[]): Reply | Promise<Reply> {
  redactFrom(call, args, 2);
  return changeUsers(call, (acl) => acl.setRole(args[2]!, args.slice(3)));
}

/** ACL DELROLE rolename [rolename ...] */
export function aclDelrole(call: CommandCall, args: string[]): Reply | Promise<Reply> {
  redactFrom(call, args, 2);
  return changeUsers(call, (acl) => acl.removeRoles(args.slice(2)));
}

/** ACL GETROLE rolename */
export function aclGetrole(call: CommandCall, args: string[]): Reply {
  redactFrom(call, args, 2);
  const { acl } = call.server;
  const role = acl.role(args[2]!);
  if (role === undefined) return null;
  const users = acl.holders(role.name).map((user) => user.name);
  return new MapReply([...permissionFields(role.permissions), ['users', users]]);
}

export function aclRoles({ server }: CommandCall): Reply {
  return server.acl.allRoles().map((role) => role.name);
}

export function aclList({ server }: CommandCall): Reply {
  return server.acl.list();
}

/** The XOR of the SHA-256 of each line of ACL LIST. */
export function aclDigest({ server }: CommandCall): Reply {
  const digest = Buffer.alloc(32);
  for (const line of server.acl.list()) {
    for (const [i, byte] of createHash('sha256').update(line, 'latin1').digest().entries())
      digest[i]! ^= byte;
  }
  return digest.toString('hex');
}

export function aclUsers({ server }: CommandCall): Reply {
  return server.acl.all().map((user) => user.name);
}

export function aclLoad(call: CommandCall): Reply | Promise<Reply> {
  if (call.server.config.str('aclfile') === '') return NO_FILE;
  return changeUsers(call, (acl) => acl.load());
}

export function aclSave({ server }: CommandCall): Reply {
  if (server.config.str('aclfile') === '') return NO_FILE;
  if (server.users.save()) return OK;
  return new ErrorReply(
    'ERR There was an error trying to save the ACLs. Please check the server logs for more information',
  );
}

/** ACL GENPASS [bits] */
export function aclGenpass(_call: CommandCall, args: string[]): Reply {
  if (args.length > 3) return wrongArguments(args[1]!);
  const bits = args.length === 3 ? parseInteger(args[2]!) : BigInt(PASSWORD_BITS);
  if (bits === null) return NOT_AN_INTEGER;
  if (bits <= 0n || bits > MAX_PASSWORD_BITS) {
    return new ErrorReply(
      'ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to ' +
        `${MAX_PASSWORD_BITS}`,
    );
  }
  const digits = Math.ceil(Number(bits) / 4);
  return randomBytes(Math.ceil(digits / 2))
    .toString('hex')
    .slice(0, digits);
}

/** ACL LOG [count | RESET] */
export function aclLog({ server }: CommandCall, args: string[]): Reply {
  if (args.length > 3) return wrongArguments(args[1]!);
  const { log } = server.acl;
  if (args.length === 3 && asciiLower(args[2]!) === 'reset') {
    log.reset();
    return OK;
  }
  const count = args.length === 3 ? parseInteger(args[2]!) : BigInt(DEFAULT_LOG_COUNT);
  if (count === null) return NOT_AN_INTEGER;
  const now = Date.now();
  return log.latest(Math.max(0, Number(count))).map(
    (entry) =>
      new MapReply([
        ['count', entry.count],
        ['reason', entry.reason],
        ['context', entry.context],
        ['object', entry.object],
        ['username', entry.username],
        ['age-seconds', new Double((now - entry.updated) / 1000)],
        ['client-info', entry.clientInfo],
        ['entry-id', entry.id],
        ['timestamp-created', entry.created],
        ['timestamp-last-updated', entry.updated],
      ]),
  );
}
