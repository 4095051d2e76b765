/** Vector sets against Redis 8.8: replies, payloads, files, replication in both directions, and import. */
import { describe, expect, test } from 'vitest';
import { splitWords } from '../../src/config/quoting.js';
import { run, runImport, startFollowing, startServer } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { linked } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { addVector, fillVectors, readVectors, recallOf } from '../support/vectors.js';

const ATTRIBUTES = '{"y":1,"s":"abc","t":true,"n":null,"l":[1,"x"],"o":{"a":1},"q":"5","e":"","a-b":1}';
/** One command a line, or several with semicolons. */
const COMMANDS = `
VADD k VALUES 2 3 4 a SETATTR '${ATTRIBUTES}'; VADD k VALUES 2 1 0 b CAS; VADD k VALUES 2 1 0 b; VADD k VALUES 2 0 0 z
VEMB k z RAW; VREM k z; VREM k z; VREM no a; VADD k VALUES 2 1 0; VADD k VALUES 0 a b; VADD k VALUES 5 1 b
VADD k FP32 abc b; VADD k X 1 b; VADD k VALUES 2 nan 0 c; VADD k VALUES 3 1 0 0 c; VADD k VALUES 2 1 0 b X
VADD k VALUES 2 1 0 b EF; VADD k VALUES 2 1 0 b EF 0; VADD k VALUES 2 1 0 b M 3; VADD k VALUES 2 1 0 b M 8
VADD k VALUES 2 1 0 b BIN; VADD k REDUCE 0 VALUES 2 1 0 b; VADD k REDUCE 2 VALUES 2 1 0 b; VADD n REDUCE 3 VALUES 2 1 0 b
VADD r REDUCE 3 VALUES 5 1 2 3 4 5 a NOQUANT; VEMB r a; VEMB r a RAW; VDIM r; VADD r VALUES 5 1 2 3 4 6 b NOQUANT
VADD r VALUES 3 1 2 3 c NOQUANT; VADD r REDUCE 2 VALUES 5 1 2 3 4 6 b NOQUANT; VADD r REDUCE 3 VALUES 4 1 2 3 4 b NOQUANT
VSIM r VALUES 3 1 2 3; VSIM r VALUES 4 1 2 3 4; VSIM r VALUES 5 1 2 3 4 5 WITHSCORES; VREM r a; EXISTS r
VADD b VALUES 3 1 -2 0 a BIN; VADD b VALUES 3 1 2 0 c BIN; VSIM b ELE a WITHSCORES; VEMB b a; VEMB b a RAW
VSIM k ELE a; VSIM k ELE a WITHSCORES; VSIM k ELE a WITHATTRIBS; VSIM k VALUES 2 -1 0 WITHSCORES WITHATTRIBS; VSIM k ELE q
VSIM no ELE q WITHSCORES; VSIM k VALUES 3 1 2 3; VSIM k VALUES 2 1; VSIM k ELE a X; VSIM k ELE a COUNT; VSIM k ELE a COUNT 0
VSIM k ELE a COUNT 1; VSIM k ELE a COUNT 99999999999; VSIM k ELE a EF 1000001; VSIM k ELE a EPSILON 0; VSIM k ELE a EPSILON 0.19
VSIM k ELE a EPSILON 0.21; VSIM k ELE a FILTER-EF 0; VSIM k ELE a FILTER 0 WITHSCORES; VSIM k ELE a TRUTH NOTHREAD
VEMB k a; VEMB k a RAW; VEMB k a X; VEMB k q; VEMB no a; VLINKS k q; VLINKS no q; VLINKS k a X
VCARD k; VCARD no; VDIM no; VINFO no; VISMEMBER k a; VISMEMBER k q; VISMEMBER no a; TYPE k; OBJECT ENCODING k
VGETATTR k a; VGETATTR k b; VGETATTR no a; VSETATTR k q x; VSETATTR no a x; VSETATTR k b x; VADD k VALUES 2 1 1 b; VGETATTR k b
VSETATTR k b ''; VGETATTR k b; VRANDMEMBER no; VRANDMEMBER no 2; VRANDMEMBER k 0; VRANDMEMBER k x; VRANDMEMBER k 1 2
VRANGE k - +; VRANGE k - + 1; VRANGE k - + 0; VRANGE k (a + -1; VRANGE k [a (b; VRANGE k (a [b; VRANGE k [b [a; VRANGE k [c +
VRANGE k + -; VRANGE k a b; VRANGE k [a b; VRANGE k [ +; VRANGE k - + x; VRANGE k - + 1 1; VRANGE no - +
SET s 1; VADD s VALUES 1 1 a; VSIM s ELE a; VREM s a; VCARD s; VEMB s a; VRANGE s - +; GET k`;
const FILTERS = `
1; .s; .e; .t; .n; .l; .o; .z; not .z; .y or .z; .n == null; .n == 0; .n != 1; .t == 1; .q == 5; .q == "5.0"; .q + 1 == 6
.s == 0; .s > "abb"; "b" in .s; "" in .s; 1 in .l; "x" in .l; 2 in .l; 5 in .q; .y in [2, 1,]; .y in []; .s in ['abc']; .y in 1
.a-b == 1; .y-1 == 0; .y -1 == 0; 2 ** 3 ** 2 == 512; -2 ** 2 == 4; 2 * 3 ** 2 == 18; 8 - 2 - 1 == 5; 7.5 % 2 == 1.5; 1 / 0 > 5
not .y == 2; !.y == 0; 1 or 0 and 0; (1 or 0) and 0; 1 && 0 || 1; 1 < 2 == 1; 1 <= 1; 1 >= 2; 1e2 == 100
(1; 1); (); 1 1; .y = 1; "a; abc; .o.a; 1 +; +1; .y in [.y]; 1 AND 1`;
const split = (text: string) => text.trim().split(/; |\n/);

const SETS = {
  q8: [],
  floats: ['NOQUANT', 'M', 8],
  bits: ['BIN'],
  reduced: ['REDUCE', 11],
};
const SIZE = 600;
const FILL = Object.entries(SETS).flatMap(([key, options]) => [
  ...fillVectors(key, SIZE, ...options),
  ['VSETATTR', key, 1, ''],
]);
/** Redis does not replicate a change of an element, so these add and remove. */
const edits = (round: number) =>
  Object.entries(SETS).flatMap(([key, options]) =>
    Array.from({ length: 50 }, (_, i) => 50 * round + i).flatMap((n) => [
      ['VREM', key, 2 * n],
      addVector(key, SIZE + n, SIZE + n, ...options),
      ['VSETATTR', key, 2 * n + 3, '{}'],
    ]),
  );

async function expectSameSets(original: RespClient, copy: RespClient, links: boolean) {
  for (const key of Object.keys(SETS)) {
    expect(await readVectors(copy, key, { links }), key).toEqual(await readVectors(original, key, { links }));
    expect(await recallOf(copy, key), key).toBeGreaterThan(0.9);
  }
}

/** Leaves out the last digits of a score, the case of a command's name, and where a syntax error is. */
const comparable = (reply: Buffer) =>
  reply
    .toString('latin1')
    .replace(
      /(?:\$\d+\r\n|,)(-?\d+(?:\.\d+)?(?:e-\d+)?)\r\n/g,
      (all, n) => `${all[0]}${Number(n).toFixed(5)} `,
    )
    .replace(/for '\w+' command/, (text) => text.toLowerCase())
    .replace(/near: .*/, '');

describe.skipIf(findRedisServer() === undefined)('vector sets and Redis', () => {
  test.each([2, 3])('replies in RESP%i', async (protocol) => {
    const clients = (await Promise.all([startServer('Redis'), startServer('Kvasir')])).map(
      ({ client }) => client,
    );
    await Promise.all(clients.map((client) => client.send('HELLO', protocol)));
    for (const command of [
      ...split(COMMANDS).map((line) => splitWords(line)!),
      ...split(FILTERS).map((filter) => ['VSIM', 'k', 'ELE', 'a', 'FILTER', filter]),
    ]) {
      const [expected, actual] = await Promise.all(clients.map((client) => client.raw(...command)));
      expect.soft(comparable(actual!), command.join(' ')).toBe(comparable(expected!));
    }
  });

  describe.each([
    ['Redis', 'Kvasir'],
    ['Kvasir', 'Redis'],
  ] as const)('from %s to %s', (from, to) => {
    async function start() {
      const [source, target] = await Promise.all([startServer(from), startServer(to)]);
      await run(source.client, ...FILL, ...edits(0));
      return [source, target] as const;
    }

    test('a full sync carries the graph, and later writes store the same bits', async () => {
      const [primary, replica] = await start();
      await run(replica.client, `REPLICAOF 127.0.0.1 ${primary.port}`);
      await linked(replica.client);
      await expectSameSets(primary.client, replica.client, true);
      await run(
        primary.client,
        ...edits(1),
        ...(from === 'Kvasir' ? [addVector('q8', 1, -1)] : []),
        'WAIT 1 0',
      );
      await expectSameSets(primary.client, replica.client, false);
    });

    test('an import copies and verifies the sets', async () => {
      const [source, target] = await start();
      // Too large for one RESTORE, if the target has another way.
      await run(source.client, 'CONFIG SET rdbcompression no', ['VSETATTR', 'bits', 1, 'x'.repeat(33 << 20)]);
      await runImport(0, source.address, target.address, '--no-follow');
      for (const { client } of [source, target]) await run(client, ['VSETATTR', 'bits', 1, '']);
      await expectSameSets(source.client, target.client, true);
    });
  });

  test("Redis's file loads, also with a vector that is not finite", async () => {
    const redis = await startServer('Redis');
    await run(redis.client, ...FILL, ...edits(0), 'VADD odd VALUES 2 inf 1 a NOQUANT', 'SAVE');
    const { client } = await startServer('Kvasir', '--dir', redis.server.directory);
    await expectSameSets(redis.client, client, true);
    expect(await client.send('VEMB', 'odd', 'a')).toEqual(['0', '0']);
  });

  test('an import follows the writes of Redis', async () => {
    const [source, target] = await Promise.all([startServer('Redis'), startServer('Kvasir')]);
    await run(source.client, ...FILL);
    const tool = await startFollowing(source.address, target.address);
    await run(source.client, ...edits(0));
    await tool.finish();
    await expectSameSets(source.client, target.client, false);
  });
});
