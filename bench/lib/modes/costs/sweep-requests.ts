/** The data and the requests of the command sweep. */
import type { Command } from './workload.js';

const LIBRARY =
  "#!lua name=lib\nredis.register_function{function_name='f', callback=function() return 1 end, flags={'no-writes'}}";
/** The SHA-1 of `return 1`. */
const SHA = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db';
/** The year 2100, in seconds. */
const FUTURE = 4_102_444_800;
/** The slot of `key`. */
const SLOT = 12_539;
/** An argument that stands for the ID of the node. */
export const MY_ID = '<id>';

/** `size` is the number of keys, of elements in each collection, and of bytes in a string. */
export function sweepData(size: number): Command[] {
  const elements = Array.from({ length: size }, (_, i) => [
    `SET key:${i} value`,
    `RPUSH list m${i}`,
    `SADD set m${i}`,
    `SADD set2 m${2 * i}`,
    `HSET hash m${i} ${i}`,
    `ZADD zset ${i} m${i}`,
    `ZADD lex 0 m${2 * i}`,
    `XADD stream ${i + 1}-0 field value`,
    `GEOADD geo ${i / size} ${i / size} m${i}`,
    `PFADD hll m${i}`,
  ]);
  const rest = [
    `SET string ${'x'.repeat(size)}`,
    'SET number 1',
    'XGROUP CREATE stream group 0',
    `XREADGROUP GROUP group reader COUNT ${size / 2} STREAMS stream >`,
  ];
  return [
    ...[...elements.flat(), ...rest].map((line) => line.split(' ')),
    ['SCRIPT', 'LOAD', 'return 1'],
    ['FUNCTION', 'LOAD', LIBRARY],
  ];
}

export function sweepClusterData(size: number): Command[] {
  return Array.from({ length: size }, (_, i) => ['SET', `{key}:${i}`, 'value']);
}

/**
 * Command names as in COMMAND LIST, and the arguments to call each with. Before every call, a key `~name` is
 * restored from the key `name`.
 */
const CALLS: readonly (readonly [names: string, args: string])[] = [
  ['get strlen bitcount exists type touch ttl pttl expiretime pexpiretime', 'string'],
  ['object|encoding object|idletime object|refcount memory|usage dump', 'hash'],
  ['set setnx getset append mset msetnx delifeq', '~string value'],
  ['setex psetex setrange', '~string 50 value'],
  ['getdel getex persist', '~string'],
  ['getrange substr', 'string 0 -1'],
  ['mget lcs', 'string key:1'],
  ['msetex', '1 ~string value EX 100'],
  ['incr decr', '~number'],
  ['incrby decrby incrbyfloat', '~number 5'],
  ['getbit bitpos', 'string 1'],
  ['setbit', '~string 7 1'],
  ['bitfield bitfield_ro', 'string GET u8 8'],
  ['bitop', 'XOR out string string'],
  ['del unlink', '~hash'],
  ['expire pexpire expireat pexpireat', `~string ${FUTURE}000`],
  ['rename renamenx', '~string out'],
  ['copy', 'hash out REPLACE'],
  ['keys', 'key:*'],
  ['scan', '0 COUNT 100'],
  ['sort sort_ro', 'list ALPHA'],

  ['llen', 'list'],
  ['lpush rpush lpushx rpushx', '~list new'],
  ['lpop rpop blpop brpop', '~list 1'],
  ['lrange', 'list 0 -1'],
  ['lindex', 'list 50'],
  ['lpos', 'list m99'],
  ['lset lrem', '~list 50 m50'],
  ['linsert', '~list BEFORE m50 new'],
  ['ltrim', '~list 10 -10'],
  ['rpoplpush', '~list ~list'],
  ['brpoplpush', '~list ~list 1'],
  ['lmove', '~list ~list LEFT RIGHT'],
  ['blmove', '~list ~list LEFT RIGHT 1'],
  ['lmpop', '1 ~list LEFT COUNT 10'],
  ['blmpop', '1 1 ~list LEFT COUNT 10'],

  ['scard smembers', 'set'],
  ['sismember smismember', 'set m50'],
  ['sadd', '~set new'],
  ['srem', '~set m50'],
  ['spop srandmember', '~set 10'],
  ['smove', '~set ~set2 m51'],
  ['sinter sunion sdiff', 'set set2'],
  ['sinterstore sunionstore sdiffstore', 'out set set2'],
  ['sintercard', '2 set set2'],
  ['sscan', 'set 0 COUNT 100'],

  ['hlen hkeys hvals hgetall', 'hash'],
  ['hget hmget hexists hstrlen', 'hash m50'],
  ['hset hmset hsetnx hincrby hincrbyfloat', '~hash m50 5'],
  ['hdel', '~hash m50'],
  ['hgetdel', '~hash FIELDS 1 m50'],
  ['hrandfield', 'hash 10'],
  ['hscan', 'hash 0 COUNT 100'],
  ['hexpire hpexpire hexpireat', `~hash ${FUTURE} FIELDS 1 m50`],
  ['hpexpireat', `~hash ${FUTURE}000 FIELDS 1 m50`],
  ['httl hpttl hexpiretime hpexpiretime hpersist hgetex', 'hash FIELDS 1 m50'],
  ['hsetex', '~hash EX 100 FIELDS 1 m50 5'],

  ['zcard', 'zset'],
  ['zscore zmscore zrank zrevrank', 'zset m50'],
  ['zadd zincrby', '~zset 5 m50'],
  ['zrem', '~zset m50'],
  ['zpopmin zpopmax bzpopmin bzpopmax zrandmember', '~zset 10'],
  ['zmpop', '1 ~zset MIN COUNT 10'],
  ['bzmpop', '1 1 ~zset MIN COUNT 10'],
  ['zrange zrevrange', 'zset 0 -1 WITHSCORES'],
  ['zrangestore', 'out zset 0 -1'],
  ['zcount zrangebyscore', 'zset 10 +inf'],
  ['zrevrangebyscore', 'zset +inf 10'],
  ['zlexcount zrangebylex', 'lex [m2 +'],
  ['zrevrangebylex', 'lex + [m2'],
  ['zremrangebyrank zremrangebyscore', '~zset 10 50'],
  ['zremrangebylex', '~lex [m2 [m5'],
  ['zinter zunion zdiff zintercard', '2 zset lex'],
  ['zinterstore zunionstore zdiffstore', 'out 2 zset lex'],
  ['zscan', 'zset 0 COUNT 100'],

  ['xlen xinfo|stream xinfo|groups', 'stream'],
  ['xadd', '~stream * field value'],
  ['xrange', 'stream - +'],
  ['xrevrange', 'stream + -'],
  ['xread', 'STREAMS stream 0'],
  ['xreadgroup', 'GROUP group reader STREAMS ~stream >'],
  ['xpending xinfo|consumers', 'stream group'],
  ['xack xgroup|setid', '~stream group 5-0'],
  ['xclaim xautoclaim', '~stream group other 0 5-0'],
  ['xdel', '~stream 5-0'],
  ['xtrim', '~stream MAXLEN 10'],
  ['xsetid', `~stream ${FUTURE}-0`],
  ['xgroup|create', '~stream other 0'],
  ['xgroup|destroy', '~stream group'],
  ['xgroup|createconsumer xgroup|delconsumer', '~stream group reader'],

  ['geoadd', '~geo 1 1 new'],
  ['geodist geohash geopos', 'geo m1 m50'],
  ['georadius georadius_ro', 'geo 0 0 50 km'],
  ['georadiusbymember georadiusbymember_ro', 'geo m1 50 km'],
  ['geosearch', 'geo FROMMEMBER m1 BYBOX 50 50 km ASC'],
  ['geosearchstore', 'out geo FROMMEMBER m1 BYRADIUS 50 km'],
  ['pfadd', '~hll new'],
  ['pfcount pfmerge', '~hll hll'],

  ['eval eval_ro', 'return(1) 0'],
  ['evalsha evalsha_ro', `${SHA} 0`],
  ['fcall fcall_ro', 'f 0'],
  ['script|exists script|show', SHA],
  ['script|load', 'return(1)'],
  ['function|list function|stats function|dump', ''],
  ['publish spublish', 'channel message'],
  ['pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub', ''],

  ['ping time dbsize randomkey lastsave role hello unwatch module|list', ''],
  ['select', '0'],
  ['watch', 'string'],
  ['wait', '0 0'],
  ['auth', 'default password'],
  ['client|id client|info client|list client|getname client|getredir client|trackinginfo', ''],
  ['client|setname', 'name'],
  ['client|setinfo', 'LIB-NAME name'],
  ['command command|count command|list', ''],
  ['command|info command|docs', 'set'],
  ['command|getkeys command|getkeysandflags', 'set key value'],
  ['config|get', 'maxmemory'],
  ['config|get', '*'],
  ['config|set', 'maxmemory 0'],
  ['acl|whoami acl|users acl|list acl|cat acl|log acl|genpass', ''],
  ['acl|getuser', 'default'],
  ['acl|setuser', 'user on allkeys +@read'],
  ['acl|dryrun', 'default get key'],
  ['slowlog|reset slowlog|len slowlog|get latency|latest latency|histogram memory|stats', ''],
  ['commandlog|reset commandlog|len', 'slow'],
  ['commandlog|get', '10 slow'],
  ['latency|doctor latency|reset memory|doctor info command|docs reset script|flush client|unpause', ''],
  ['latency|history', 'command'],
  ['info', 'all'],
  ['info', 'replication'],
  ['echo', 'message'],
  ['waitaof', '0 0 0'],
  ['swapdb', '1 2'],
  ['replconf', 'listening-port 1'],
  ['replicaof slaveof', 'NO ONE'],
  ['client|capa', 'redirect'],
  ['client|no-evict client|no-touch client|import-source', 'OFF'],
  ['client|reply', 'ON'],
  ['client|kill', 'ID 1000000'],
  ['client|unblock', '1000000'],

  [
    'cluster|info cluster|nodes cluster|slots cluster|shards cluster|links cluster|myid cluster|myshardid',
    '',
  ],
  ['cluster|getslotmigrations asking readonly readwrite', ''],
  ['cluster|keyslot', 'key'],
  ['cluster|countkeysinslot', `${SLOT}`],
  ['cluster|getkeysinslot', `${SLOT} 100`],
  ['cluster|slot-stats', 'ORDERBY key-count LIMIT 10'],
  ['cluster|replicas cluster|slaves cluster|count-failure-reports', MY_ID],
  ['clusterscan', '0'],
];

/**
 * Commands that only work within a sequence, such as MULTI and EXEC. Each named command is timed within its
 * sequence.
 */
const SEQUENCES: readonly (readonly [names: string, commands: string])[] = [
  ['multi exec', 'multi; get string; exec'],
  ['discard', 'multi; discard'],
  ['subscribe unsubscribe', 'subscribe channel; unsubscribe'],
  ['psubscribe punsubscribe', 'psubscribe channel*; punsubscribe'],
  ['ssubscribe sunsubscribe', 'ssubscribe channel; sunsubscribe'],
  ['client|tracking client|caching', 'client tracking ON OPTIN; client caching YES; reset'],
  ['client|pause', 'client pause 10 WRITE; client unpause'],
  ['move flushdb', 'copy hash moved; move moved 1; select 1; flushdb SYNC; select 0'],
  ['restore', "eval redis.call('restore','out',0,redis.call('dump','hash'),'REPLACE') 0"],
  [
    'object|freq',
    'config set maxmemory-policy allkeys-lfu; object freq hash; config set maxmemory-policy noeviction',
  ],
  ['acl|deluser', 'acl setuser deleted; acl deluser deleted'],
  ['function|delete function|load', 'function delete lib; function load <library>'],
  ['function|flush', 'function flush SYNC; function load <library>'],
];

/** The commands that are not measured, as glob patterns, with the reason. */
export const NOT_SWEPT: readonly (readonly [reason: string, patterns: string])[] = [
  [
    'Valkey lacks them',
    'blmovem delex digest increx lmovem sdiffcard sunioncard xackdel xcfgset xdelex xidmprecord xnack',
  ],
  ['They are new in Valkey 9.2', 'acl|*role acl|roles acl|digest config|info hotkeys|*'],
  ['Valkey needs a module for them; see `--json`', 'json.*'],
  ['Valkey needs a module for them', 'bf.* ft.*'],
  ['Valkey has no sketches', 'cf.* cms.* tdigest.* topk.*'],
  ['Valkey has no time series', 'ts.*'],
  [
    'Valkey has no vector sets',
    'vadd vcard vdim vemb vgetattr vinfo vismember vlinks vload vrandmember vrange vrem vsetattr vsim',
  ],
  ['Path hashes are new in Valkey 9.2', 'ph*'],
  ['Only Kvasir has them', 'client|no-limit memory|need memory|room'],
  ['Kvasir has no modules', 'module|load module|loadex module|unload'],
  ['They write or read files', 'save bgsave bgrewriteaof config|rewrite acl|load acl|save'],
  [
    'They change the cluster and save `nodes.conf`',
    'cluster|addslots* cluster|delslots* cluster|flushslots cluster|setslot cluster|bumpepoch cluster|set-config-epoch ' +
      'cluster|meet cluster|forget cluster|replicate cluster|reset cluster|saveconfig',
  ],
  [
    'They need a second server',
    'migrate sync psync failover cluster|failover cluster|migrateslots cluster|syncslots cluster|cancelslotmigrations',
  ],
  [
    'They end or take over the connection, or discard what the sweep reads',
    'quit shutdown monitor flushall cluster|flushslot config|resetstat',
  ],
  ['They need a running script', 'script|kill function|kill'],
  ['They do the work of RESTORE and FUNCTION LOAD on a binary argument', 'restore-asking function|restore'],
  [
    'Texts and debugging aids that differ between the servers',
    '*|help lolwut latency|graph debug script|debug pfdebug pfselftest memory|malloc-stats memory|purge',
  ],
];

export interface SweepRequest {
  readonly name: string;
  readonly title: string;
  /** The commands to send for each measurement of `name`. */
  readonly commands: readonly Command[];
}

export function needsCluster({ name }: SweepRequest): boolean {
  return /^(cluster|asking|readonly|readwrite)/.test(name);
}

export const SWEEP_REQUESTS: readonly SweepRequest[] = [
  ...CALLS.flatMap(([names, text]) => {
    const args = text === '' ? [] : text.split(' ');
    const copies = new Set(args.filter((arg) => arg.startsWith('~')));
    const restore = [...copies].map((key) => ['COPY', key.slice(1), key, 'REPLACE']);
    return names.split(' ').map((name) => {
      const command = [...name.split('|'), ...args];
      return { name, title: `\`${command.join(' ')}\``, commands: [...restore, command] };
    });
  }),
  ...SEQUENCES.flatMap(([names, text]) => {
    const commands = text
      .split('; ')
      .map((line) => line.split(' ').map((arg) => (arg === '<library>' ? LIBRARY : arg)));
    return names
      .split(' ')
      .map((name) => ({ name, title: `\`${name.replace('|', ' ')}\` in \`${text}\``, commands }));
  }),
];
