/** CONFIG, as handlers of the command table. */

import { OK, type Reply } from '../base/reply.js';
import { configGet, configRewrite, configSet } from '../config/commands.js';
import { isSensitive } from '../config/config.js';
import { configInfo } from '../config/info.js';
import type { CommandCall } from './context.js';

export function configGetCommand({ server }: CommandCall, args: string[]): Reply {
  return configGet(server.config, args.slice(2));
}

export function configInfoCommand(_call: CommandCall, args: string[]): Reply {
  return configInfo(args.slice(2));
}

export function configSetCommand({ server, client }: CommandCall, args: string[]): Reply {
  // Secrets must not show in COMMANDLOG and MONITOR, whether the command succeeds or not.
  for (let i = 2; i + 1 < args.length; i += 2) {
    if (isSensitive(args[i]!)) server.native.commands.redact(i + 1);
  }
  const loading = server.native.rdb.loading();
  return configSet(server.config, args.slice(2), {
    loading: loading.active || loading.aside,
    local: client.local,
  });
}

export function configRewriteCommand({ server }: CommandCall): Reply {
  return configRewrite(server.config, server.acl.configLines);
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
