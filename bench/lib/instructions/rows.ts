/** The requests whose instructions are counted, and the states of the server in which they run. */
import { parseInfo } from '../../../src/base/info-text.js';
import { isComplete, parseGroup } from '../../../src/client/cluster/group.js';
import { encode, infoField, RespClient } from '../servers/resp.js';
import { BenchServer, describeProgram, freePort } from '../servers/server.js';
import { type ProfiledServer, waitFor } from './callgrind.js';

const DEPTH = 32;
const KEYS = 10_000;
const VALUE = 'v'.repeat(64);

export interface Row {
  name: string;
  /** Request number `i`. The numbers go on from the warm-up to the count. */
  request(i: number): string[];
  /** The number of requests to count; the default suits short commands. */
  requests?: number;
  /** Runs even if the row is not selected, because later rows build on it. */
  prepare?(client: RespClient, server: ProfiledServer): Promise<unknown>;
}

/** Rows that run in order on one server. */
export interface Series {
  parameters: string[];
  rows: Row[];
}

/** Sends requests number `from` to `from + count` in pipelines. */
export async function send(
  client: RespClient,
  request: Row['request'],
  from: number,
  count: number,
): Promise<void> {
  for (let sent = 0; sent < count; sent += DEPTH) {
    const batch = Array.from({ length: Math.min(DEPTH, count - sent) }, (_, i) =>
      encode(request(from + sent + i)),
    );
    await client.exchange(batch.join(''), batch.length);
  }
}

export function waitForField(
  client: RespClient,
  command: string[],
  name: string,
  value: string,
): Promise<boolean> {
  return waitFor(
    name,
    async () => infoField(await client.command(...command), name)?.includes(value) === true,
  );
}

const key = (prefix: string, i: number): string => `${prefix}:${`${i % KEYS}`.padStart(12, '0')}`;
const ten = (words: (j: number) => string[]): string[] =>
  Array.from({ length: 10 }, (_, j) => words(j)).flat();
/** One of ten elements, a different one each time that a key comes round. */
const element = (i: number): string => `field${(i + Math.floor(i / KEYS)) % 10}`;
const fill = (request: Row['request']) => (client: RespClient) => send(client, request, 0, KEYS);
const get = (i: number): string[] => ['GET', key('key', i)];
const set = (i: number): string[] => ['SET', key('key', i), VALUE];
const setExpiring = (i: number): string[] => ['SET', key('ttl', i), VALUE, 'EX', '86400'];
const hashOf = (name: string, prefix: string): string[] => [
  'HSET',
  name,
  ...ten((j) => [`${prefix}${j}`, 'some value']),
];
const HLLS = ['hll:0', 'hll:1', 'hll:2'];

const STANDALONE: Row[] = [
  { name: 'GET', request: get, prepare: fill(set) },
  { name: 'SET', request: set },
  { name: 'SET with EX', request: setExpiring, prepare: fill(setExpiring) },
  { name: 'GET and SET in turn', request: (i) => (i % 2 === 0 ? get(i) : set(i)) },
  { name: 'MGET of 10', request: (i) => ['MGET', ...ten((j) => [key('key', 10 * i + j)])], requests: 32_000 },
  {
    name: 'HGET',
    request: (i) => ['HGET', key('hash', i), element(i)],
    prepare: fill((i) => hashOf(key('hash', i), 'field')),
  },
  { name: 'HSET', request: (i) => ['HSET', key('hash', i), element(i), 'next value'] },
  { name: 'HSET of 10, new key', request: (i) => hashOf(`same:${i}`, 'field'), requests: 16_000 },
  {
    name: 'HSET of 10, new names',
    request: (i) => hashOf(`other:${i}`, `f${100_000 + i}`),
    requests: 16_000,
  },
  { name: 'LPUSH', request: (i) => ['LPUSH', key('list', i), VALUE] },
  { name: 'ZADD', request: (i) => ['ZADD', key('zset', i), `${(i * 7919) % 1009}`, element(i)] },
  {
    name: 'PFCOUNT of 3',
    request: () => ['PFCOUNT', ...HLLS],
    requests: 1600,
    prepare: fill((i) => ['PFADD', HLLS[i % 3]!, ...ten((j) => [`${i}:${j}`])]),
  },
  { name: 'PFMERGE of 3', request: () => ['PFMERGE', 'hll', ...HLLS], requests: 1600 },
  {
    name: 'SET, AOF',
    request: set,
    async prepare(client) {
      await client.command('FLUSHALL', 'SYNC');
      await fill(set)(client);
      await client.command('CONFIG', 'SET', 'appendonly', 'yes');
      await waitForField(client, ['INFO'], 'aof_rewrite_in_progress', '0');
    },
  },
  {
    name: 'SET, AOF and replica',
    request: set,
    async prepare(client, { path, port }) {
      await BenchServer.start(describeProgram('replica', path), 0, ['--replicaof', '127.0.0.1', `${port}`]);
      await waitForField(client, ['INFO'], 'slave0', 'state=online');
    },
  },
  { name: 'GET, AOF and replica', request: get },
  {
    name: 'SET, replica',
    request: set,
    prepare: (client) => client.command('CONFIG', 'SET', 'appendonly', 'no'),
  },
  { name: 'SET with EX, replica', request: setExpiring, prepare: fill(setExpiring) },
];

const FIELDS = Array.from({ length: 50 }, (_, j) => `field:${j}`);
const wide = (i: number): string => key('wide', i % 100);
const setWide = (name: string): string[] => [
  'HSET',
  name,
  ...FIELDS.flatMap((field) => [field, 'some value']),
];
/** A time in seconds that differs for each request, so that each changes its fields. */
const farTime = (i: number): string => `${4_000_000_000 + i}`;
/** Members with scores of six decimals, in no order. */
const scored = (count: number): string[] =>
  Array.from({ length: count }, (_, j) => [`${((j * 618_033) % 1_000_000) / 1e6}`, `member:${j}`]).flat();
const words = (line: string) => (): string[] => line.split(' ');

/** Commands whose cost is in their elements. */
const ELEMENTS: Row[] = [
  { name: 'HSET of 50, new key', request: (i) => setWide(key('new', i)), requests: 3200 },
  {
    name: 'HMGET of 50',
    request: (i) => ['HMGET', wide(i), ...FIELDS],
    requests: 3200,
    prepare: (client) => send(client, (i) => setWide(wide(i)), 0, 100),
  },
  { name: 'HGETALL of 50', request: (i) => ['HGETALL', wide(i)], requests: 6400 },
  {
    name: 'HEXPIREAT of 50',
    request: (i) => ['HEXPIREAT', wide(i), farTime(i), 'FIELDS', '50', ...FIELDS],
    requests: 3200,
  },
  {
    name: 'HGETEX of 50',
    request: (i) => ['HGETEX', wide(i), 'EXAT', farTime(i), 'FIELDS', '50', ...FIELDS],
    requests: 3200,
  },
  { name: 'ZADD of 100 doubles', request: (i) => ['ZADD', key('doubles', i), ...scored(100)], requests: 320 },
  {
    name: 'ZRANGE of 100 doubles',
    request: words('ZRANGE small 0 1 BYSCORE WITHSCORES'),
    requests: 1600,
    prepare: (client) => client.command('ZADD', 'small', ...scored(100)),
  },
  {
    name: 'ZSCAN of 1,000 doubles',
    request: words('ZSCAN large 0 COUNT 2000'),
    requests: 320,
    prepare: (client) => client.command('ZADD', 'large', ...scored(1000)),
  },
  { name: 'ZRANGESTORE of 1,000', request: words('ZRANGESTORE copy large 0 -1 REV'), requests: 320 },
  {
    name: 'ZRANK, equal scores',
    request: (i) => ['ZRANK', 'names', key('name', i * 7919)],
    requests: 32_000,
    prepare: fill((i) => ['ZADD', 'names', '0', key('name', i)]),
  },
  {
    name: 'GEOPOS of 2',
    request: words('GEOPOS places 3 7'),
    requests: 16_000,
    prepare: (client) => client.command('GEOADD', 'places', ...ten((j) => [`10.${j}`, `59.${j}`, `${j}`])),
  },
  {
    name: 'GEOSEARCH of 10',
    request: words('GEOSEARCH places FROMLONLAT 10.5 59.5 BYRADIUS 100 km ASC WITHCOORD WITHDIST'),
    requests: 3200,
  },
];

const CLUSTER: Row[] = [
  {
    name: 'GET, cluster',
    request: get,
    async prepare(client) {
      await client.command('CLUSTER', 'ADDSLOTSRANGE', '0', '16383');
      await waitForField(client, ['CLUSTER', 'INFO'], 'cluster_state', 'ok');
      await fill(set)(client);
    },
  },
  { name: 'SET, cluster', request: set },
];

const configure =
  (...parameters: string[]) =>
  (client: RespClient) =>
    client.command('CONFIG', 'SET', ...parameters);

/** Settings of production, while no limit is near. */
const PRODUCTION: Row[] = [
  {
    name: 'GET, maxmemory and LFU',
    request: get,
    async prepare(client) {
      await configure('maxmemory', '1gb', 'maxmemory-policy', 'allkeys-lfu')(client);
      await fill(set)(client);
    },
  },
  { name: 'SET, maxmemory and LFU', request: set },
  {
    name: 'GET, maxmemory and adaptive',
    request: get,
    prepare: configure('maxmemory-policy', 'allkeys-adaptive'),
  },
  { name: 'SET, maxmemory and adaptive', request: set },
  {
    name: 'GET, maxmemory-clients',
    request: get,
    prepare: configure('maxmemory-clients', '5%', 'maxmemory-policy', 'allkeys-lru'),
  },
  { name: 'SET, maxmemory-clients', request: set },
  {
    name: 'GET, beside tracking',
    request: get,
    async prepare(client, { port }) {
      await configure('maxmemory', '0', 'maxmemory-clients', '0')(client);
      const tracker = await RespClient.open(port);
      await tracker.command('CLIENT', 'TRACKING', 'ON');
      await tracker.command('GET', 'tracked');
    },
  },
  { name: 'SET, beside tracking', request: set },
  {
    name: 'GET, on a replica',
    request: get,
    async prepare(client, { path }) {
      await client.command('CLIENT', 'KILL', 'TYPE', 'normal');
      const primary = await BenchServer.start(describeProgram('primary', path), 0, [
        '--repl-diskless-sync-delay',
        '0',
      ]);
      const writer = await RespClient.open(primary.port);
      await fill(set)(writer);
      writer.close();
      await client.command('REPLICAOF', '127.0.0.1', `${primary.port}`);
      await waitForField(client, ['INFO'], 'master_link_status', 'up');
    },
  },
];

/** The limits are wide, so that no node takes a primary under callgrind for failed, or a replica for slow. */
const GROUP_PARAMETERS =
  '--failover-group main --cluster-node-timeout 600000 --durable-replica-max-lag 0'.split(' ');

/** The primary of a group of three. */
const GROUP: Row[] = [
  {
    name: 'GET, in a group',
    request: get,
    async prepare(client, { path, port, busPort }) {
      const peer = `127.0.0.1:${port}@${busPort}`;
      await configure('failover-peers', peer)(client);
      for (let i = 0; i < 2; i++) {
        const args = [...GROUP_PARAMETERS, '--cluster-port', `${await freePort()}`, '--failover-peers', peer];
        await BenchServer.start(describeProgram('replica', path), 0, args);
      }
      await waitFor('the group', async () =>
        isComplete(parseGroup(parseInfo(await client.command('INFO')))!, 3),
      );
      await fill(set)(client);
    },
  },
  { name: 'SET, in a group', request: set },
];

export const SERIES: readonly Series[] = [
  { parameters: [], rows: STANDALONE },
  { parameters: [], rows: PRODUCTION },
  { parameters: ['--cluster-enabled', 'yes'], rows: CLUSTER },
  { parameters: [], rows: ELEMENTS },
  { parameters: GROUP_PARAMETERS, rows: GROUP },
];
