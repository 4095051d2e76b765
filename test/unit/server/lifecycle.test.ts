import { EventEmitter } from 'node:events';
import { beforeEach, describe, expect, test } from 'vitest';
import { Log } from '../../../src/base/log.js';
import { installSignalHandlers } from '../../../src/cli/process/signals.js';
import { notifyMessages, Supervisor } from '../../../src/cli/process/supervise.js';
import { Config } from '../../../src/config/config.js';
import type { ShutdownFlags, ShutdownWord } from '../../../src/config/shutdown-flags.js';
import type { ReplicaDrain } from '../../../src/replication/replication.js';
import { Shutdown, type ShutdownHooks, type ShutdownStep } from '../../../src/server/shutdown.js';

let events: string[];
let log: Log;
let now: number;
let loading: boolean;

beforeEach(() => {
  events = [];
  now = 1000;
  loading = false;
  log = new Log(
    { level: 'debug' },
    {
      write: (_file, line) => {
        events.push(
          Buffer.from(line)
            .toString()
            .replace(/^\S+ (\(\d+\) |.{24} . )/, '')
            .trimEnd(),
        );
      },
    },
  );
});

let tickRequests = 0;

/** A step that calls `run` and then allows the shutdown. */
function step(run: (flags: ShutdownFlags, report: (status: string) => void) => void): ShutdownStep {
  return (given, report) => {
    run(given, report);
    return null;
  };
}

function flags(...words: ShutdownWord[]): ShutdownFlags {
  return new Set(words);
}

function shutdown(change: Partial<ShutdownHooks> = {}): Shutdown {
  return new Shutdown({
    log,
    onRequested: () => events.push('requested'),
    onStatus: (status) => events.push(`status ${status}`),
    now: () => now,
    requestTick: () => void tickRequests++,
    isLoading: () => loading,
    timeoutMs: () => 10_000,
    drain: { inSync: () => true, begin: () => {}, cancel: () => {}, report: () => {} },
    steps: [],
    commit: () => events.push('commit'),
    ...change,
  });
}

function signal(it: Shutdown, name: string): boolean {
  const target = new EventEmitter();
  const config = new Config();
  config.assign('shutdown-on-sigint', 'nosave', 'now');
  config.assign('shutdown-on-sigterm', 'save');
  installSignalHandlers({ config, log, loading, shutdown: it }, () => events.push('exit 1'), target);
  return target.emit(name);
}

const END = ['commit'];
const BEGIN = ['User requested shutdown...', 'requested'];

describe('signals', () => {
  test('act in the next tick', () => {
    const it = shutdown();
    it.tick();
    tickRequests = 0;
    expect(it.scheduled).toBe(false);
    signal(it, 'SIGTERM');
    expect(events).toEqual(['Received SIGTERM scheduling shutdown...']);
    expect([it.scheduled, tickRequests]).toEqual([true, 1]);
    it.tick();
    it.tick();
    expect(events.slice(1)).toEqual([...BEGIN, ...END]);
  });

  test('take the flags configured for them', () => {
    const seen: string[][] = [];
    const it = shutdown({
      steps: [step((given) => seen.push([...given]))],
    });
    signal(it, 'SIGINT');
    it.tick();
    signal(it, 'SIGTERM');
    it.tick();
    expect(seen).toEqual([['nosave', 'now'], ['save']]);
  });

  test('a second SIGINT ends at once, a second SIGTERM does not', () => {
    const it = shutdown();
    signal(it, 'SIGTERM');
    signal(it, 'SIGTERM');
    expect(events).not.toContain('exit 1');
    signal(it, 'SIGINT');
    expect(events.slice(2)).toEqual(['You insist... exiting now.', 'exit 1']);
  });

  test('during loading nothing is saved', () => {
    loading = true;
    let seen: ShutdownFlags = flags();
    const it = shutdown({
      steps: [
        step((given) => {
          seen = given;
        }),
      ],
    });
    signal(it, 'SIGINT');
    it.tick();
    expect(events[0]).toBe('Received shutdown signal during loading, scheduling shutdown.');
    expect([...seen]).toEqual(['nosave']);
  });

  test('SIGHUP and SIGUSR1 do nothing', () => {
    const it = shutdown();
    expect(signal(it, 'SIGHUP') && signal(it, 'SIGUSR1')).toBe(true);
    expect(events).toEqual([]);
  });
});

describe('steps', () => {
  const refuses = () => 'Error trying to save the DB';

  test('run in order and report to the supervisor', () => {
    const it = shutdown({
      steps: [
        step(() => events.push('one')),
        step((_flags, report) => report('Saving the final RDB snapshot')),
      ],
    });
    expect(it.request(flags(), 'id=3 addr=x')).toBe('exited');
    expect(events).toEqual([
      "User requested shutdown... (user request from 'id=3 addr=x')",
      'requested',
      'one',
      'status Saving the final RDB snapshot',
      ...END,
    ]);
  });

  test('a step that refuses keeps the server running, and shutdown can be requested again', () => {
    const it = shutdown({ steps: [refuses, step(() => events.push('never'))] });
    signal(it, 'SIGTERM');
    it.tick();
    expect(events.slice(3)).toEqual([
      "Error trying to save the DB, can't exit.",
      "status Error trying to save the DB, can't exit.",
      'Errors trying to shut down the server. Check the logs for more information.',
    ]);
    const before = events.length;
    it.tick();
    expect(events).toHaveLength(before);
    signal(it, 'SIGINT');
    expect(events).not.toContain('You insist... exiting now.');
  });

  test('FORCE overrules them', () => {
    expect(shutdown({ steps: [refuses] }).request(flags('force'), null)).toBe('exited');
    expect(events.slice(2)).toEqual(['Error trying to save the DB. Exit anyway.', ...END]);
  });
});

describe('lagging replicas', () => {
  let synced: boolean;
  let drain: ReplicaDrain;
  beforeEach(() => {
    synced = false;
    drain = {
      inSync: () => synced,
      begin: () => events.push('pause'),
      cancel: () => events.push('resume'),
      report: () => events.push('report'),
    };
  });

  test('get time to catch up', () => {
    const it = shutdown({ drain });
    expect(it.request(flags(), null)).toBe('draining');
    expect(it.request(flags(), null)).toBe('draining');
    it.tick();
    expect(events).toEqual([...BEGIN, 'pause', 'Waiting for replicas before shutting down.']);
    synced = true;
    it.tick();
    expect(events.slice(4)).toEqual(['report', ...END]);
  });

  test('but not more than shutdown-timeout', () => {
    const it = shutdown({ drain });
    it.request(flags(), null);
    now += 9_999;
    it.tick();
    expect(events).not.toContain('commit');
    now += 1;
    it.tick();
    expect(events).toContain('commit');
  });

  test.each([
    ['NOW', flags('now'), 10_000],
    ['no timeout', flags(), 0],
  ])('%s does not wait', (_name, given, timeout) => {
    expect(shutdown({ drain, timeoutMs: () => timeout }).request(given, null)).toBe('exited');
  });

  test('an abort resumes clients and notifies those waiting for the shutdown', async () => {
    const it = shutdown({ drain });
    expect(it.abort()).toBe(false);
    it.request(flags(), null);
    expect(it.draining).toBe(true);
    const failure = it.failure();
    expect(it.abort()).toBe(true);
    await failure;
    expect(events.slice(4)).toEqual(['resume', 'Shutdown manually aborted.']);
    it.tick();
    expect(events).toHaveLength(6);
  });

  test('an abort before the tick cancels the signal', () => {
    const it = shutdown();
    signal(it, 'SIGTERM');
    expect(it.abort()).toBe(true);
    it.tick();
    expect(events).toEqual(['Received SIGTERM scheduling shutdown...', 'Shutdown manually aborted.']);
  });
});

describe('supervision', () => {
  function supervise(mode: 'no' | 'upstart' | 'systemd' | 'auto', env: NodeJS.ProcessEnv, delivered = true) {
    const sent: [string, string][] = [];
    const supervisor = new Supervisor(log, mode, {
      env,
      send: (path, data) => {
        sent.push([path, data]);
        return delivered;
      },
      stop: () => events.push('stopped'),
    });
    return { supervisor, sent, env };
  }

  test('systemd is notified of each lifecycle state', () => {
    const { supervisor, sent } = supervise('auto', { NOTIFY_SOCKET: '@/org/notify' });
    expect(supervisor.active).toBe('systemd');
    supervisor.ready(false);
    supervisor.ready(true);
    supervisor.notify(notifyMessages.status('two\nlines'));
    supervisor.notify(notifyMessages.stopping);
    expect(new Set(sent.map(([path]) => path))).toEqual(new Set(['@/org/notify']));
    expect(sent.map(([, data]) => data)).toEqual([
      'STATUS=Kvasir is loading...\n',
      'STATUS=Ready to accept connections\n',
      `READY=1\nMAINPID=${process.pid}\n`,
      'STATUS=Ready to accept connections in read-only mode. Waiting for MASTER <-> REPLICA sync\n',
      `READY=1\nMAINPID=${process.pid}\n`,
      'STATUS=two lines\n',
      'STOPPING=1\n',
    ]);
    expect(events[0]).toBe('Systemd supervision detected.');
    expect(events[1]).toMatch(/^Supervised by systemd\./);
  });

  test.each([
    ['without a socket', {}, true],
    ['with a relative socket', { NOTIFY_SOCKET: 'x' }, true],
    ['with no listener', { NOTIFY_SOCKET: '/x' }, false],
  ])('systemd %s is missing', (_name, env, delivered) => {
    const { supervisor, sent } = supervise('systemd', env, delivered);
    expect(supervisor.active).toBe('none');
    supervisor.ready(false);
    expect(sent.length).toBeLessThanOrEqual(1);
    expect(events[0]).toMatch(/^systemd supervision error: /);
  });

  test('upstart sees the process stop once', () => {
    const { supervisor, env } = supervise('auto', { UPSTART_JOB: 'kv', NOTIFY_SOCKET: '/x' });
    expect(supervisor.active).toBe('upstart');
    expect(events).toEqual([
      'Upstart supervision detected.',
      'supervised by upstart, will stop to signal readiness.',
      'stopped',
    ]);
    expect(env.UPSTART_JOB).toBeUndefined();
    supervise('upstart', {});
    expect(events[3]).toBe('upstart supervision requested, but UPSTART_JOB not found!');
  });

  test('nothing is sent without a supervisor', () => {
    const { supervisor, sent } = supervise('no', { NOTIFY_SOCKET: '/x', UPSTART_JOB: 'kv' });
    supervisor.ready(false);
    expect([supervisor.active, sent, events]).toEqual(['none', [], []]);
  });
});

test.each([
  [false, 1000],
  [true, 10_000],
])('a departure that another node needs (%s) lasts up to %d ms', (isNeeded, longest) => {
  const departure = { begin: () => {}, isDone: () => false, isNeeded: () => isNeeded, cancel: () => {} };
  let hasExited = false;
  const commit = () => {
    hasExited = true;
  };
  const stopping = shutdown({ departure: () => departure, timeoutMs: () => 10_000, commit });
  stopping.request(flags(), null);
  const exitsAfter = (ms: number) => {
    now += ms;
    stopping.tick();
    return hasExited;
  };
  expect([exitsAfter(longest - 1), exitsAfter(1)]).toEqual([false, true]);
});

test('a slow handover is still followed by the brief wait, in which paused writes are refused', () => {
  let [isNeeded, hasExited] = [true, false];
  const departure = { begin: () => {}, isDone: () => false, isNeeded: () => isNeeded, cancel: () => {} };
  const commit = () => {
    hasExited = true;
  };
  const stopping = shutdown({ departure: () => departure, timeoutMs: () => 10_000, commit });
  stopping.request(flags(), null);
  const exitsAfter = (ms: number) => {
    now += ms;
    stopping.tick();
    return hasExited;
  };
  expect(exitsAfter(3000)).toBe(false);
  isNeeded = false;
  expect([exitsAfter(999), exitsAfter(1)]).toEqual([false, true]);
});
