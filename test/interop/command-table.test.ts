/**
 * The command table compared with Valkey: COMMAND INFO and COMMAND DOCS of every command and subcommand, lists and keys, in both
 * protocols. Our prose differs and is blanked first. Both sides' replies go through the same parser, so types count as well as
 * contents. Only the parts that Valkey returns in hash order are sorted.
 */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { encodeReply, type Reply } from '../../src/base/reply.js';
import { type Command, CommandTable } from '../../src/commands/registry.js';
import type { CommandCall } from '../../src/handlers/context.js';
import { bindHandlers } from '../../src/handlers/index.js';
import { parseReply, type RespClient, RespError, type RespValue } from '../support/resp-client.js';
import { findValkeyServer, type RunningValkey, startValkey, valkeyVersion } from '../support/valkey.js';
import { withoutProse } from './prose.js';
import {
  COMMANDS_UNLIKE_VALKEY_92,
  COMMANDS_WITH_CORRECTED_METADATA,
  VALKEY_91_GROUPS,
  VALKEY_92_GROUPS,
} from './valkey-commands.js';

const binary = findValkeyServer();

const isValkey92 = valkeyVersion(binary).startsWith('9.2.');
const peer = isValkey92
  ? { groups: VALKEY_92_GROUPS, size: 274, differing: COMMANDS_UNLIKE_VALKEY_92 }
  : { groups: VALKEY_91_GROUPS, size: 257, differing: COMMANDS_WITH_CORRECTED_METADATA };

const table = new CommandTable(peer.groups, { includeUnbuilt: true });
const unchanged = table.all.filter(({ fullName }) => !peer.differing.includes(fullName));

/** Our answer to a command line, as the bytes a client would get. */
function answer(resp: 2 | 3, args: string[]): Buffer {
  const call = { server: { commands: table }, client: { id: 1, resp, db: 0 } } as unknown as CommandCall;
  const command = table.resolve(args)!;
  return Buffer.from(encodeReply(bindHandlers(table)[command.id]!(call, args) as Reply, resp), 'latin1');
}

/** The lines of an encoded reply, sorted, for comparing replies regardless of element order. */
function sortedLines(bytes: Buffer): string[] {
  return bytes.toString('latin1').split('\r\n').sort();
}

/** A COMMAND INFO entry with its subcommands (hash order in Valkey) sorted by name. */
function sortSubcommands(info: RespValue): RespValue {
  if (!Array.isArray(info)) return info;
  const subcommands = (info[9] as RespValue[][]).map((sub) => sortSubcommands(sub) as RespValue[]);
  subcommands.sort((a, b) => ((a[0] as string) < (b[0] as string) ? -1 : 1));
  return [...info.slice(0, 9), subcommands];
}

describe.skipIf(binary === undefined)('the command table and Valkey', () => {
  let server: RunningValkey;

  beforeAll(async () => {
    server = await startValkey(binary!);
  });

  afterAll(async () => {
    await server.stop();
  });

  describe.each([2, 3] as const)('RESP%i', (resp) => {
    let client: RespClient;

    beforeAll(async () => {
      client = await server.connect({ statuses: true });
      await client.send('HELLO', resp);
    });

    afterAll(() => client.close());

    /** Sends the same request to both and returns both replies. */
    async function both(...args: string[]): Promise<{ ours: Buffer; theirs: Buffer }> {
      return { ours: withoutProse(answer(resp, args)), theirs: withoutProse(await client.raw(...args)) };
    }

    const parse = (bytes: Buffer) => parseReply(bytes, { statuses: true });

    test('have the same commands', async () => {
      const count = await both('COMMAND', 'COUNT');
      expect(count.ours.toString()).toBe(count.theirs.toString());
      expect(table.size).toBe(peer.size);
      const list = await both('COMMAND', 'LIST');
      expect((parse(list.ours) as string[]).sort()).toEqual((parse(list.theirs) as string[]).sort());
    });

    test('COMMAND INFO of every command', async () => {
      for (const { fullName } of unchanged) {
        const { ours, theirs } = await both('COMMAND', 'INFO', fullName);
        const [our] = parse(ours) as RespValue[];
        const [their] = parse(theirs) as RespValue[];
        expect(sortSubcommands(our!), fullName).toEqual(sortSubcommands(their!));
        expect(sortedLines(ours), fullName).toEqual(sortedLines(theirs));
        if (!table.lookup(fullName)!.subcommands.size)
          expect(ours.toString(), fullName).toBe(theirs.toString());
      }
    });

    test('COMMAND DOCS of every command', async () => {
      for (const { fullName } of unchanged) {
        const { ours, theirs } = await both('COMMAND', 'DOCS', fullName);
        if (resp === 3) expect(parse(ours), fullName).toEqual(parse(theirs));
        expect(sortedLines(ours), fullName).toEqual(sortedLines(theirs));
        if (!table.lookup(fullName)!.subcommands.size)
          expect(ours.toString(), fullName).toBe(theirs.toString());
      }
    });

    test('all commands at once', async () => {
      const names = table.all.filter(({ parent }) => !parent).map(({ name }) => name);
      for (const args of [['COMMAND'], ['COMMAND', 'INFO'], ['COMMAND', 'DOCS']]) {
        const named = answer(resp, ['COMMAND', args[1] ?? 'INFO', ...names]);
        expect(sortedLines(answer(resp, args)), args.join(' ')).toEqual(sortedLines(named));
      }
    });

    test.each(
      [
        ['INFO', 'get', 'nosuch', 'GET', 'config|get', 'config|nosuch', 'get|x', 'config|get|x'],
        ['INFO', '', '|', 'config|', 'get\0x', 'config|get\0x'],
        ['DOCS', 'get', 'get', 'nosuch', 'Client|ID', 'get|x', ''],
        ['DOCS', 'nosuch'],
        ['LIST', 'FILTERBY'],
        ['LIST', 'filterby', 'module'],
        ['LIST', 'nofilter', 'module', 'x'],
        ['LIST', 'filterby', 'nosuch', 'x'],
        ['LIST', 'filterby', 'module', 'x', 'y'],
        ['LIST', 'filterby', 'module', 'x'],
        ['LIST', 'FILTERBY', 'aclcat', 'nosuch'],
        ['LIST', 'FILTERBY', 'aclcat', '@read'],
        ['LIST', 'FILTERBY', 'pattern', ''],
      ].map((args) => ({ args })),
    )('COMMAND $args', async ({ args }) => {
      const { ours, theirs } = await both('COMMAND', ...args);
      expect(ours.toString('latin1')).toBe(theirs.toString('latin1'));
    });

    test('COMMAND LIST by category', async () => {
      for (const category of (await client.send('ACL', 'CAT')) as string[]) {
        const { ours, theirs } = await both('COMMAND', 'LIST', 'FILTERBY', 'ACLCAT', category.toUpperCase());
        expect(sortedLines(ours), category).toEqual(sortedLines(theirs));
      }
    });

    test.each([
      '*',
      'GET',
      'client|*',
      'x?ead',
      '[gs]et',
      '[^a-x]*',
      '[z-x]*',
      'z*|',
      '\\get',
      '[\\Gs]et',
      '*e*e*e*',
      '[gs',
      'ge[',
      'get\\',
    ])('COMMAND LIST by pattern %s', async (pattern) => {
      const { ours, theirs } = await both('COMMAND', 'LIST', 'FILTERBY', 'PATTERN', pattern);
      expect(sortedLines(ours)).toEqual(sortedLines(theirs));
    });

    test('the heading of every HELP', async () => {
      for (const command of table.all) {
        if (command.name !== 'help' || bindHandlers(table)[command.id] === undefined) continue;
        const name = command.parent!.name;
        if (name === 'cluster') continue; // needs cluster mode
        const { ours, theirs } = await both(name, 'help');
        expect(ours.toString(), name).toBe(theirs.toString());
      }
    });

    test('keys of generated calls', async () => {
      const calls = generateCalls().filter((call) => !misleadsValkey(call) && !isUnlikeValkey92(call));
      for (const subcommand of ['GETKEYS', 'GETKEYSANDFLAGS']) {
        const commands = calls.map((call) => ['COMMAND', subcommand, ...call]);
        for (let i = 0; i < commands.length; i += 500) {
          const batch = commands.slice(i, i + 500);
          const replies = await client.pipeline(batch);
          for (const [j, args] of batch.entries()) {
            expect(parse(answer(resp, args)), JSON.stringify(args)).toEqual(replies[j]);
          }
        }
      }
      const sample = calls.map((call) => parse(answer(resp, ['COMMAND', 'GETKEYS', ...call])));
      expect(sample.filter((reply) => !(reply instanceof RespError)).length).toBeGreaterThan(1000);
    });
  });
});

/** Calls in which Valkey can miss a key. test/integration/commands/key-positions.test.ts covers them. */
function misleadsValkey(call: readonly string[]): boolean {
  const line = call.map((word) => word.split('\0')[0]!.replaceAll(' ', '_')).join(' ');
  return [
    /^pfmerge \S*$/i,
    /^sort .* store (store|by|get|limit) /i,
    /^xread(group)? (.* )?group (\S* )?streams /i,
    /^xreadgroup (\S* ){0,2}streams /i,
  ].some((pattern) => pattern.test(line));
}

/** Commands with other key flags, and calls with a malformed number of keys, from which Valkey 9.2 guesses otherwise. */
function isUnlikeValkey92([name = '', ...args]: readonly string[]): boolean {
  if (!isValkey92) return false;
  const isMalformed = (count = '') => !/^[1-9]\d{0,8}$/.test(count);
  if (/^z(union|inter|diff)store$/.test(name)) return isMalformed(args[1]);
  if (name === 'msetex') return isMalformed(args[0]);
  return /^(delex|xackdel|xdelex|phdel)$/.test(name);
}

/** Keywords of the key extraction functions, valid and invalid numbers, and plain arguments. */
const WORDS = [
  ...[
    'GET',
    'get',
    'SET',
    'INCRBY',
    'OVERFLOW',
    'STORE',
    'store',
    'STOREDIST',
    'BY',
    'LIMIT',
    'KEYS',
    'keys',
    'AUTH',
  ],
  ...[
    'AUTH2',
    'COPY',
    'REPLACE',
    'STREAMS',
    'streams',
    'BLOCK',
    'COUNT',
    'GROUP',
    'NOACK',
    'DB',
    'get\0x',
    'EX',
    'NX',
  ],
  ...[
    '0',
    '1',
    '2',
    '3',
    '-1',
    '1x',
    '+1',
    '01',
    ' 2',
    '',
    '9223372036854775808',
    '4294967298',
    '2147483647',
    '-0',
  ],
  ...['a', 'b', 'c', 'd', 'u8', 'ACCOUNT', '$', '>'],
];

/**
 * Argument vectors for every command that has keys: each length around its arity, with arguments drawn from WORDS by
 * a fixed sequence, plus the usual forms of the commands with keys in odd places.
 */
function generateCalls(): string[][] {
  const calls: string[][] = [
    [],
    ['nosuch'],
    ['client', 'nosuch'],
    ['object'],
    ['config', 'get', 'x'],
    ['ping'],
    ['sort', 'k', 'BY', 'w*', 'LIMIT', '0', '5', 'GET', 'g*', 'GET', '#', 'ASC', 'ALPHA', 'STORE', 'd'],
    ['sort', 'k', 'store', 'a', 'STORE', 'b'],
    ['sort', 'k', 'get', 'store', 'x'],
    ['sort_ro', 'k', 'BY', 'w'],
    ['migrate', 'h', '1', 'k', '0', '10', 'COPY'],
    ['migrate', 'h', '1', '', '0', '10', 'COPY', 'AUTH', 'keys', 'KEYS', 'a', 'b'],
    ['migrate', 'h', '1', '', '0', '10', 'AUTH2', 'keys', 'keys', 'keys', 'a', 'b'],
    ['migrate', 'h', '1', 'k', '0', '10', 'KEYS', 'a', 'b'],
    ['migrate', 'h', '1', '', '0', '10', 'KEYS'],
    ['georadius', 'k', '1', '2', '3', 'm', 'STORE', 'a', 'STOREDIST', 'b'],
    ['georadius', 'k', '1', '2', '3', 'm', 'STORE', 'STORE', 'STORE', 'b'],
    ['georadiusbymember', 'k', 'm', '3', 'm', 'STOREDIST', 'b'],
    ['georadiusbymember', 'k', 'm', '3', 'STORE', 'b'],
    ['xread', 'COUNT', '2', 'BLOCK', '5', 'STREAMS', 'a', 'b', '0', '0'],
    ['xreadgroup', 'GROUP', 'streams', 'c', 'NOACK', 'STREAMS', 'streams', '>'],
    ['xreadgroup', 'GROUP', 'g', 'c', 'STREAMS', 'a', 'b', 'c'],
    ['eval', 's', '2', 'a', 'b', 'c'],
    ['eval', 's', '2junk', 'a', 'b', 'c'],
    ['eval_ro', 's', '0', 'a'],
    ['fcall', 'f', '3', 'a'],
    ['zunionstore', 'd', '2', 'a', 'b', 'WEIGHTS', '1', '2'],
    ['zunionstore', 'd', '2x', 'a', 'b'],
    ['zdiff', '0', 'a'],
    ['bzmpop', '0', '2', 'a', 'b', 'MIN'],
    ['msetex', '2', 'a', '1', 'b', '2', 'EX', '5'],
    ['memory', 'usage', 'k', 'SAMPLES', '5'],
    ['object', 'encoding', 'k'],
    ['object', 'help'],
    ['set', 'k', 'get'],
    ['set', 'k', 'v', 'EX', '5', 'GeT'],
    ['bitfield', 'k', 'GET', 'u8', '0', 'OVERFLOW', 'SAT', 'GET', 'u8', '1'],
    ['bitfield', 'k', 'GET', 'u8', '0', 'INCRBY', 'u8', '0', '1'],
  ].filter((call) => call.length > 0);
  const random = sequence(20250101);
  for (const command of table.all) {
    const name = nameOf(command);
    const least = Math.abs(command.spec.arity);
    for (let round = 0; round < 24; round++) {
      const length = Math.max(name.length, least - 1 + (round % 8));
      const call = [...name];
      while (call.length < length) call.push(WORDS[random() % WORDS.length]!);
      calls.push(call);
    }
  }
  return calls;
}

function nameOf(command: Command): string[] {
  return command.parent === undefined ? [command.name] : [command.parent.name, command.name];
}

/** A fixed pseudo-random sequence (a linear congruential generator). */
function sequence(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return state >>> 8;
  };
}
