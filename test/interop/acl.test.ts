// ACL compared with Valkey 9.1.2: applies random rules to a user, then compares ACL LIST, ACL GETUSER, and ACL DRYRUN of random
// commands. The environment variables ACL_SEED and ACL_STEPS select the run.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../support/kvasir.js';
import type { RespClient, RespValue } from '../support/resp-client.js';
import { findValkeyServer, type RunningValkey, startValkey } from '../support/valkey.js';
import { Random } from './differential/random.js';
import { COMMANDS_NOT_IN_VALKEY, usesValkey92Syntax } from './valkey-commands.js';

const binary = findValkeyServer();
const STEPS = Number(process.env.ACL_STEPS ?? 1500);
const SEED = Number(process.env.ACL_SEED ?? 1);
const DRY_RUNS = 12;

const CATEGORIES = [
  'all',
  'read',
  'write',
  'keyspace',
  'fast',
  'slow',
  'string',
  'dangerous',
  'pubsub',
  'nope',
];
const KEYS = ['a', 'b', 'ab', 'abc', 'b1', '', 'x*', 'KEYS', 'get'];
const PATTERNS = ['a', 'b', 'a*', 'b?', '[ab]*', '*b*', 'x\\*', '**', '', 'a b', '*'];
const NUMBERS = ['0', '1', '2', '15', '16', '-1', 'x', '01', '+1', ' 1', '', '3000000000'];

/** Commands whose keys, channels or databases a key spec alone cannot find. K is a key, N a number, W any word. */
const CALLS = [
  'set K v',
  'set K v get',
  'set K v W W',
  'bitfield K get u8 0',
  'bitfield K get u8 0 overflow wrap set u8 0 1',
  'bitfield K W W W W',
  'sort K by W get W store K store K',
  'sort K limit store K store K',
  'sort_ro K by W get W',
  'georadius K 1 1 1 m store K storedist K',
  'georadius K 1 1 1 m storedist',
  'georadiusbymember K m 1 m W K',
  'geosearchstore K K fromlonlat 1 1 byradius 1 m',
  'migrate h 1 K 0 9',
  'migrate h 1 K 0 9 auth keys keys K K',
  'migrate h 1 K 0 9 W W W W',
  'xread streams K K 1 1',
  'xread count 1 streams K 1',
  'xread block streams streams K 1',
  'xreadgroup group streams K streams K 1',
  'zunionstore K N K K',
  'zunionstore K 2 K K weights 1 1',
  'zunion N K K',
  'zinterstore K 1 K',
  'zdiffstore K 2 K K K',
  'sintercard N K K',
  'lmpop N K K left',
  'blmpop 0 N K K left',
  'eval x N K K',
  'eval_ro x N K K',
  'fcall x N K K',
  'mget K K K',
  'mset K v K v',
  'msetnx K v K',
  'rename K K',
  'copy K K',
  'copy K K db N',
  'copy K K replace db N db N',
  'copy K K db',
  'copy K K W W W',
  'move K N',
  'select N',
  'swapdb N N',
  'flushall',
  'flushdb',
  'dbsize',
  'publish K v',
  'spublish K v',
  'subscribe K K',
  'psubscribe K W',
  'ssubscribe K K',
  'unsubscribe K',
  'punsubscribe K',
  'object encoding K',
  'object freq K',
  'memory usage K',
  'config get K',
  'client id',
  'client W W W',
  'debug object K',
  'debug W',
  'lmove K K left left',
  'smove K K m',
  'bitop and K K K',
  'pfcount K K',
  'pfmerge K K K',
  'getset K v',
  'exists K K',
  'watch K K',
  'unwatch',
  'ping',
  'auth x',
  'hello',
];

class Rules {
  constructor(
    private readonly random: Random,
    private readonly commands: readonly string[],
  ) {}

  /** A rule that is valid in a selector. */
  permission(): string {
    const { random } = this;
    const sign = random.pick(['+', '+', '-']);
    switch (random.int(0, 11)) {
      case 0:
      case 1:
      case 2:
        return sign + this.#cased(random.pick(this.commands));
      case 3:
        return `${sign}@${this.#cased(random.pick(CATEGORIES))}`;
      case 4:
        return (
          sign +
          random.pick([
            'select|0',
            'select|1',
            'config|get',
            'config|nope',
            'debug|object',
            'nope',
            'client|id|x',
          ])
        );
      case 5:
        return `${random.pick(['~', '%R~', '%W~', '%RW~', '%wr~', '%~', '%', '%RR~', '%RW'])}${random.pick(PATTERNS)}`;
      case 6:
        return `~${random.pick(PATTERNS)}`;
      case 7:
        return `&${random.pick(PATTERNS)}`;
      case 8:
        return `db=${Array.from({ length: random.int(1, 3) }, () => random.pick(NUMBERS.slice(0, random.pick([4, 4, 4, 12])))).join(',')}`;
      default:
        return random.pick([
          'allkeys',
          'AllKeys',
          'resetkeys',
          'resetkeys',
          'allchannels',
          'resetchannels',
          'resetchannels',
          'alldbs',
          'resetdbs',
          'allcommands',
          'nocommands',
          '',
        ]);
    }
  }

  #cased(name: string): string {
    return this.random.chance(0.1) ? name.toUpperCase() : name;
  }

  /** A random rule, as one or several ACL SETUSER arguments. */
  rule(): string[] {
    const { random } = this;
    if (random.chance(0.7)) return [this.permission()];
    if (random.chance(0.5)) {
      const selector = Array.from({ length: random.int(0, 4) }, () => this.permission());
      const text = `(${selector.join(random.pick([' ', '  ']))}${random.pick([')', ')', ' )', ''])}`;
      return random.chance(0.5) ? [text] : text.split(' ');
    }
    return [
      random.pick([
        'on',
        'ON',
        'off',
        'nopass',
        'resetpass',
        'reset',
        'clearselectors',
        'sanitize-payload',
        'skip-sanitize-payload',
        '>p',
        '>q',
        '<p',
        '<q',
        `#${'0a'.repeat(32)}`,
        `!${'0a'.repeat(32)}`,
        '#0a',
        '()',
        ')',
        '(',
        'nope',
      ]),
    ];
  }

  call(): string[] {
    const { random } = this;
    if (random.chance(0.3)) {
      const words = Array.from({ length: random.int(0, 4) }, () => random.pick(KEYS));
      return [...random.pick(this.commands).split('|'), ...words];
    }
    return random
      .pick(CALLS)
      .split(' ')
      .map((word) => {
        if (word === 'K') return random.pick(KEYS);
        if (word === 'N') return random.pick(NUMBERS);
        if (word === 'W')
          return random.pick([
            ...KEYS,
            ...NUMBERS,
            'store',
            'db',
            'replace',
            'list',
            'object',
            'auth',
            'nosort',
          ]);
        return word;
      });
  }
}

let kvasir: RunningKvasir;
let valkey: RunningValkey;
let ours: RespClient;
let theirs: RespClient;

beforeAll(async () => {
  if (binary === undefined) return;
  [kvasir, valkey] = await Promise.all([startKvasir(), startValkey(binary)]);
  [ours, theirs] = await Promise.all([
    kvasir.connect({ statuses: true }),
    valkey.connect({ statuses: true }),
  ]);
});

afterAll(async () => {
  ours?.close();
  theirs?.close();
  await kvasir?.stop();
  await valkey?.stop();
});

test.skipIf(binary === undefined)('random rules have the same effect on both servers', async () => {
  const random = new Random(SEED);
  const built = ((await ours.send('COMMAND', 'LIST')) as string[])
    .filter((name) => !COMMANDS_NOT_IN_VALKEY.includes(name))
    .sort();
  const rules = new Rules(random, built);
  const known = new Set(built.map((name) => name.split('|')[0]));
  for (let step = 0; step < STEPS; step++) {
    const setuser = ['ACL', 'SETUSER', 'u'];
    for (let i = random.int(1, 5); i > 0; i--) setuser.push(...rules.rule());
    const commands: string[][] = random.chance(0.1) ? [['ACL', 'DELUSER', 'u']] : [];
    commands.push(['SELECT', `${random.int(0, 2)}`], setuser, ['ACL', 'LIST'], ['ACL', 'GETUSER', 'u']);
    for (let i = 0; i < DRY_RUNS; i++) {
      const call = rules.call();
      if (known.has(call[0]!) && !usesValkey92Syntax(call)) commands.push(['ACL', 'DRYRUN', 'u', ...call]);
    }
    const [got, expected] = await Promise.all([ours.pipeline(commands), theirs.pipeline(commands)]);
    for (const [i, command] of commands.entries()) {
      const context = `step ${step}: ${JSON.stringify(command)} after ${JSON.stringify(setuser)} for ${shown(expected[commands.indexOf(setuser) + 1])}`;
      // A sync would give a user with `db=` every database, so Kvasir also refuses that (databases/channels.test.ts).
      const isSync = command[1] === 'DRYRUN' && /^p?sync$/.test(command[3]!);
      if (isSync && /\b(db=|resetdbs)/.test(shown(expected[commands.indexOf(setuser) + 1]))) {
        expect(
          [expected[i], `User u has no permissions to run the '${command[3]}' command`],
          context,
        ).toContainEqual(got[i]);
        continue;
      }
      // Valkey 9.2 added the last field.
      const added = command[1] === 'GETUSER' && expected[i] !== null;
      expect(got[i], context).toEqual(added ? [...(expected[i] as RespValue[]), 'roles', []] : expected[i]);
    }
  }
});

function shown(list: RespValue | undefined): string {
  return JSON.stringify((list as string[])?.find((line) => String(line).startsWith('user u ')) ?? null);
}
