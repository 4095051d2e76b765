/**
 * Additions to the random command generator of test/interop/differential/grammar: the write commands that it
 * lacks, large values, and cache traffic.
 */
import {
  type Entry,
  entry,
  type Group,
  maybe,
  oneOf,
  type Part,
  repeat,
} from '../interop/differential/grammar/pattern.js';
import { database, key, span, value } from '../interop/differential/grammar/values.js';
import type { Random } from '../interop/differential/random.js';
import { blob, CACHE_KEYS_PER_NAMESPACE, cacheValue, luaLibrary, type Templates } from './dataset.js';
import { MB } from './server.js';

const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });
const drawn =
  (draw: (random: Random) => string): Part =>
  ({ random }, out) => {
    out.push(draw(random));
  };
const numbered = (prefix: string, highest: number): Part =>
  drawn((random) => prefix + random.int(0, highest));
const upTo = (highest: number): Part => numbered('', highest);

export function otherWrites(templates: Templates): Group {
  const library = oneOf('lib0', 'lib1');
  const source = drawn((random) => luaLibrary(`lib${random.int(0, 1)}`, random.word()));
  const zset = numbered('z', 1);
  const store = [oneOf('STORE', 'STOREDIST'), 'g1'];
  return {
    name: 'other writes',
    weight: 15,
    entries: [
      ...templates.values.map(({ letter, small }) =>
        valid(2, 'RESTORE', numbered(letter, 3), '0', oneOf(...small), maybe(0.7, 'REPLACE')),
      ),
      valid(2, oneOf('BZPOPMIN', 'BZPOPMAX'), zset, '0.001'),
      valid(1, 'BZMPOP', '0.001', '1', zset, oneOf('MIN', 'MAX'), 'COUNT', '3'),
      valid(1, 'GEORADIUS', 'g0', '15', '37', '200', 'km', ...store),
      valid(1, 'GEORADIUSBYMEMBER', 'g0', numbered('p', 60), '200', 'km', ...store),
      valid(3, 'SPOP', numbered('s', 1), maybe(0.5, upTo(50))),
      valid(2, 'XADD', 'x3', '*', 'f', value),
      valid(1, 'FUNCTION', 'LOAD', 'REPLACE', source),
      valid(
        0.2,
        'FUNCTION',
        oneOf(['DELETE', library], 'FLUSH', ['RESTORE', templates.functions, 'REPLACE']),
      ),
      valid(2, 'FCALL', library, '1', key),
      valid(0.1, 'FLUSHDB', oneOf('SYNC', 'ASYNC')),
    ],
  };
}

const collection = oneOf('l0', 's0', 'z0', 'h0', 'x0');
const member = numbered('m', 12_000);
const field = numbered('f', 12_000);
const id = numbered('12-', 3000);

/** Writes across the whole of a large collection; the differential grammar stays within its first elements. */
export const largeCollections: Group = {
  name: 'large collections',
  weight: 10,
  entries: [
    valid(3, 'LSET', 'l0', upTo(5000), value),
    valid(3, oneOf('SADD', 'SREM'), 's0', repeat(1, 100, oneOf(member, upTo(12_000)))),
    valid(3, 'ZADD', 'z0', repeat(1, 50, upTo(2000), member)),
    valid(2, 'ZREM', 'z0', repeat(1, 50, member)),
    valid(3, 'HSET', 'h0', repeat(1, 50, field, value)),
    valid(2, 'HDEL', 'h0', repeat(1, 50, field)),
    valid(2, 'HEXPIRE', 'h0', span, 'FIELDS', '3', field, field, field),
    valid(2, 'XDEL', 'x0', repeat(1, 10, id)),
    valid(2, 'XCLAIM', 'x0', 'g0', 'carol', '0', repeat(1, 10, id)),
    valid(1, oneOf(['EXPIRE', collection, span], ['PERSIST', collection])),
    valid(0.2, oneOf(['RENAME', collection, key], ['MOVE', collection, database], ['UNLINK', collection])),
  ],
};

const feed = numbered('feed', 2);
const post = drawn((random) => `p${random.int(0, 400)}`.padEnd(random.chance(0.01) ? 8000 : 0, '.'));
const postScore = oneOf(upTo(300), numbered('17600000', 99_999), numbered('-0.', 99));
const record = numbered('record', 3);
const NAMES = ['firstname', 'lastname', 'address', 'token', 'visits'];
const name = oneOf(...NAMES);

/**
 * Sorted sets around the limits of their packed form, and hashes that share their names while their fields
 * have equal or different TTLs, leave and return.
 */
export const packedCollections: Group = {
  name: 'packed collections',
  weight: 10,
  entries: [
    valid(2, 'ZADD', feed, repeat(100, 250, postScore, numbered('p', 400))),
    valid(4, 'ZADD', feed, repeat(1, 20, postScore, post)),
    valid(3, 'ZINCRBY', feed, postScore, post),
    valid(2, 'ZREM', feed, repeat(1, 20, post)),
    valid(2, 'ZREMRANGEBYRANK', feed, '0', oneOf('-129', '-257')),
    valid(1, 'ZRANGEBYSCORE', feed, postScore, postScore, 'WITHSCORES'),
    valid(
      1,
      oneOf(['COPY', feed, feed, 'REPLACE'], ['ZRANGESTORE', feed, feed, '0', upTo(300)], ['UNLINK', feed]),
    ),
    valid(4, 'HSETEX', record, 'EX', span, 'FIELDS', '5', ...NAMES.flatMap((field) => [field, value])),
    valid(2, oneOf(['HEXPIRE', record, span], ['HGETEX', record, 'EX', span]), 'FIELDS', '5', ...NAMES),
    valid(2, oneOf(['HEXPIRE', record, oneOf(span, '0')], ['HPERSIST', record]), 'FIELDS', '1', name),
    valid(3, oneOf(['HDEL', record, name], ['HSET', record, oneOf(name, name, field), value])),
    valid(1, oneOf(['COPY', record, record, 'REPLACE'], ['UNLINK', record])),
  ],
};

const document = numbered('j', 2);
const wideDocument = drawn((random) => {
  const items = Array.from({ length: random.int(100, 1000) }, (_, i) => [`m${i}`, [i, 'text']] as const);
  return JSON.stringify({ a: items, b: Object.fromEntries(items) });
});

/** JSON documents that are too large for the packed encoding, and generic key commands on those documents. */
export const jsonGrowth: Group = {
  name: 'large documents',
  weight: 2,
  entries: [
    valid(1, 'JSON.SET', document, '$', wideDocument),
    valid(0.5, 'JSON.NUMPOWBY', document, oneOf('$.a[1:9][0]', '$.a[::-99][0]'), upTo(2)),
    valid(
      3,
      oneOf(['JSON.DEL', document, numbered('$.b.m', 1000)], ['JSON.ARRPOP', document, '$.a', upTo(1000)]),
    ),
    valid(
      1,
      oneOf(['EXPIRE', document, span], ['COPY', document, document, 'REPLACE'], ['RENAME', document, key]),
    ),
  ],
};

const huge = numbered('huge', 1);
const megabytes = drawn((random) => blob(random, MB, 3 * MB));
const patch = drawn((random) => blob(random, 1, random.pick([10, 5000, 200_000])));
const bitOffset = upTo(5 * MB * 8);

export const hugeValues: Group = {
  name: 'huge values',
  weight: 5,
  entries: [
    valid(6, 'SETBIT', huge, bitOffset, upTo(1)),
    valid(6, 'SETRANGE', huge, upTo(5 * MB), patch),
    valid(4, 'BITFIELD', huge, repeat(1, 3, oneOf('SET', 'INCRBY'), 'u32', bitOffset, upTo(1e9))),
    valid(3, 'APPEND', huge, patch),
    valid(2, oneOf(['EXPIRE', huge, span], ['PERSIST', huge])),
    valid(0.3, oneOf(['COPY', huge, huge, 'REPLACE'], ['RENAME', huge, huge], ['BITOP', 'NOT', huge, huge])),
    valid(0.2, oneOf(['SET', huge, megabytes], ['DEL', huge], ['GET', huge])),
    valid(
      0.2,
      oneOf(['LSET', 'l0', '20'], ['HSET', 'h0', 'huge'], ['XADD', 'x2', 'MAXLEN', '1', '12-*', 'f']),
      megabytes,
    ),
  ],
};

/** 1.5 times as many keys as the initial fill, so that the cache overflows. */
const cacheKey = numbered('cache', CACHE_KEYS_PER_NAMESPACE * 1.5);

export const cacheTraffic: Group = {
  name: 'cache',
  weight: 150,
  entries: [
    valid(4, 'SET', cacheKey, drawn(cacheValue), 'EX', span),
    valid(3, 'EXPIRE', cacheKey, span),
    valid(3, 'SETRANGE', cacheKey, upTo(5000), value),
  ],
};
