/**
 * A server as a program: what surrounds a Server in a process of its own - configuration from file, command line and
 * standard input, daemonising, pid file, supervision, banner, signals, exit.
 */

import { resolve } from 'node:path';
import { AclFatal, ruleContext } from '../../acl/acl.js';
import { UserDeclarations } from '../../acl/declarations.js';
import type { ServerStart } from '../server.js';
import { ClusterFatal } from '../../cluster/cluster.js';
import { CommandTable } from '../../commands/registry.js';
import { fromUtf8 } from '../../config/bytes.js';
import { Config } from '../../config/config.js';
import { ConfigError, loadConfig } from '../../config/file.js';
import { openAddon } from '../../native/addon.js';
import { Log } from '../../observability/log.js';
import { VALKEY_VERSION } from '../../version.js';
import { applyCpuLists } from './cpu-affinity.js';
import { DaemonSide, startDaemon } from './daemon.js';
import { Shutdown, type ShutdownStep, type ShutdownWord, takeSignals } from '../../server/shutdown.js';
import { bindAll, ListenError, type ListenerKind, rebindOnChange } from '../../server/listen.js';
import { LocaleError, Server } from '../../server/server.js';
import {
  adjustOpenFilesLimit,
  logConfigured,
  logReady,
  logSmallMaxmemory,
  logStarting,
  OomScore,
  openFilesLimit,
  PidFile,
  showBanner,
} from './startup.js';
import { Supervisor } from './supervise.js';
import { logBacklogWarning, logSystemWarnings } from './system-checks.js';

function configureLog(log: Log, config: Config): void {
  log.configure({
    level: config.choice('loglevel'),
    format: config.choice('log-format'),
    timestampFormat: config.choice('log-timestamp-format'),
    logfile: config.str('logfile'),
    syslogEnabled: config.bool('syslog-enabled'),
    syslogIdent: config.str('syslog-ident'),
    syslogFacility: config.choice('syslog-facility'),
  });
}

/** SHUTDOWN SAFE: a primary whose slots nobody would serve does not end. */
function safeToEnd(server: Server): ShutdownStep {
  return {
    run: (flags) => {
      const { cluster } = server;
      if (!flags.has('safe') || cluster === null || !cluster.bus.myself.votes) return null;
      return 'This is a voting primary. Shutting down may cause the cluster to go down.';
    },
  };
}

export async function serve(start: ServerStart): Promise<void> {
  const addon = openAddon();
  addon.keepLargeObjectsInHeap();
  addon.deepenStack();
  const log = new Log({}, { datagram: addon.unixDatagramSend });
  const commands = new CommandTable();
  const config = new Config({ log: (level, message) => log.write(level, Buffer.from(message, 'latin1')) });
  const users = new UserDeclarations(ruleContext(config, commands, () => {}));
  try {
    loadConfig(
      config,
      {
        arguments: {
          file: start.configFile === null ? null : fromUtf8(start.configFile),
          stdin: start.stdin !== null,
          options: start.options,
        },
        readStdin: () => start.stdin ?? '',
      },
      {
        renameCommand: (from, to) => {
          if (commands.lookup(from) === undefined) return 'No such command in rename-command';
          return commands.rename(from, to) ? null : 'Target command name already exists';
        },
        user: (words) => users.add(words),
      },
    );
    config.loaded();
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    process.stderr.write(Buffer.from(error.report(), 'latin1'));
    process.exit(1);
  }

  const daemon = DaemonSide.detect();
  if (config.bool('daemonize') && daemon === null) {
    const code = await startDaemon({
      args: start.command,
      cwd: start.cwd,
      ...(start.stdin === null ? {} : { stdin: start.stdin }),
    });
    process.exit(code);
  }

  configureLog(log, config);
  config.onChange(() => configureLog(log, config));
  logSystemWarnings(log, config.bool('disable-thp') ? addon.disableTransparentHugePages : null);
  const supervisor = new Supervisor(log, config.choice('supervised'), {
    env: process.env,
    send: addon.unixDatagramSend,
    stop: () => process.kill(process.pid, 'SIGSTOP'),
  });
  addon.installCrashReport(config.str('logfile'), VALKEY_VERSION, config.bool('crash-log-enabled'));
  logStarting(log);
  logConfigured(log, start.bare, start.program);
  const clients = adjustOpenFilesLimit(
    log,
    config.int('maxclients'),
    openFilesLimit(),
    addon.setOpenFilesLimit,
  );
  if (clients === null) process.exit(1);
  if (clients !== config.int('maxclients')) config.assign('maxclients', String(clients));
  config.onApply('maxclients', () => {
    const asked = config.int('maxclients');
    const possible = adjustOpenFilesLimit(log, asked, openFilesLimit(), addon.setOpenFilesLimit);
    if (possible === asked) return undefined;
    return `The operating system is not able to handle the specified number of clients, try with ${possible ?? 0}`;
  });

  // A period shorter than two rounds of the cron would expire while all is well.
  const windWatchdog = (): undefined => {
    const period = config.int('watchdog-period');
    addon.setWatchdog(period === 0 ? 0 : Math.max(period, 2 * Math.floor(1000 / config.int('hz'))));
  };
  config.onApply('watchdog-period', windWatchdog);

  const clusterEnabled = config.bool('cluster-enabled');
  const pidFile = new PidFile(log, config.str('pidfile'), daemon !== null);
  let shutdown: Shutdown | undefined;
  /** ms; null: the end is the end. */
  let restartDelay: number | null = null;
  let restored = false;
  let server: Server;
  try {
    server = new Server({
      config,
      log,
      commands,
      onCron: () => {
        shutdown?.tick();
        const watched = config.int('watchdog-period') > 0;
        if (watched) windWatchdog();
        return watched || (shutdown?.underWay ?? false);
      },
      onControl: (event) => {
        if (event === 'aof-failed') process.exit(1);
      },
      onFatal: () => process.exit(1),
      executable: fromUtf8(resolve(start.cwd, start.program)),
      supervised: supervisor.active === 'none' ? 'no' : supervisor.active,
      users: users.list,
    });
  } catch (error) {
    const known = [LocaleError, ClusterFatal, AclFatal].some((kind) => error instanceof kind);
    if (!known || !(error instanceof Error)) throw error;
    log.warning(error.message);
    process.exit(1);
  }
  // Before anybody can know that we are here: who reads our pid or our log may send a signal at once.
  shutdown = new Shutdown({
    log,
    notify: (message) => supervisor.notify(message),
    now: () => performance.now(),
    // Between two commands, as all that a signal sets off; the next round of the loop may be a tenth of a second away.
    stir: () => {
      server.loop.stir();
      setImmediate(() => server.loop.round());
    },
    // What the last run left is not to be replaced by the nothing that is here before it has been read.
    isLoading: () => !restored || server.loading,
    timeoutMs: () => config.int('shutdown-timeout') * 1000,
    signalFlags: (signal) =>
      new Set(
        config
          .flags(signal === 'SIGTERM' ? 'shutdown-on-sigterm' : 'shutdown-on-sigint')
          .filter((word): word is ShutdownWord & typeof word => word !== 'default'),
      ),
    drain: server.replication.drain,
    steps: [safeToEnd(server), server.aof.finalSync(), server.rdb.finalSave()],
    pidFile,
    close: (flags) => {
      server.cluster?.leave(flags.has('failover'));
      server.native.halt();
    },
    abandon: () => server.rdb.dropTemporary(),
    // The running turn may be the one that asked for it: it ends first, its replies leave, nothing more is executed.
    exit: (code) => {
      server.programs.execution.abandon();
      setImmediate(() => {
        server.close();
        if (restartDelay !== null) executeAgain(restartDelay);
        process.exit(code);
      });
    },
  });
  // Only failing to start the program again comes back.
  const executeAgain = (delayMs: number) => {
    process.chdir(start.cwd);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs);
    log.warning(`Can't restart: ${addon.execute(start.command[0]!, start.command)}`);
  };
  server.restart = (gracefully, delayMs) => {
    restartDelay = delayMs;
    if (!gracefully) executeAgain(delayMs);
    else if (shutdown.request(new Set(['now']), null) === 'exited') return true;
    restartDelay = null;
    return false;
  };
  server.shutdown = shutdown;
  takeSignals(shutdown);
  log.notice(`monotonic clock: ${addon.clockName()}`);
  pidFile.create();
  applyCpuLists(addon, config.str('server-cpulist'), config.str('bio-cpulist'));
  if (config.bool('set-proc-title')) {
    const showTitle = (): undefined => {
      addon.setTitle(config.processTitle(fromUtf8(start.program)));
    };
    showTitle();
    config.onApply('proc-title-template', showTitle);
  }
  showBanner(log, {
    clusterEnabled,
    port: config.int('port'),
    tlsPort: config.int('tls-port'),
    alwaysShowLogo: config.bool('always-show-logo'),
    syslogEnabled: config.bool('syslog-enabled'),
    logfile: config.str('logfile'),
  });
  logBacklogWarning(log, config.int('tcp-backlog'));
  let kinds: ListenerKind[];
  try {
    kinds = bindAll(server);
    rebindOnChange(server);
  } catch (error) {
    if (!(error instanceof ListenError)) throw error;
    log.warning(error.message);
    process.stderr.write(`${error.message}\n`);
    process.exit(1);
  }
  log.notice('Server initialized');
  const oomScore = new OomScore(log);
  const applyOomScore = () => {
    const mode = config.choice('oom-score-adj');
    const values = config.value('oom-score-adj-values');
    const replica = server.replication.following;
    return oomScore.apply({ mode: mode === 'yes' ? 'relative' : mode, values }, replica);
  };
  applyOomScore();
  server.onRole = applyOomScore;
  config.onApply(['oom-score-adj', 'oom-score-adj-values'], () =>
    applyOomScore() ? undefined : 'Failed to set current oom_score_adj. Check server logs.',
  );
  server.start();
  try {
    await server.cluster?.start();
  } catch (error) {
    if (!(error instanceof ClusterFatal)) throw error;
    log.warning(error.message);
    process.exit(1);
  }
  if (!(await server.restore())) process.exit(1);
  restored = true;
  logReady(log, kinds);
  logSmallMaxmemory(log, config.int('maxmemory'));
  supervisor.ready(false);
  daemon?.ready();
}
