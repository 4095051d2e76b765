/** The first step of a server's life: read the configuration and set up the log. */
import { ruleContext } from '../acl/acl.js';
import { AclDeclarations, type Declared } from '../acl/declarations.js';
import { Log } from '../base/log.js';
import { failoverGroupCommands } from '../commands/group.js';
import { CommandTable, KNOWN_GROUPS } from '../commands/registry.js';
import { Config } from '../config/config.js';
import type { WorkingDirectory } from '../config/directory.js';
import type { Directives } from '../config/file.js';
import { openAddon } from '../native/addon.js';

/** Everything a Server is built from. It serves one Server only. */
export interface ServerSetup {
  readonly config: Config;
  readonly log: Log;
  /** With `rename-command` applied. */
  readonly commands: CommandTable;
  readonly acl: Declared;
}

/**
 * @param read Fills the configuration from the entry point's sources.
 * @throws ConfigError
 */
export function configure(
  directory: WorkingDirectory,
  read: (config: Config, directives: Directives) => void,
): ServerSetup {
  const log = new Log({}, { datagram: (path, data) => openAddon().unixDatagramSend(path, data) });
  // ACL rules and rename-command may name a group's commands before `failover-group` is read.
  const commands = new CommandTable(KNOWN_GROUPS);
  const config = new Config({
    directory,
    log: (level, message) => log.write(level, Buffer.from(message, 'latin1')),
  });
  const acl = new AclDeclarations(ruleContext(config, commands, () => {}));
  read(config, {
    renameCommand: (from, to) => {
      if (commands.lookup(from) === undefined) return 'No such command in rename-command';
      return commands.rename(from, to) ? null : 'Target command name already exists';
    },
    user: (words, source) => acl.addUser(words, source),
    role: (words, source) => acl.addRole(words, source),
  });
  if (config.str('failover-group') === '') commands.dropLast(failoverGroupCommands);
  configureLog(log, config);
  config.onChange(() => configureLog(log, config));
  return { config, log, commands, acl };
}

function configureLog(log: Log, config: Config): void {
  log.configure({
    level: config.choice('loglevel'),
    format: config.choice('log-format'),
    timestampFormat: config.choice('log-timestamp-format'),
    logfile: config.directory.resolve(config.str('logfile')),
    syslogEnabled: config.bool('syslog-enabled'),
    syslogIdent: config.str('syslog-ident'),
    syslogFacility: config.choice('syslog-facility'),
  });
}
