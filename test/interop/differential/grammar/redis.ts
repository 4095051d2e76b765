/** The commands and options of Redis 8.8 that Valkey lacks. They are compared with Redis, so index.ts omits them. */
import {
  build,
  type Entry,
  entry,
  type Group,
  maybe,
  oneOf,
  options,
  type Part,
  repeat,
  steps,
} from './pattern.js';
import { counterKey, float, instantMilliseconds, instantSeconds, integer, span, value } from './values.js';

const between =
  (low: number, high: number, prefix = ''): Part =>
  ({ random }, out) => {
    out.push(prefix + random.int(low, high));
  };
const mostly =
  (usual: Part, rare: Part): Part =>
  (context, out) => {
    build(context, [context.random.chance(0.95) ? usual : rare], out);
  };
const counted =
  (most: number, item: Part): Part =>
  (context, out) => {
    const count = context.random.int(1, most);
    build(context, [String(count), repeat(count, count, item)], out);
  };
/**
 * A Valkey command that prepares data. Its arguments are never randomly altered (`damage` in pattern.ts),
 * because its errors may differ from those of Redis.
 */
const setup = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });

const anyKey = oneOf('k0', 'k1', 'z0', 's0', 'x0', 'missing');
const stringKey = mostly(between(0, 3, 'k'), oneOf('z1', 's0'));
const text = oneOf('a', 'a', '7', value);
/** The first two values are the digest of "a". */
const digest = oneOf('e6c632b61e964e1f', 'E6C632B61E964E1F', '0123456789abcdef', 'not hexadecimal!');
const comparison = oneOf(['IFNE', text], ['IFDEQ', digest], ['IFDNE', digest]);
const expiry = [
  ['EX', span],
  ['PX', span],
  ['EXAT', instantSeconds],
  ['PXAT', instantMilliseconds],
];
const small = between(-20, 20);
const increx = (weight: number, by: string, amount: Part): Entry =>
  entry(weight, [
    'INCREX',
    counterKey,
    maybe(0.8, by, amount),
    maybe(0.4, 'SATURATE'),
    options(['LBOUND', amount], ['UBOUND', amount]),
    options(...expiry, ['PERSIST'], ['ENX'], ['EX', span, 'ENX'], [by, amount]),
  ]);

const zset = mostly(oneOf('z0', 'z1', 's0'), anyKey);
const member = between(0, 12, 'm');
const weight = mostly(small, oneOf('inf', '-inf', '0.25'));
const inputs = oneOf(counted(4, zset), ['2', zset, zset, 'WEIGHTS', weight, weight]);
const byCount = [inputs, 'AGGREGATE', 'COUNT', maybe(0.05, 'AGGREGATE', 'MAX')];

const stream = mostly(oneOf('x0', 'x1'), oneOf('z1', 'x2'));
const group = mostly(oneOf('g0', 'g1'), 'nogroup');
const consumer = oneOf('alice', 'bob');
const id = oneOf(between(0, 15, '12-'), between(0, 60, '12-'));
const policy = oneOf('KEEPREF', 'DELREF', 'ACKED', 'acked');
const ids = [maybe(0.8, policy), 'IDS', counted(6, id), maybe(0.05, policy)];
const trimming = oneOf(
  ['MAXLEN', between(0, 40)],
  ['MINID', id],
  [oneOf(['MAXLEN', '~', between(0, 40)], ['MINID', '~', id]), maybe(0.5, 'LIMIT', between(0, 12))],
);
/** An idle time that an entry only exceeds after XCLAIM has backdated its delivery time. */
const LONG_IDLE = '1000000000';
const timed = { rule: 'delivery times' } as const;

export const redisAdditions: Group = {
  name: 'redis',
  weight: 20,
  entries: [
    setup(2, 'SET', between(0, 3, 'k'), text),
    // With GET and a digest of the wrong length, Redis sends two replies.
    entry(
      3,
      [
        'SET',
        stringKey,
        text,
        comparison,
        options(...expiry, ['GET'], ['KEEPTTL'], ['NX'], ['XX'], [comparison]),
      ],
      { damage: false },
    ),
    entry(1, ['SET', stringKey, text, oneOf('IFDEQ', 'IFDNE'), oneOf('', 'short', digest)], {
      damage: false,
    }),
    entry(3, ['DELEX', stringKey, maybe(0.9, oneOf(comparison, comparison, ['IFEQ', text]))]),
    entry(2, ['DIGEST', stringKey]),
    setup(2, 'SET', counterKey, oneOf(small, small, integer, float)),
    increx(5, 'BYINT', oneOf(small, small, integer)),
    increx(2, 'BYFLOAT', oneOf(small, float)),
    entry(3, ['BITOP', oneOf('DIFF', 'DIFF1', 'ANDOR', 'ONE', 'diff'), stringKey, repeat(1, 4, stringKey)]),

    setup(1, 'ZADD', between(0, 1, 'z'), repeat(1, 5, small, member)),
    setup(0.5, 'SADD', 's0', repeat(1, 5, member)),
    entry(1.5, [oneOf('ZUNION', 'ZINTER'), ...byCount, maybe(0.8, 'WITHSCORES')]),
    entry(1.5, [oneOf('ZUNIONSTORE', 'ZINTERSTORE'), between(1, 2, 'z'), ...byCount]),

    entry(0.3, ['DELEX', stream]),
    setup(6, 'XADD', stream, '12-*', 'f', small),
    // Read with CLAIM right after creating the group. Kvasir orders deliveries within one millisecond as
    // Redis does only after the group's first CLAIM.
    steps(1.5, (context) => {
      const [key, name] = build(context, [stream, oneOf('g0', 'g1')]) as [string, string];
      return [
        { args: ['XGROUP', 'CREATE', key, name, '0', 'MKSTREAM'] },
        { args: ['XREADGROUP', 'GROUP', name, 'bob', 'CLAIM', LONG_IDLE, 'STREAMS', key, '>'], ...timed },
      ];
    }),
    setup(0.2, 'XGROUP', oneOf(['DESTROY', stream, group], ['DELCONSUMER', stream, group, consumer])),
    setup(2, 'XACK', stream, group, repeat(5, 20, id)),
    setup(1, 'XCLAIM', stream, group, consumer, '0', repeat(1, 4, id), maybe(0.6, 'TIME', between(1, 1e9))),
    entry(5, ['XADD', stream, oneOf([policy, trimming], [trimming, policy], policy), '12-*', 'f', small], {
      damage: false,
    }),
    entry(2, ['XTRIM', stream, trimming, policy]),
    entry(2, ['XDELEX', stream, ...ids], { rule: 'deletion codes' }),
    entry(3, ['XACKDEL', stream, group, ...ids], { rule: 'deletion codes' }),
    entry(
      4,
      [
        'XREADGROUP',
        'GROUP',
        group,
        consumer,
        'CLAIM',
        oneOf('0', LONG_IDLE),
        maybe(0.6, 'COUNT', between(0, 6)),
        maybe(0.3, 'NOACK'),
        'STREAMS',
        oneOf([stream, mostly('>', '0')], [stream, stream, '>', '>']),
      ],
      timed,
    ),
  ],
};
