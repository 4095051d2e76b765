// Configuration files and command lines compared with Valkey 9.1.2: both accept them with the same values, or refuse them with the
// same message.

import { spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ConfigError } from '../../src/config/file.js';
import {
  configGet,
  load,
  Peer,
  peer,
  resp2,
  scratch,
  useValkeyDefaults,
  words,
} from '../support/config-peer.js';
import { WAIT_MS } from '../support/timeouts.js';

/**
 * Gives both servers the same file, arguments and input. For the cases in `accepted`, all parameter values
 * are compared; for the others, the printed error.
 */
describe.skipIf(peer === undefined)('configuration files compared with Valkey 9.1.2', () => {
  let cwd: string;

  beforeAll(() => {
    cwd = scratch();
    mkdirSync(join(cwd, 'conf.d'));
    mkdirSync(join(cwd, 'empty.d'));
    writeFileSync(join(cwd, 'conf.d/10-a.conf'), 'timeout 11\nsave 11 1\n');
    writeFileSync(join(cwd, 'conf.d/20-b.conf'), 'timeout 22\nhz 22');
    writeFileSync(join(cwd, 'conf.d/.hidden.conf'), 'timeout 33\n');
    writeFileSync(join(cwd, 'conf.d/bad.txt'), 'timeout 1\n\nnonsense here\n');
  });

  afterAll(() => {
    rmSync(cwd, { recursive: true, force: true });
  });

  const accepted: [text: string, ...args: string[]][] = [
    ['# comment\n\n  maxmemory 100mb  \r\nTIMEOUT 7\n\tmaxmemory-policy "allkeys-lru"\n'],
    ["requirepass ''\nlogfile \"\"\nsyslog-ident 'it''s'\n"],
    ['requirepass "\\x41\\n\\"q\\" \\q"\nprimaryauth \'a\\\'b\\n\'\n'],
    ['primaryuser pre"mid dle"post\'x y\'\n'],
    ['slave-priority 5\nlua-time-limit 7\nhash-max-ziplist-entries 9\nmasterauth x\nslowlog-max-len 3\n'],
    ['save 1 1\nsave 2 2\n'],
    ['save ""\n'],
    ['save 1 1\nsave ""\nsave 3 3\n'],
    ['save "1 1 2 2"\n'],
    ['save 9 9\ninclude conf.d/20-b.conf\nsave 8 8\nsave 7 7\n'],
    ['save 9 9\ninclude conf.d/10-a.conf\n'],
    ['include conf.d/*.conf\n'],
    ['include conf.d/[12]0-?.conf\ntimeout 99\n'],
    ['timeout 99\ninclude ./conf.d/[!1]*.conf\n'],
    ['include conf.d/.h*\n'],
    ['include */[[:digit:]]0-a.conf\n'],
    ['include empty.d/*\ninclude nowhere/*.conf\ntimeout 4\n'],
    ['dir conf.d\ninclude 10-a.conf\ndir ..\n'],
    [
      'client-output-buffer-limit normal 1mb 1mb 1\nclient-output-buffer-limit "pubsub 1 2 3 replica 4 5 6"\n',
    ],
    ['shutdown-on-sigterm nosave force\nshutdown-on-sigint "now save"\n'],
    ['oom-score-adj-values 1 2 3\nlatency-tracking-info-percentiles 10.5 20\nnotify-keyspace-events KEA\n'],
    ['latency-tracking-info-percentiles ""\nbind ""\n'],
    ['latency-tracking-info-percentiles\nsave\n'],
    ['hz 0\n'],
    ['hz 100000\nunixsocketperm 700\nmaxmemory-clients 5%\n'],
    ['unixsocketperm " +70"\nmaxmemory ""\n'],
    ['list-max-ziplist-entries 5\nlua-replicate-commands yes\nio-threads-do-reads no\ndynamic-hz yes\n'],
    ['replicaof no one\n'],
    ['unixsocketgroup ""\npidfile ""\nhash-seed abc\n'],
    ['rdma-bind 127.0.0.1 a\nrdma-port 0\n'],
    ['timeout 5', '--maxmemory 700mb', '--maxmemory-policy volatile-lru'],
    ['timeout 5', 'loglevel', 'verbose', "--maxmemory '700mb'"],
    ['', '--proc-title-template', '--my--title--template', '--loglevel', 'verbose'],
    ['', '--proc-title-template --my--title--template', '--loglevel verbose'],
    ['save 9 9', '--save', '--loglevel', 'verbose'],
    ['save 9 9', '--loglevel', 'verbose', '--save', ''],
    ['save 9 9', '--save', '100', '100'],
    ['save 9 9', '--SAVE', '100 100', '--hz', '50'],
    ['', '--proc-title-template', '--save', '--save', '', '--loglevel', 'verbose'],
    ['', '--shutdown-on-sigint', 'nosave', 'force', 'now', '--shutdown-on-sigterm', 'nosave force'],
    ['', '--dir', './', '--dir', './'],
    ['', '--requirepass', 'a"b\\c\té', '--timeout', '3'],
  ];

  it.each(accepted)('accepts %j %j', async (text, ...args) => {
    const file = join(cwd, 'a.conf');
    writeFileSync(file, Buffer.from(text, 'latin1'));
    const all = ['a.conf', ...args];
    const server = await Peer.start(cwd, all);
    try {
      const config = load(cwd, [...all, '--port', '0', '--unixsocket', server.path]);
      useValkeyDefaults(config);
      const password = config.str('requirepass');
      if (password !== '') await server.send('AUTH', password);
      const theirs = await server.send('CONFIG', 'GET', '*');
      expect(words(resp2(configGet(config, ['*'])))).toEqual(words(theirs));
    } finally {
      await server.stop();
    }
  });

  const refused: [text: string, ...args: string[]][] = [
    ['timeout 1\nnonsense 1\n'],
    ['TimeOut\n'],
    ['timeout 1 2\n'],
    ['timeout x\n'],
    ['\n\n   timeout -1  \n'],
    ['loglevel loud\n'],
    ['requirepass "abc\n'],
    ["requirepass 'abc\n"],
    ['appendonly maybe\n'],
    ['maxmemory 5xb\n'],
    ['maxmemory-clients 101%\n'],
    ['unixsocketperm 888\n'],
    ['unixsocketperm 7777\n'],
    ['unixsocketperm 99999999999999999999999\n'],
    ['databases 0\n'],
    [`hash-seed ${'x'.repeat(257)}`],
    ['dbfilename a/b\n'],
    ['appendfilename ""\n'],
    ['appendfilename a/b\n'],
    ['appenddirname a/b\n'],
    ['cluster-config-file ""\n'],
    ['dir ""\n'],
    ['dir ./nowhere\n'],
    ['save 1\n'],
    ['save "1 1\n'],
    ["save '1 \"1'\nsave 0 0\n"],
    ['oom-score-adj-values\n'],
    ['shutdown-on-sigterm save nosave\n'],
    ['shutdown-on-sigterm ""\n'],
    ['replicaof localhost\n'],
    ['replicaof localhost 70000\n'],
    ['replicaof localhost 6379x\n'],
    ['slaveof localhost 6379\ncluster-enabled yes\n'],
    ['latency-tracking-info-percentiles 101\n'],
    ['client-output-buffer-limit foo 1 1 1\n'],
    ['notify-keyspace-events Q\n'],
    ['notify-keyspace-events K E\n'],
    ['logfile ./nowhere/log\n'],
    ['sentinel monitor a 127.0.0.1 1 1\n'],
    ['my.module\n'],
    ['include\n'],
    ['include a b\n'],
    ['rename-command get\n'],
    ['user\n'],
    ['loadmodule\n'],
    ['dynamic-hz\n'],
    ['timeout 1', '--nonsense', '1'],
    ['timeout 1\n', '--timeout', 'abc'],
    ['timeout 1\n', '--port'],
    ['', 'stray'],
    ['', '--timeout 5', '7'],
    ['proc-title-template "{bad}"\n'],
    ['proc-title-template ""\n'],
    ['cluster-announce-ip "a b"\n'],
    ['cluster-announce-hostname a_b\n'],
    ['include conf.d/bad.txt\n'],
    ['timeout 1\ntimeout \xe9\n'],
    ['timeout 5\0 ignored\nhz 20\n'],
  ];

  it.each(refused)('refuses %j %j', (text, ...args) => {
    // With port 0, Valkey does not listen even if it unexpectedly accepts the file.
    writeFileSync(join(cwd, 'r.conf'), Buffer.from(`port 0\n${text}`, 'latin1'));
    const all = ['r.conf', ...args];
    const theirs = spawnSync(peer!, all, { cwd, encoding: 'latin1', timeout: WAIT_MS });
    expect(theirs.status).toBe(1);
    let error: unknown;
    try {
      load(cwd, all);
    } catch (thrown) {
      error = thrown;
    }
    if (!(error instanceof ConfigError)) throw error ?? new Error(`accepted, but: ${theirs.stderr}`);
    const ours = error.report().replace(/^\(in .*\)\n/m, '');
    // Kvasir shows only the first word of a line that may hold a secret.
    const redacted = theirs.stderr.replace(/^(>>> '"?[\w-]+).*'$/m, "$1 (redacted)'");
    expect(ours).toBe(ours.includes('(redacted)') ? redacted : theirs.stderr);
  });

  it('reads standard input between file and options', async () => {
    writeFileSync(join(cwd, 'i.conf'), 'port 0\ntimeout 1\nhz 20\nmaxmemory 1mb\n');
    const args = ['i.conf', '--maxmemory', '3mb', '-'];
    const input = 'hz 30\nmaxmemory 2mb\nbogus\n';
    const theirs = spawnSync(peer!, args, { cwd, encoding: 'latin1', input, timeout: WAIT_MS });
    let error: unknown;
    try {
      load(cwd, args, input);
    } catch (thrown) {
      error = thrown;
    }
    expect((error as ConfigError).report().replace(/^\(in .*\)\n/m, '')).toBe(theirs.stderr);
    expect((error as ConfigError).place?.source).toBe('standard input');
    const config = load(cwd, args, input.replace('bogus\n', ''));
    expect([config.int('timeout'), config.int('hz'), config.int('maxmemory')]).toEqual([1, 30, 3 << 20]);
  });
});
