// CONFIG GET and SET compared with Valkey 9.1.2: the same names and defaults, and the same replies to thousands of CONFIG SET
// calls.

import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { configRewrite, configSet } from '../../src/config/commands.js';
import type { Config } from '../../src/config/config.js';
import { HIDDEN, type Parameter } from '../../src/config/parameter.js';
import { type ParameterName, parameters } from '../../src/config/parameters.js';
import {
  configGet,
  context,
  load,
  Peer,
  peer,
  resp2,
  scratch,
  useValkeyDefaults,
  words,
} from '../support/config-peer.js';
import { NEW_PARAMETERS } from '../support/valkey-9-2.js';

const integers = [
  ...[
    '0',
    '1',
    '-1',
    '+1',
    '01',
    '-0',
    ' 1',
    '1 ',
    '1.5',
    '1e3',
    '5',
    '100',
    '1000',
    '65535',
    '65536',
    '0x10',
    '777',
  ],
  ...[
    '2147483647',
    '2147483648',
    '-2147483648',
    '-2147483649',
    '4294967295',
    '4294967296',
    '9223372036854775807',
  ],
  ...[
    '9223372036854775808',
    '-9223372036854775808',
    '18446744073709551615',
    '18446744073709551616',
    '1'.repeat(130),
  ],
];
const sizes = [
  ...[
    '1b',
    '2k',
    '2kb',
    '2KB',
    '3m',
    '3mb',
    '4g',
    '4gB',
    'kb',
    '10tb',
    '-5mb',
    '1 mb',
    '999999999999gb',
    '5%',
    '0%',
  ],
  ...['100%', '101%', '-5%', '%', '5 %', '1.5mb', '17179869184gb'],
];
const texts = [
  ...[
    'yes',
    'no',
    'YES',
    'No',
    'maybe',
    'yes no',
    'abc',
    'ABC def',
    'a/b',
    'a\\b',
    'a\0b',
    'é',
    '\n',
    'a\r\nb',
    '"q"',
  ],
  ...[
    'x'.repeat(45),
    'x'.repeat(46),
    'x'.repeat(255),
    'x'.repeat(256),
    'x'.repeat(257),
    'host-1.example',
    'a_b',
    'a,b',
  ],
  ...[
    '127.0.0.1',
    '1.2.3',
    '01.2.3.4',
    '256.1.1.1',
    '::1',
    'fe80::1',
    'fe80::1%lo',
    '::ffff:1.2.3.4',
    ':::',
    '*',
    '~',
  ],
  ...['{title}', '{title} x', '{bad}', '{{', '{', '{port}', '{unixsocket} {server-mode}', ' ', 'dump.rdb'],
];
const special: Record<string, string[]> = {
  save: [
    ...[
      '900 1',
      '900 1 300 10',
      '900',
      '0 1',
      '-1 1',
      '1 -1',
      '1 0',
      'a b',
      '900  1',
      '900 1 ',
      ' 900 1',
      '+9 +1',
    ],
    ...['9 4294967297', '9 2147483648', '900 1 x', '60 1000'],
  ],
  'client-output-buffer-limit': [
    ...['normal 1gb 2gb 60', 'slave 1gb 2gb 60', 'replica 3gb 2gb 61', 'PUBSUB 1gb 512mb 5', 'master 1 1 1'],
    ...['primary 1 1 1', 'normal 1gb 1gb', 'normal 1gb 1gb x', 'normal x 1 1', 'normal 1 -1 1', 'foo 1 1 1'],
    ...['normal 0 0 0 replica 1gb 64mb 60 pubsub 32mb 8mb 60', 'normal 0 0 -1', 'normal 0 0 4294967296'],
    ...['normal 0 0 2147483648', 'normal 0 0 0 foo 1 1 1'],
  ],
  'oom-score-adj-values': [
    '0 200 800',
    '1 2 3',
    '3 2 1',
    '-2000 0 2000',
    '-2001 0 0',
    '1 2',
    '1 2 3 4',
    'a b c',
    '1  2',
  ],
  'notify-keyspace-events': [
    ...[
      'A',
      'KEA',
      'KEAn',
      'KEAm',
      'g$lshzxetd',
      'Kg',
      'Ex',
      'KEgx',
      'nm',
      'q',
      'K E',
      'AKEnm',
      'd',
      'KExe',
      'Ed',
    ],
  ],
  bind: [
    '127.0.0.1',
    '127.0.0.1 ::1',
    '* -::*',
    Array(16).fill('a').join(' '),
    Array(17).fill('a').join(' '),
    'a  b',
  ],
  'latency-tracking-info-percentiles': [
    ...[
      '50',
      '50 99',
      '0 100',
      '100.1',
      '-1',
      '50 x',
      '99.99',
      '1e1',
      '.5',
      '5.',
      '+5',
      '-0',
      '-0.0',
      'inf',
      '-inf',
      'nan',
    ],
    ...[
      '99.1234567',
      '1e-400',
      '1e400',
      '0x10',
      '0e5',
      '1e',
      '50  99',
      ' 50',
      '33.3333333 66.6666667',
      'infinity',
    ],
  ],
  'shutdown-on-sigint': [
    ...[
      'default',
      'save',
      'nosave',
      'save nosave',
      'now nosave',
      'force now nosave',
      'default now',
      'safe failover',
    ],
    ...['now now', 'bad', 'save bad', 'save  now', 'NOW Save', 'failover safe force now save'],
  ],
  'rdma-bind': ['127.0.0.1', 'a b'],
  dir: ['.', '/', './nowhere', '/dev/null', 'x'.repeat(300), '/proc'],
};

/**
 * Whether setting this value would make Valkey open a port, evict the test's client, signal itself or starve
 * this machine.
 */
function isUnsafeToSet(name: string, value: string): boolean {
  const number = /^[0-9]+$/.test(value) ? Number(value) : 0;
  if (name === 'port' || name === 'rdma-port') return number > 0 && number < 65536;
  // Whether Valkey accepts this depends on the allocator that it was built with.
  if (name === 'activedefrag') return /^yes/i.test(value);
  if (name === 'maxclients') return number > 10000 && number <= 4294967295;
  if (name === 'io-threads') return number > 5 && number <= 256;
  if (name === 'watchdog-period') return number > 0 && number <= 2147483647;
  // The OOM scores that a process may set for itself depend on its privileges.
  return name === 'oom-score-adj' && /^(yes|relative|absolute)$/i.test(value);
}

function attempts(parameter: Parameter, name: string): string[] {
  const values = [
    '',
    ...(special[parameter.name === 'shutdown-on-sigterm' ? 'shutdown-on-sigint' : parameter.name] ?? []),
  ];
  if (parameter.type === 'int')
    values.push(...integers, ...sizes, 'yes', 'abc', 'a\0b', String(parameter.default));
  else if (parameter.type === 'choice') {
    values.push('nonsense', '0', `${parameter.default} ${parameter.default}`, `${parameter.default}\0x`);
    values.push(...parameter.values, ...parameter.values.map((value) => value.toUpperCase()));
    values.push(...Object.keys(parameter.synonyms), parameter.default);
  } else if (parameter.type === 'bool') values.push(...texts.slice(0, 7), '1', 'true', 'yes\0x', 'no');
  else values.push(...texts, '1', '-1');
  return values.filter((value) => !isUnsafeToSet(name, value) && !/-adaptive$/i.test(value));
}

/** Parameters that Valkey 9.2 has added, or whose values it has changed. */
const changedInValkey92 = [
  ...NEW_PARAMETERS,
  'commandlog-reply-larger-than',
  'commandlog-request-larger-than',
  'cluster-announce-ip',
  'cluster-replica-no-failover',
  'notify-keyspace-events',
  'rdbcompression',
];

const names = (parameters as readonly Parameter[])
  // Valkey has client-default-resp only in a build that logs requests.
  .filter(({ origin, name }) => origin === 'valkey' && name !== 'client-default-resp')
  .filter((parameter) => !changedInValkey92.includes(parameter.name))
  .flatMap((parameter) =>
    [parameter.name, parameter.alias].filter((name) => name !== null).map((name) => ({ name, parameter })),
  );

/** A seeded source of integers below a bound (mulberry32). */
function generator(seed: number): (bound: number) => number {
  let state = seed;
  return (bound) => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) % bound;
  };
}

describe.skipIf(peer === undefined)('compared with Valkey 9.1.2', () => {
  let directory: string;

  beforeAll(() => {
    directory = scratch();
  });

  afterAll(() => {
    rmSync(directory, { recursive: true, force: true });
  });

  function subdirectory(name: string): string {
    const path = join(directory, name);
    mkdirSync(path);
    return path;
  }

  describe('CONFIG GET and SET', () => {
    let server: Peer;
    let config: Config;
    const options = ['--enable-protected-configs', 'yes'];

    beforeAll(async () => {
      const cwd = subdirectory('set');
      server = await Peer.start(cwd, options);
      await server.send('CLIENT', 'NO-EVICT', 'on');
      config = load(cwd, [...options, '--port', '0', '--unixsocket', server.path]);
      useValkeyDefaults(config);
    });

    afterAll(() => server.stop());

    it('lists the same names with the same defaults', async () => {
      const theirs = words(await server.send('CONFIG', 'GET', '*'));
      // Lowered by the real server where the limit on open files is low.
      const environment = new Set(['maxclients']);
      const ours = words(resp2(configGet(config, ['*'])));
      const pairs = (list: string[]) =>
        list.flatMap((name, i) => (i % 2 === 0 ? [[name, environment.has(name) ? '' : list[i + 1]]] : []));
      expect(pairs(ours)).toEqual(pairs(theirs));
      expect(theirs).toHaveLength(2 * 237);
    });

    it('answers hidden names and aliases when asked for them', async () => {
      for (const { name, parameter } of names) {
        if ((parameter.flags & HIDDEN) === 0) continue;
        expect(resp2(configGet(config, [name]))).toBe(await server.send('CONFIG', 'GET', name));
      }
    });

    it.each([
      ['MAXMEMORY'],
      ['maxmemory', 'MAXMEMORY'],
      ['MAXMEMORY', 'maxmemory*'],
      ['maxmemory*', 'bind', '*of', 'nothing'],
      ['SLAVE-*'],
      ['[a-c]*-[^x]*'],
      ['*[-]max[-]*'],
      ['[M-m]ax*'],
      ['save', 'slaveof', 'save'],
      ['*lua*', 'key-load-delay', 'KEY-load-DELAY'],
      ['\\*'],
      ['hz?'],
      ['h?'],
      ['[h'],
      ['[h]z'],
      ['a\\ppend*'],
      ['***max***'],
      [''],
    ])('CONFIG GET %j %j', async (...patterns) => {
      expect(resp2(configGet(config, patterns))).toBe(await server.send('CONFIG', 'GET', ...patterns));
    });

    it('gives the same answer to every single value', async () => {
      const differences: string[] = [];
      let count = 0;
      for (const { name, parameter } of names) {
        for (const value of attempts(parameter, name)) {
          count++;
          const [reply, shown] = await Promise.all([
            server.send('CONFIG', 'SET', name, value),
            server.send('CONFIG', 'GET', name),
          ]);
          const ourReply = resp2(configSet(config, [name, value], context));
          const ourShown = resp2(configGet(config, [name]));
          if (ourReply.replace(', allkeys-adaptive, volatile-adaptive', '') !== reply || ourShown !== shown)
            differences.push(
              `${name} ${JSON.stringify(value)}: ${JSON.stringify([reply, shown, ourReply, ourShown])}`,
            );
        }
        // Setting `dir` has moved both servers; the rest of the test needs the original directories.
        if (name === 'dir') {
          await server.send('CONFIG', 'SET', 'dir', join(directory, 'set'));
          configSet(config, ['dir', join(directory, 'set')], context);
        }
      }
      expect(differences).toEqual([]);
      expect(count).toBeGreaterThan(5000);
      expect(resp2(configGet(config, ['*']))).toBe(await server.send('CONFIG', 'GET', '*'));
    });

    it('agrees on random patterns', async () => {
      const random = generator(1);
      const alphabet = [
        '*',
        '*',
        '?',
        '[',
        ']',
        '^',
        '-',
        '\\',
        'a',
        'e',
        'M',
        's',
        'max',
        'tls',
        'z',
        '-size',
        '',
      ];
      for (let i = 0; i < 500; i++) {
        const pattern = Array.from({ length: 1 + random(7) }, () => alphabet[random(alphabet.length)]).join(
          '',
        );
        const theirs = words(await server.send('CONFIG', 'GET', pattern));
        expect([pattern, words(resp2(configGet(config, [pattern])))]).toEqual([pattern, theirs]);
      }
    });

    it('agrees on random combinations, good and bad', async () => {
      const random = generator(2);
      const usable = names.filter(({ name }) => name !== 'dir');
      for (let i = 0; i < 500; i++) {
        const args = Array.from({ length: 1 + random(4) }, () => {
          const { name, parameter } = usable[random(usable.length)]!;
          // Valkey rolls a value back by parsing its printed form, which corrupts these values. Kvasir restores them exactly.
          const values = attempts(parameter, name).filter(
            (value) => !/^9 2147483648$|[0-9]\.[0-9]{7}/.test(value),
          );
          // Use mostly valid values, or most combinations would fail at their first parameter.
          const value =
            random(4) === 0 ? values[random(values.length)]! : config.text(parameter.name as ParameterName);
          return [name, value];
        }).flat();
        const theirs = await server.send('CONFIG', 'SET', ...args);
        expect([args, resp2(configSet(config, args, context))]).toEqual([args, theirs]);
        expect([args, resp2(configGet(config, ['*']))]).toEqual([
          args,
          await server.send('CONFIG', 'GET', '*'),
        ]);
      }
    });

    it.each([
      ['maxmemory', '10000001', 'maxmemory', '10000002'],
      ['maxmemory', '10000001', 'MAXMEMORY', '10000002'],
      ['slowlog-max-len', '7', 'commandlog-slow-execution-max-len', '8'],
      ['slowlog-max-len', '7', 'SLOWLOG-max-len', '8'],
      ['maxmemory', '10000003', 'nothing', '1'],
      ['nothing\r\nelse', '10000003'],
      ['nothing', '1', 'daemonize', 'yes'],
      ['daemonize', 'yes', 'nothing', '1'],
      ['DAEMONIZE', 'yes'],
      ['maxmemory', '10000004', 'maxmemory-clients', '200%', 'client-query-buffer-limit', 'invalid'],
      ['maxmemory', '10000005', 'rdma-port', '5', 'hz', '77'],
      ['hz', '0', 'timeout', '5'],
      ['save', '5 5', 'slave-priority', 'x'],
      ['SLAVE-priority', 'x'],
      ['tls-cluster', 'yes', 'tls-replication', 'yes', 'timeout', '9'],
      ['timeout', '9', 'tls-cert-file', '/x', 'tls-replication', 'yes'],
      ['tls-key-file', '/x', 'tls-cluster', 'no'],
      ['dir', '/', 'maxmemory', 'x'],
      ['oom-score-adj-values', '1 2 3', 'timeout', '-1'],
      ['requirepass', '', 'primaryauth', 'x\0y'],
      ['maxmemory', '1', 'hz'],
      ['', ''],
    ])('CONFIG SET %j', async (...args) => {
      expect(resp2(configSet(config, args, context))).toBe(await server.send('CONFIG', 'SET', ...args));
      expect(resp2(configGet(config, ['*']))).toBe(await server.send('CONFIG', 'GET', '*'));
    });
  });

  it('refuses protected parameters', async () => {
    const cwd = subdirectory('protected');
    for (const allowed of ['no', 'local']) {
      const args = ['--enable-protected-configs', allowed];
      const server = await Peer.start(cwd, args);
      try {
        const config = load(cwd, args);
        for (const request of [
          ['dir', '/'],
          ['timeout', '1', 'DBfilename', 'x'],
          ['lua-enable-deprecated-api', 'yes'],
        ]) {
          expect(resp2(configSet(config, request, context))).toBe(
            await server.send('CONFIG', 'SET', ...request),
          );
        }
        expect(resp2(configRewrite(config, { users: () => [] }))).toBe(
          await server.send('CONFIG', 'REWRITE'),
        );
      } finally {
        await server.stop();
      }
    }
  });
});
