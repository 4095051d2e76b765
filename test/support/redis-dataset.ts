/** Keys of every type and encoding that can be imported from Redis 8, for the load benchmark and the import tests. */

/** Low limits give small values the large encodings. */
export const SMALL_LIMITS = ['--list-max-listpack-size', '4', '--stream-node-max-entries', '3'];

const LONG = 'abcdefghij'.repeat(7);
const YEAR_2096 = 4_000_000_000_000;

/** The encoding in Redis, and the commands. $ is the key, # its number and @ a deadline. */
export const KINDS: readonly (readonly [encoding: string, commands: string])[] = [
  ['int', 'SET $ #'],
  ['embstr', 'SET $ v\x00\r\n#'],
  ['raw', `SET $ ${LONG}#`],
  ['raw', 'PFADD $ a b #'],
  ['listpack', 'RPUSH $ a # -1'],
  ['quicklist', `RPUSH $ a b # d e ${LONG} g`],
  ['intset', 'SADD $ -1 # 5000000000'],
  ['listpack', 'SADD $ a b #'],
  ['hashtable', `SADD $ a # ${LONG}`],
  ['listpack', 'ZADD $ 1.5 a # b -inf c'],
  ['skiplist', `ZADD $ 0.25 a # ${LONG}`],
  ['listpack', 'HSET $ a # b x'],
  ['hashtable', `HSET $ a # b ${LONG}`],
  ['listpackex', 'HSET $ a # b x 7 y;HPEXPIREAT $ @ FIELDS 2 a 7'],
  ['hashtable', `HSET $ a # b ${LONG} 7 y;HPEXPIREAT $ @ FIELDS 1 a;HPEXPIREAT $ ${YEAR_2096} FIELDS 1 7`],
  ['stream', 'XADD $ 1-1 a #;XADD $ 2-1 a 2;XADD $ 3-1 b 3;XADD $ 4-1 a 4;XDEL $ 2-1'],
  [
    'stream',
    'XADD $ 1-1 a #;XADD $ 2-1 a 2;XGROUP CREATE $ g 0;XGROUP CREATE $ h 1-1;XGROUP CREATECONSUMER $ h idle;' +
      'XREADGROUP GROUP g c COUNT 1 STREAMS $ >;XREADGROUP GROUP g d STREAMS $ >;XDEL $ 1-1',
  ],
];

export const keyName = (n: number): string => `key:${n}`;

/** Every third key has a deadline. */
export function keyCommands(n: number): string[][] {
  const script = `${KINDS[n % KINDS.length]![1]}${n % 3 === 0 ? ';PEXPIREAT $ @' : ''}`;
  const values: Record<string, string> = { $: keyName(n), '#': `${n}`, '@': `${YEAR_2096 + n}` };
  return script
    .replace(/[$#@]/g, (mark) => values[mark]!)
    .split(';')
    .map((command) => command.split(' '));
}
