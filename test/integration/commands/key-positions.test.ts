/**
 * Property test: every key that a command touches is known to the ACL check, to cluster routing and to
 * COMMAND GETKEYS, also when keys and values are spelt like the command's options. Accesses are detected
 * through the key's LFU counter.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { hasKeys } from '../../../src/commands/keys.js';
import { type Command, CommandTable } from '../../../src/commands/registry.js';
import type { Argument } from '../../../src/commands/spec.js';
import { Random } from '../../simulation/random.js';
import { startMember, up } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import type { RespClient } from '../../support/resp-client.js';

const UNTOUCHED = 100;
const LFU = ['--maxmemory-policy', 'allkeys-lfu', '--lfu-log-factor', '0', '--lfu-decay-time', '0'];
/** By ACL category or command group, the commands that create a key of its type. */
const SAMPLES: Record<string, string> = {
  json: 'JSON.SET sample $ [1]',
  bloom: 'BF.ADD sample 1',
  cuckoo: 'CF.ADD sample 1',
  cms: 'CMS.INITBYDIM sample 1 1',
  topk: 'TOPK.RESERVE sample 1',
  tdigest: 'TDIGEST.CREATE sample',
  'time-series': 'TS.ADD sample 1 1',
  pathhash: 'PHSET sample a FIELDS 1 a 1',
  'vector-sets': 'VADD sample VALUES 1 1 a',
  geo: 'GEOADD sample 1 1 member',
  stream: 'XADD sample 1-1 field value',
  sortedset: 'ZADD sample 1 member',
  hash: 'HSET sample field 1',
  set: 'SADD sample 1',
  list: 'RPUSH sample 1',
  string: 'SET sample 1',
};

// Skip scripts, whose calls are checked individually. Skip WATCH and EXEC, which cannot run inside the MULTI
// that this test uses to keep commands from blocking.
const commands = new CommandTable().all.filter(
  (command) => hasKeys(command) && !/^(eval|fcall|watch|exec)/.test(command.fullName),
);

function tokens(args: readonly Argument[] = []): string[] {
  return args.flatMap(({ token, arguments: parts }) => [...(token ? [token] : []), ...tokens(parts)]);
}

/** A request that follows the command's syntax, except that options come in any order and may be repeated. */
function generate(command: Command, random: Random, migratePort: number): string[] {
  const words = [...tokens(command.spec.arguments), 'a', 'b'];
  const count = 1 + random.below(2);
  const value = ({ name, type, arguments: parts = [] }: Argument): string[] => {
    if (type === 'pure-token') return [];
    if (type === 'block') return parts.flatMap(expand);
    if (type === 'oneof') return expand(random.pick(parts));
    if (name === 'host') return ['127.0.0.1'];
    if (name === 'port') return [`${migratePort}`];
    if (/^id$/i.test(name)) return [command.fullName === 'xreadgroup' ? '>' : '0'];
    if (name.startsWith('num')) return [`${count}`];
    return ['key', 'string', 'pattern'].includes(type) ? [random.pick(words)] : ['1'];
  };
  const expand = (argument: Argument): string[] => {
    const values = Array.from({ length: argument.multiple && !argument.multipleToken ? count : 1 }, () =>
      value(argument),
    );
    return [...(argument.token === undefined ? [] : [argument.token]), ...values.flat()];
  };
  const declared = command.spec.arguments ?? [];
  const isOption = ({ optional, token }: Argument) => optional || token === 'GROUP';
  const options = declared.filter(isOption);
  const chosen = [
    ...options.filter(({ optional }) => !optional),
    ...Array.from({ length: options.length && random.below(4) }, () => random.pick(options)),
  ];
  const shuffled = random.sample(chosen, chosen.length);
  const firstOption = declared.findIndex(isOption);
  const ordered = declared.flatMap((one, i) => (i === firstOption ? shuffled : isOption(one) ? [] : [one]));
  return [...command.fullName.split('|'), ...ordered.flatMap(expand)];
}

/** Runs generated requests, and calls `check` with the keys that each has touched. */
async function drive(
  client: RespClient,
  driven: readonly Command[],
  check: (request: string[], touched: string[], words: string[]) => Promise<void>,
) {
  const target = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void target.close());
  await once(target, 'listening');
  const payloads = new Map<string, string>();
  for (const [category, create] of Object.entries(SAMPLES)) {
    const [, payload] = await client.pipeline([create.split(' '), ['DUMP', 'sample'], ['DEL', 'sample']]);
    payloads.set(category, payload as string);
  }
  const random = new Random(1);
  const touching = new Set<string>();
  for (const command of driven) {
    const kinds: readonly string[] = command.spec.categories ?? [command.group];
    const category = Object.keys(SAMPLES).find((one) => kinds.includes(one)) ?? 'string';
    const hasOptionKeys = /^(sort|georadius|georadiusbymember|xread|xreadgroup|migrate)$/.test(
      command.fullName,
    );
    for (let i = hasOptionKeys ? 200 : 6; i > 0; i--) {
      const request = generate(command, random, (target.address() as AddressInfo).port);
      const words = [...new Set(request.slice(1))];
      const replies = await client
        .pipeline([
          ...words.map((word) => ['RESTORE', word, 0, payloads.get(category)!, 'REPLACE', 'FREQ', UNTOUCHED]),
          ...[['MULTI'], request, ['EXEC']],
          ...words.map((word) => ['OBJECT', 'FREQ', word]),
        ])
        .catch((cause) => {
          // A build with assertions (`npm run test:checked`) checks the same property, and aborts if it is
          // violated.
          throw new Error(`no reply to ${request.join(' ')}`, { cause });
        });
      const touched = words.filter((_, at) => replies[words.length + 3 + at] !== UNTOUCHED);
      if (touched.length > 0) touching.add(command.fullName);
      await check(request, touched, words);
    }
  }
  // Some commands leave the counter alone, and some requests are invalid.
  expect(touching.size).toBeGreaterThan(driven.length * 0.7);
}

test('the ACL check and COMMAND GETKEYS know every touched key', async () => {
  const server = await startKvasir(LFU);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await drive(client, commands, async (request, touched, words) => {
    for (const key of touched) {
      const others = words.filter((word) => word !== key).map((word) => `~${word.replace(/\W/g, '\\$&')}`);
      const [, verdict, keys] = await client.pipeline([
        ['ACL', 'SETUSER', 'limited', 'reset', '+@all', ...others],
        ['ACL', 'DRYRUN', 'limited', ...request],
        ['COMMAND', 'GETKEYS', ...request],
      ]);
      expect(verdict, request.join(' ')).toContain(`no permissions to access the '${key}' key`);
      expect(keys, request.join(' ')).toContain(key);
    }
  });
});

test('a cluster node touches only the keys of one slot', async () => {
  const member = await startMember(...LFU);
  onTestFinished(() => member.server.kill());
  const { client } = member;
  await client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await up([member]);
  await drive(client, commands, async (request, touched) => {
    if (touched.length < 2) return;
    const slots = await client.pipeline(touched.map((key) => ['CLUSTER', 'KEYSLOT', key]));
    expect(new Set(slots).size, request.join(' ')).toBe(1);
  });
});
