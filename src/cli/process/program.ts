/**
 * The standalone server: a Server plus daemonizing, process limits, the pid file, signals and the exit code.
 */
import { resolve } from 'node:path';
import { DEFAULT_USER } from '../../acl/user.js';
import { fromUtf8 } from '../../base/bytes.js';
import { monotonicMs } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import { openFilesLimit } from '../../base/open-files.js';
import { ServerError } from '../../base/server-error.js';
import type { Config } from '../../config/config.js';
import { ProcessDirectory } from '../../config/directory.js';
import { ConfigError, loadConfig, loadDirectives } from '../../config/file.js';
import { openAddon } from '../../native/addon.js';
import { claimHeap } from '../../scripting/heap.js';
import { configure, type ServerSetup } from '../../server/configure.js';
import { ListenError } from '../../server/listen.js';
import { isOpenToNetwork } from '../../server/open-server.js';
import { Server } from '../../server/server.js';
import type { ServerStart } from '../server.js';
import { disableCodeGeneration } from './code-generation.js';
import { applyCpuLists } from './cpu-affinity.js';
import { logCrashReport, reportFatalSignals } from './crash-report.js';
import { DaemonSide, startDaemon } from './daemon.js';
import { HeapTrimmer } from './heap-trimmer.js';
import { closeLostTerminalsAtExit, installSignalHandlers, SECOND_SIGINT_MESSAGE } from './signals.js';
import {
  adjustOpenFilesLimit,
  logConfigured,
  logStarting,
  OomScore,
  PidFile,
  showBanner,
} from './startup.js';
import { notifyMessages, Supervisor } from './supervise.js';
import { logBacklogWarning, logSystemWarnings } from './system-checks.js';
import { setProcessName } from './title.js';
import { findV8Workers } from './v8-workers.js';

export async function serve(start: ServerStart): Promise<void> {
  const addon = openAddon();
  setProcessName('kvasir-server');
  claimHeap();
  addon.keepLargeObjectsInHeap();
  addon.raiseStackLimit();
  closeLostTerminalsAtExit();
  disableCodeGeneration();
  const setup = readConfiguration(start);
  const { config, log } = setup;

  const daemon = DaemonSide.detect();
  const supervisor = new Supervisor(log, daemon === null ? config.choice('supervised') : 'no', {
    env: process.env,
    send: addon.unixDatagramSend,
    stop: () => process.kill(process.pid, 'SIGSTOP'),
  });
  // A supervised server does not daemonize, because the supervisor watches the process that it started.
  if (config.bool('daemonize') && daemon === null && supervisor.active === 'none') {
    process.exit(await startDaemon({ args: start.command, cwd: start.cwd, stdin: start.stdin ?? undefined }));
  }

  logSystemWarnings(log, config.bool('disable-thp') ? addon.disableTransparentHugePages : null);
  reportFatalSignals(config);
  logStarting(log);
  logConfigured(log, start.bare, start.program);
  followOpenFilesLimit(setup);
  if (!addon.manageWorkerPriority(findV8Workers()))
    log.verbose("V8's compiler threads keep their priority while scripts run: RLIMIT_NICE is below 20.");

  try {
    const pidFile = new PidFile(log, config.str('pidfile'), daemon !== null);
    const server = hostServer(start, setup, supervisor, pidFile);
    checkUnusedPassword(server, log);
    // The signal handlers must be installed by now: a tool that reads the pid file or the banner may send a
    // signal at once.
    log.notice(`monotonic clock: ${addon.clockName()}`);
    pidFile.create();
    applyCpuLists(addon, config.str('server-cpulist'), config.str('bio-cpulist'));
    announce(start, setup);
    if (!(await server.start())) return;
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    // A loader has logged its own reason, which tools expect as the last line.
    if (error.code !== 'ERR_KVASIR_LOAD') log.warning(error.message);
    if (error instanceof ListenError) process.stderr.write(`${error.message}\n`);
    process.exit(1);
  }
  supervisor.ready(false);
  daemon?.ready();
}

/** The variable may be meant for the tools alone, so a server that took its password from it would lock clients out. */
function checkUnusedPassword({ acl, config }: Server, log: Log): void {
  const name = ['KVASIR_PASSWORD', 'KVASIR_PASSWORD_FILE'].find((one) => process.env[one]);
  if (name === undefined || !acl.get(DEFAULT_USER)?.isOpen) return;
  const text =
    `The default user has no password. ${name} is set, but only containers and the tools read it. ` +
    'Set requirepass in the configuration file';
  if (isOpenToNetwork(config, acl))
    throw new ServerError('ERR_KVASIR_CONFIG', `${text}, or unset the variable.`);
  log.warning(`WARNING ${text}.`);
}

function readConfiguration(start: ServerStart): ServerSetup {
  const { configFile, stdin, options, defaults, complete, tempTag } = start;
  const sources = {
    arguments: { file: configFile === null ? null : fromUtf8(configFile), stdin: stdin !== null, options },
    readStdin: () => stdin ?? '',
  };
  try {
    const setup = configure(new ProcessDirectory(tempTag), (config, directives) => {
      if (defaults !== undefined) {
        for (const name of loadDirectives(config, defaults, directives)) config.presets.add(name);
      }
      loadConfig(config, sources, directives);
    });
    complete?.(setup);
    return setup;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    process.stderr.write(Buffer.from(error.report(), 'latin1'));
    process.exit(1);
  }
}

/** Creates the server and ties the life of the process to it. */
function hostServer(
  start: ServerStart,
  setup: ServerSetup,
  supervisor: Supervisor,
  pidFile: PidFile,
): Server {
  const { config, log } = setup;
  const oomScore = new OomScore(log);
  const applyOomScore = (): boolean => {
    const mode = config.choice('oom-score-adj');
    const values = config.value('oom-score-adj-values');
    return oomScore.apply(
      { mode: mode === 'yes' ? 'relative' : mode, values },
      config.value('replicaof') !== null,
    );
  };
  applyOomScore();
  config.onApply(['oom-score-adj', 'oom-score-adj-values'], () =>
    applyOomScore() ? undefined : 'Failed to set current oom_score_adj. Check server logs.',
  );
  config.onApply('watchdog-period', () => void armWatchdog(config));

  const trimmer: HeapTrimmer = new HeapTrimmer(config, openAddon(), () => {
    const { used, rss, resident } = server.native.memory.stats(0, 0);
    return { used, overhead: rss - resident - server.programs.retained.total };
  });
  let restartDelayMs: number | null = null;
  const server: Server = new Server(setup, {
    ownsThread: true,
    ownsProcess: true,
    inContainer: start.inContainer === true,
    executable: fromUtf8(resolve(start.cwd, start.program)),
    supervised: supervisor.active === 'none' ? 'no' : supervisor.active,
    restart: (gracefully, delayMs) => {
      if (!gracefully) reexec(start, log, delayMs);
      else if (server.shutdown.request(new Set(['now']), null) === 'exited') restartDelayMs = delayMs;
      return restartDelayMs !== null;
    },
    onCron: () => {
      trimmer.tick(monotonicMs());
      const watched = config.int('watchdog-period') > 0;
      if (watched) armWatchdog(config);
      return watched;
    },
    onRoleChange: applyOomScore,
    onShutdownRequested: () => supervisor.notify(notifyMessages.stopping),
    onShutdownStatus: (status) => supervisor.notify(notifyMessages.status(status)),
    finalSaveInterrupt: () => log.signalLine('warning', SECOND_SIGINT_MESSAGE),
    onShutdownCommitted: () => {
      pidFile.remove();
      log.warning('Valkey is now ready to exit, bye bye...');
      const restarted = server.stopped.then(() => {
        if (restartDelayMs !== null) reexec(start, log, restartDelayMs);
      });
      void restarted.finally(() => process.exit(server.backup.hasLostOnlyCopy ? 1 : 0));
    },
    onCrash: (error) => logCrashReport(server, error),
    onFatal: () => process.exit(1),
    onUnsupportedData: (message) => process.stderr.write(`${message}\n`),
  });
  // Signal handlers, Node itself and preloaded modules run outside the ErrorBoundary. Their errors must not
  // end the process and lose the data.
  process.on('uncaughtException', (error) => server.boundary.report('the process', 'continue', error));
  // Node waits for its threads at exit, even for one on a hung mount. An exec ends them, and keeps the exit code.
  process.on('exit', (code) => {
    if (server.backup.isStalled)
      openAddon().execute(process.execPath, [process.execPath, '-e', `process.exit(${code})`]);
  });
  installSignalHandlers(server, () => {
    server.rdb.close();
    process.exit(1);
  });
  return server;
}

/** Replaces the process with a new run of the same command. Returns only if that fails. */
function reexec(start: ServerStart, log: Log, delayMs: number): void {
  process.chdir(start.cwd);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs);
  log.warning(
    `Can't restart: ${openAddon().execute(process.execPath, [process.execPath, ...start.command])}`,
  );
}

function armWatchdog(config: Config): void {
  const period = config.int('watchdog-period');
  // A period shorter than two cron rounds would expire on a healthy server.
  openAddon().setWatchdog(period === 0 ? 0 : Math.max(period, 2 * Math.floor(1000 / config.int('hz'))));
}

/** Keeps RLIMIT_NOFILE large enough for `maxclients`, or lowers `maxclients`. */
function followOpenFilesLimit({ config, log }: ServerSetup): void {
  const adjust = (): number | null =>
    adjustOpenFilesLimit(log, config.int('maxclients'), openFilesLimit(), openAddon().setOpenFilesLimit);
  const clients = adjust();
  if (clients === null) process.exit(1);
  config.assign('maxclients', String(clients));
  config.onApply('maxclients', () => {
    const possible = adjust();
    if (possible === config.int('maxclients')) return undefined;
    return `The operating system is not able to handle the specified number of clients, try with ${possible ?? 0}`;
  });
}

/** Sets the process title and prints the banner. */
function announce(start: ServerStart, { config, log }: ServerSetup): void {
  if (config.bool('set-proc-title')) {
    const showTitle = (): undefined => {
      openAddon().setTitle(config.processTitle(fromUtf8(start.program)));
    };
    showTitle();
    config.onApply('proc-title-template', showTitle);
  }
  showBanner(log, {
    clusterEnabled: config.bool('cluster-enabled'),
    port: config.int('port'),
    tlsPort: config.int('tls-port'),
    alwaysShowLogo: config.bool('always-show-logo'),
    syslogEnabled: config.bool('syslog-enabled'),
    logfile: config.str('logfile'),
  });
  logBacklogWarning(log, config.int('tcp-backlog'));
}
