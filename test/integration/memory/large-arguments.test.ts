/** With a heap of 256 MB, every Lua library function and TypeScript handler survives very large and very many arguments. */

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { CommandTable } from '../../../src/commands/registry.js';
import { IMMUTABLE, type Parameter } from '../../../src/config/parameter.js';
import { parameters } from '../../../src/config/parameters.js';
import { bindHandlers } from '../../../src/handlers/index.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { encodeCommand, type RespClient } from '../../support/resp-client.js';

const MB = 1 << 20;
/** The argument size for the tests that go through all DEBUG subcommands and all parameters. */
const SWEEP_BYTES = Number(process.env.KVASIR_SWEEP_MB ?? 0.25) * MB;
let server: RunningKvasir;
let client: RespClient;

function useServer(...options: string[]): void {
  beforeAll(async () => {
    server = await startKvasir(options, { nodeFlags: ['--max-old-space-size=256'] });
    client = await server.connect();
  });
  afterAll(() => server.kill());
}

async function expectSurvival(what: string, ...request: (Buffer | string)[]): Promise<void> {
  for (const part of request) client.write(part);
  const reply = await client.readRaw().catch((cause) => {
    throw new Error(`${what}\n${server.log.slice(-3000)}`, { cause });
  });
  expect.soft(reply.toString('latin1', 0, 200), what).not.toContain('internal error');
  expect(await client.send('PING'), what).toBe('PONG');
}

describe('Lua library functions', () => {
  useServer();

  const LIST_FUNCTIONS = `
    local names = {}
    for name, value in pairs(_G) do
      if type(value) == 'function' then names[#names + 1] = name end
      if type(value) == 'table' and name ~= '_G' and name ~= 'redis' then
        for field, member in pairs(value) do
          if type(member) == 'function' then names[#names + 1] = name .. '.' .. field end
        end
      end
    end
    return names`;
  const HELPERS = `
    local function list(n, value) local t = {} for i = 1, n do t[i] = value end return t end
    local function tree(value) for _ = 1, 15 do value = list(8, value) end return value end
    local function chain(n) local t = {} for _ = 1, n do t = {t} end return t end
    local long, page = ('x'):rep(2^25), ('x'):rep(2^16)`;

  test.each([
    'long, long, long',
    "page, '.', page",
    'page, 2^31 - 1, 2^31 - 1',
    '{}, 1, 2^31 - 1',
    '2^53, 2^53, 2^53',
    'unpack(list(7900, page))',
    '3, unpack(list(7900, page))',
    "('%s'):rep(7900), unpack(list(7900, page))",
    'list(2^18, 1), page',
    'tree(page)',
    'chain(50000)',
  ])('f(%s)', async (args) => {
    const names = (await client.send('EVAL', LIST_FUNCTIONS, 0)) as string[];
    expect(names.length).toBeGreaterThan(120);
    for (const name of names) {
      const call = `${name}(${args})`;
      await expectSurvival(call, encodeCommand(['EVAL', `${HELPERS} return {${call}}`, 0]));
    }
  });

  test.each([
    "cjson.decode('[' .. ('{},'):rep(2^23) .. '1]')",
    "cjson.decode(('['):rep(2^24))",
    "cmsgpack.unpack('\\221\\255\\255\\255\\255' .. ('\\144'):rep(2^24))",
    "cmsgpack.unpack(('\\145'):rep(2^24))",
    "loadstring('return {' .. ('{},'):rep(2^22) .. '}')",
    'load(function() return page end)',
    "tonumber(('1'):rep(2^22) .. 'x'), tonumber(('1'):rep(2^22), 2)",
    "page:gsub('.+', ('%0'):rep(2^16))",
    "('%d'):rep(2^23):format(1)",
  ])('%s', (call) => expectSurvival(call, encodeCommand(['EVAL', `${HELPERS} return {${call}}`, 0])));
});

describe('TypeScript handlers', () => {
  useServer('--cluster-enabled', 'yes', '--enable-debug-command', 'yes');

  const table = new CommandTable();
  const bound = bindHandlers(table);
  const handlers = table.all.filter(({ id }) => bound[id] !== undefined);
  const bulk = (text: string) => Buffer.from(`$${text.length}\r\n${text}\r\n`, 'latin1');

  /** Sends the words and then `count` copies of an encoded argument. */
  const send = (words: string[], argument: Buffer, count: number) =>
    expectSurvival(
      `${words.join(' ')} with ${count} arguments of ${argument.length} bytes`,
      `*${words.length + count}\r\n`,
      ...words.map(bulk),
      Buffer.alloc(count * argument.length, argument),
    );

  /** Command prefixes that get a request past its handler's first check. */
  const PREFIXES = [
    'ACL SETUSER user',
    'ACL DRYRUN default DEL',
    'COMMAND GETKEYS DEL',
    'COMMAND GETKEYSANDFLAGS DEL',
    'COMMAND LIST FILTERBY PATTERN',
    'CONFIG SET save',
    'CONFIG SET latency-tracking-info-percentiles',
    'CONFIG SET notify-keyspace-events',
    'CLUSTER MIGRATESLOTS SLOTSRANGE',
    'EVAL return(ARGV) 0',
  ].map((line) => line.split(' '));

  // The heap limit allows an argument of about 32 MB of 'x', and 8 MB of '1 '. An argument of spaces is
  // refused.
  test.each([
    ['x', Math.max(8, (8 * SWEEP_BYTES) / MB)],
    ['1 ', 8],
    [' ', 8],
  ])('%j repeated to %i MB', async (unit, megabytes) => {
    const argument = (count: number) => bulk(unit.repeat((megabytes * MB) / unit.length / count));
    for (const { fullName, spec } of handlers) {
      const words = fullName.split('|');
      const count = Math.max(Math.abs(spec.arity) - words.length, spec.arity < 0 ? 1 : 0);
      // PSYNC may take the connection over, and has its own test.
      if (count > 0 && fullName !== 'psync') await send(words, argument(count), count);
    }
    for (const words of PREFIXES) await send(words, argument(1), 1);
  });

  test.each(['1', 'cluster'])('%j 200,000 times', async (word) => {
    const variadic = handlers.filter(({ spec, fullName }) => spec.arity < 0 && fullName !== 'psync');
    for (const words of [...variadic.map(({ fullName }) => fullName.split('|')), ...PREFIXES])
      await send(words, bulk(word), 200_000);
  });

  test('DEBUG subcommands', async () => {
    const ending = /^(SEGFAULT|PANIC|OOM|ASSERT|RESTART|CRASH-AND-RECOVER)$/;
    const help = (await client.send('DEBUG', 'HELP')) as string[];
    const names = help
      .flatMap((line) => /^[A-Z][A-Z-]+/.exec(line) ?? [])
      .filter((name) => !ending.test(name));
    expect(names.length).toBeGreaterThan(30);
    const long = bulk('x'.repeat(SWEEP_BYTES));
    for (const name of new Set(names)) {
      await send(['DEBUG', name], long, 1);
      await send(['DEBUG', name], bulk('x'), SWEEP_BYTES / 64);
    }
  });

  test('a long reply is refused only if it does not fit', async () => {
    for (const command of ['COMMAND INFO', 'COMMAND DOCS', 'LATENCY HISTOGRAM']) {
      await client.send('PING');
      const reply = await client.send(...command.split(' '), ...Array<string>(2000).fill('ping'));
      expect(reply).toHaveLength(command === 'COMMAND INFO' ? 2000 : 4000);
    }
    client.write(encodeCommand(['COMMAND', 'DOCS', ...Array<string>(30_000).fill('cluster')]));
    expect(`${await client.readRaw()}`).toContain('not enough memory for the reply');
  });

  test('PSYNC', async () => {
    for (const [argument, count] of [
      ['x'.repeat(4 * MB), 2],
      ['x', 200_000],
    ] as const) {
      const replica = await server.connect();
      replica.write(encodeCommand(['PSYNC', ...Array<string>(count).fill(argument)]));
      expect(`${await replica.readRaw()}`).not.toContain('internal error');
      replica.close();
    }
    expect(await client.send('PING')).toBe('PONG');
  });

  test('PUBLISH of more than a JavaScript string holds', async () => {
    client.write(`*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$${512 * MB}\r\n`);
    client.write(Buffer.alloc(512 * MB));
    client.write('\r\n');
    expect(`${await client.readRaw()}`).toContain('must not exceed 511 MB');
    expect(await client.send('PING')).toBe('PONG');
  });
});

describe('CONFIG SET', () => {
  useServer();

  // Returns a name that is equal for parameters with the same parser. Addresses are left out of the test,
  // because the server would resolve them.
  const parserOf = (parameter: Parameter) =>
    parameter.type === 'int'
      ? parameter.unit
      : ['bool', 'enum'].includes(parameter.type)
        ? parameter.type
        : parameter.name;
  const settable = (parameters as readonly Parameter[]).filter(
    ({ name, flags }) => !(flags & IMMUTABLE) && !name.includes('bind'),
  );
  const names = [...new Map(settable.map((parameter) => [parserOf(parameter), parameter.name])).values()];

  test.each(['1', ' ', '\n', '{'])('of every kind of parameter to many %j', async (unit) => {
    const value = `1${unit.repeat(SWEEP_BYTES)}x`;
    await expectSurvival('a name', encodeCommand(['CONFIG', 'SET', value, '']));
    for (const name of names) {
      const [, before] = (await client.send('CONFIG', 'GET', name)) as string[];
      await expectSurvival(name, encodeCommand(['CONFIG', 'SET', name, value]));
      await client.send('CONFIG', 'SET', name, before!);
    }
  });
});

test('a larger heap takes larger arguments', async () => {
  const large = await startKvasir();
  onTestFinished(() => large.kill());
  const connection = await large.connect();
  expect(await connection.send('COMMAND', 'GETKEYS', 'SET', 'k', Buffer.alloc(80 * MB))).toEqual(['k']);
});
