/** Random hash commands on Kvasir and on Redis: the events that name fields must agree. */
import { expect, onTestFinished, test } from 'vitest';
import { Random } from '../simulation/random.js';
import { watchEvents } from '../support/events.js';
import { startKvasir } from '../support/kvasir.js';
import { findRedisServer, startRedis } from '../support/redis.js';

const KEYS = ['h', 'a|b', 'two\nlines', '', 'large'];
const FIELDS = ['a', 'b', '1:x,2', 'é\n', '', '17', 'long'.repeat(30)];

function randomCommand(random: Random): (string | number)[] {
  const key = random.pick(KEYS);
  const fields = Array.from({ length: 1 + random.below(3) }, () => random.pick(FIELDS));
  const pairs = fields.flatMap((field) => [field, 1]);
  const list = ['FIELDS', fields.length, ...fields];
  return random.pick([
    ['HSET', key, ...pairs],
    ['HMSET', key, ...pairs],
    [random.pick(['HSETNX', 'HINCRBY', 'HINCRBYFLOAT']), key, fields[0]!, 1],
    ['HDEL', key, ...fields],
    ['HGETDEL', key, ...list],
    ['HEXPIRE', key, 9000, ...random.pick([[], ['NX'], ['XX']]), ...list],
    ['HPERSIST', key, ...list],
    ['HGETEX', key, ...random.pick([[], ['EX', 9000], ['PERSIST']]), ...list],
    [
      'HSETEX',
      key,
      ...random.pick([[], ['EX', 9000], ['KEEPTTL'], ['FNX'], ['FXX']]),
      'FIELDS',
      fields.length,
      ...pairs,
    ],
  ]);
}

test.skipIf(!findRedisServer())('the channels, messages and lists of fields are those of Redis', async () => {
  const options = ['--notify-keyspace-events', 'KEghSTIV'];
  const servers = await Promise.all([startKvasir(options), startRedis(options)]);
  for (const server of servers) onTestFinished(() => server.stop());
  const sides = await Promise.all(servers.map(watchEvents));
  const compare = async (...command: (string | number)[]) => {
    const [ours, theirs] = await Promise.all(sides.map(({ eventsOf }) => eventsOf(...command)));
    expect(ours, JSON.stringify(command)).toEqual(theirs);
    return ours!.length;
  };
  expect(await compare('HSET', 'large', ...Array.from({ length: 4000 }, (_, i) => `f${i}`))).toBe(2005);
  const random = new Random(1);
  for (let i = 0; i < 1500; i++) await compare(...randomCommand(random));

  for (const { client } of sides) {
    await client.send('HSETEX', 'seats', 'PX', 30, 'FIELDS', 1, 'r1', 1);
    await expect.poll(() => client.send('EXISTS', 'seats')).toBe(0);
  }
  const [ours, theirs] = await Promise.all(sides.map(({ eventsOf }) => eventsOf('PING')));
  // As in Valkey, the key's own event of this expiry is in the class x.
  expect(ours).toEqual(theirs!.filter((event) => !/^__key.*hexpired/.test(event)));
  expect(ours).toContain('__subkeyspace@0__:seats hexpired|2:r1');
});
