/** Seeded commands by socket, call() and callSync(), which must have the same replies and effects. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type EmbeddedServer, ReplyError, type ServerOptions } from 'kvasir';
import { expect, test } from 'vitest';
import { ReplyReader } from '../../../src/base/reply-reader.js';
import { CommandTable } from '../../../src/commands/registry.js';
import { COMMAND_FLAG } from '../../../src/commands/spec.js';
import { Random } from '../../interop/differential/random.js';
import { connectTo, startEmbedded, startReplicaOf, temporaryDir } from '../../support/embedded.js';
import { Generator } from '../../torture/generator.js';

const SEED = Number(process.env.KVASIR_SEED ?? 1);
const OPERATIONS = 3000;
const table = new CommandTable();
const templates = { values: [], functions: '' };

type Words = [string, ...Buffer[]];
type Send = (words: Words, asText: boolean) => Promise<unknown>;

/** Their effects depend on chance, such as a filter's seed. */
const RANDOM = /^(spop|topk\.|[bc]f\.|v(add|rem|sim|links|info))/i;

function drawCommands(random: Random): { words: Words; isStable: boolean }[] {
  const generator = new Generator(templates, {});
  return Array.from({ length: OPERATIONS }, () => generator.next(random)).flatMap(({ db, calls }) =>
    [{ args: ['SELECT', `${db}`], unstableReply: false }, ...calls]
      .filter(({ args }) => !args.some((arg) => RANDOM.test(arg)))
      .map(({ args, unstableReply }) => {
        // A script does not block, as callSync() does not.
        const blocks = ((table.resolve([...args])?.flags ?? 0) & COMMAND_FLAG.blocking) !== 0;
        const [name, ...rest] = blocks ? ['EVAL', 'return server.pcall(unpack(ARGV))', '0', ...args] : args;
        return {
          words: [name!, ...rest.map((arg) => Buffer.from(arg, 'latin1'))] as Words,
          isStable: !unstableReply,
        };
      }),
  );
}

const toText = (reply: unknown): unknown =>
  Array.isArray(reply) ? reply.map(toText) : Buffer.isBuffer(reply) ? reply.toString() : reply;

/** Equal for equal replies, and quicker to compare. */
function show(reply: unknown): string {
  if (Array.isArray(reply)) return `[${reply.map(show)}]`;
  if (reply instanceof Error) return `${reply.name} ${reply.message}`;
  return Buffer.isBuffer(reply) ? `bytes ${reply.toString('latin1')}` : `${typeof reply} ${reply}`;
}

const WAYS: Record<string, (server: EmbeddedServer) => Promise<Send>> = {
  async socket(server) {
    const client = await connectTo(server);
    return async (words, asText) => {
      let reply: unknown;
      new ReplyReader((value) => {
        reply = value;
      }).push(await client.raw(...words));
      return asText ? toText(reply) : reply;
    };
  },
  call: async (server) => (words, asText) => (asText ? server.call(...words) : server.callBuffer(...words)),
  callSync: async (server) => async (words, asText) =>
    asText ? server.callSync(...words) : server.callBufferSync(...words),
};

async function runBy(way: string, commands: ReturnType<typeof drawCommands>) {
  const dir = temporaryDir();
  const common = { 'enable-debug-command': 'yes' };
  const server = await startEmbedded({
    ...common,
    dir,
    appendonly: true,
    'auto-aof-rewrite-percentage': 0,
    'notify-keyspace-events': 'KEAnm',
  });
  const replica = await startReplicaOf(server, common);
  await replica.synced();
  for (const { clock } of [server, replica]) await clock.freeze().then(() => clock.set(1_800_000_000_000));
  // The time of a cron would decide the order of events.
  await server.call('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
  const subscriber = await connectTo(server);
  await subscriber.send('PSUBSCRIBE', '*');
  const send = await WAYS[way]!(server);
  const replies = [];
  for (const [i, { words, isStable }] of commands.entries()) {
    const reply = await send(words, i % 3 > 0).catch((error) => error);
    replies.push(isStable ? `${words[0]}: ${show(reply)}` : '');
  }
  await server.call('SELECT', 0);
  await server.call('SET', 'end of the test', 1);
  const events: string[] = [];
  while (!events.at(-1)?.includes('end of the test'))
    events.push((await subscriber.readRaw()).toString('latin1'));
  expect(await server.call('WAIT', 1, 0)).toBe(1);
  const digest = await server.call('DEBUG', 'DIGEST');
  expect(await replica.call('DEBUG', 'DIGEST')).toBe(digest);
  const folder = join(dir, 'appendonlydir');
  const increment = readdirSync(folder).find((name) => name.endsWith('.incr.aof'))!;
  return { replies, events, digest, aof: readFileSync(join(folder, increment), 'latin1').split('\r\n*') };
}

/** Vitest would take minutes to show the difference between two long lists. */
function expectSameItems(actual: string[], expected: string[], what: string): void {
  const at = expected.findIndex((item, i) => item !== actual[i]);
  expect(actual[at]?.slice(0, 1000), `${what} ${at}`).toBe(expected[at]?.slice(0, 1000));
  expect([at, actual.length], what).toEqual([-1, expected.length]);
}

test('replies, events, the AOF and a replica do not depend on how the commands arrive', async () => {
  const commands = drawCommands(new Random(SEED));
  const expected = await runBy('socket', commands);
  expect(Math.min(expected.events.length, expected.aof.length)).toBeGreaterThan(OPERATIONS / 10);
  for (const way of ['call', 'callSync']) {
    const actual = await runBy(way, commands);
    for (const list of ['replies', 'events', 'aof'] as const)
      expectSameItems(actual[list], expected[list], `${way}: ${list}`);
    expect(actual.digest).toBe(expected.digest);
  }
});

const ARGUMENTS = [
  'key',
  'list',
  'stream',
  '0',
  '1',
  '1',
  '2',
  '-1',
  '$',
  '*',
  'LEFT',
  'MIN',
  'BLOCK',
  'STREAMS',
  '',
];

test.each<[string, ServerOptions]>([
  ['a server', {}],
  ['a cluster node', { 'cluster-enabled': true }],
  ['a durable server', { 'durable-replication': true }],
])('callSync() answers or refuses every command on %s, and never waits', async (_name, options) => {
  const random = new Random(SEED);
  const server = await startEmbedded({ ...options, dir: temporaryDir(), appendonly: true });
  if (options['cluster-enabled']) {
    await server.call('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
    await expect.poll(() => server.call('CLUSTER', 'INFO')).toContain('cluster_state:ok');
  }
  const replica = options['cluster-enabled'] ? undefined : await startReplicaOf(server);
  await replica?.synced();
  const client = await connectTo(server);
  const refused = new Set<string>();
  let answered = 0;
  // MIGRATE and REPLICAOF would connect to whatever the drawn arguments name, so they get the server's own address.
  const { host, port } = server.address!;
  const fixed: Record<string, (string | number)[]> = {
    migrate: [host, port, 'missing', 0, 1],
    replicaof: ['NO', 'ONE'],
    slaveof: ['NO', 'ONE'],
    'cluster|meet': [host, port],
  };
  for (const { fullName, spec } of table.all) {
    const name = fullName.split('|') as [string, ...string[]];
    for (let attempt = 0; attempt < 8; attempt++) {
      const count = Math.abs(spec.arity) - name.length + (spec.arity < 0 ? attempt >> 1 : 0);
      const args = fixed[fullName] ?? Array.from({ length: count }, () => random.pick(ARGUMENTS));
      try {
        expect(server.callSync(...name, ...args), fullName).not.toBeUndefined();
        answered++;
      } catch (error) {
        const { code } = error as { code: string };
        if (code === 'ERR_INVALID_ARG_VALUE') refused.add(fullName);
        else if (!(error instanceof ReplyError))
          expect(`${fullName} ${code}`).toMatch(/ ERR_KVASIR_WOULD_BLOCK$/);
      }
    }
    if (fullName === 'client|pause') await expect.poll(() => client.send('PING')).toBe('PONG');
    if (fullName === 'failover') await server.call('FAILOVER', 'ABORT').catch(() => {});
  }
  expect(answered).toBeGreaterThan(500);
  expect([...refused].sort().join(' ')).toBe(
    'client|reply monitor multi psubscribe psync punsubscribe replconf script|debug shutdown ssubscribe subscribe ' +
      'sunsubscribe sync unsubscribe watch',
  );
  expect(await client.send('INFO', 'clients')).toContain('blocked_clients:0');
  expect(server.callSync('PING')).toBe('PONG');
});
