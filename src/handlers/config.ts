/** CONFIG, as handlers of the command table. */

import { NODE_USER } from '../acl/acl.js';
import { DEFAULT_USER } from '../acl/user.js';
import { ErrorReply, OK, type Reply } from '../base/reply.js';
import { configGet, configRewrite, configSet } from '../config/commands.js';
import { findParameter, isSensitive } from '../config/config.js';
import { configInfo } from '../config/info.js';
import type { CommandCall } from './context.js';
import { refuseLocalChange } from './local-users.js';

export function configGetCommand({ server, client }: CommandCall, args: string[]): Reply {
  const values = configGet(server.config, args.slice(2));
  // The nodes send this login's password in AUTH, so it must not reveal the one from which it derives.
  if (
    values.has('cluster-bus-password') &&
    server.users.isInUse &&
    server.native.acl.userOf(client.id) === NODE_USER
  )
    values.delete('cluster-bus-password');
  return values;
}

export function configInfoCommand(_call: CommandCall, args: string[]): Reply {
  return configInfo(args.slice(2));
}

export function configSetCommand({ server, client }: CommandCall, args: string[]): Reply | Promise<Reply> {
  // Secrets must not show in COMMANDLOG and MONITOR, whether the command succeeds or not.
  for (let i = 2; i + 1 < args.length; i += 2) {
    if (isSensitive(args[i]!)) server.native.commands.redact(i + 1);
  }
  const loading = server.native.rdb.loading();
  const set = () =>
    configSet(server.config, args.slice(2), {
      loading: loading.active || loading.aside,
      local: client.local,
    });
  const setsPassword = args.some((name, i) => i % 2 === 0 && findParameter(name)?.name === 'requirepass');
  const refusal = setsPassword ? refuseLocalChange({ server, client }) : null;
  if (refusal !== null) return refusal;
  if (!setsPassword || !server.users.isControlled || args.length % 2 !== 0) return set();
  // The other parameters could not be undone if the controller refused the password.
  if (args.length > 4)
    return new ErrorReply('ERR With shared users, set requirepass in a CONFIG SET of its own');
  const rules = ['resetpass', args[3] === '' ? 'nopass' : `>${args[3]}`];
  const changed = server.users.change(client, (acl) => acl.set(DEFAULT_USER, rules));
  const finish = (reply: Reply) => (reply === OK ? set() : reply);
  return changed instanceof Promise ? changed.then(finish) : finish(changed);
}

export function configRewriteCommand({ server }: CommandCall): Reply {
  const { acl, config } = server;
  const reply = configRewrite(config, acl.configLines);
  if (reply === OK) {
    acl.configRewritten();
    server.users.configurationStored();
  }
  return reply;
}

export function configResetStatCommand({ server }: CommandCall): Reply {
  resetStatistics(server);
  return OK;
}

export function resetStatistics(server: CommandCall['server']): void {
  server.native.stats.reset();
  server.programs.scripts.evicted = 0;
  server.cluster?.topology.stats.reset();
  server.rdb.resetStats();
  server.aof.resetStats();
  server.replication.primarySide.stats = { full: 0, partialOk: 0, partialFailed: 0 };
}
