/** The data and the requests with which sketches and time series are measured. */

export const KEYS = 1000;
export const ITEMS = 1000;

export interface Workload {
  name: string;
  title: string;
  /** A command template of kvasir-load. */
  send: string;
  /** The pipeline's depth, where replies are long. */
  depth?: number;
  /** Fewer clients, where one turn of them all would fill much of a run. */
  clients?: number;
  allowsNil?: boolean;
}

export interface TypeWorkloads {
  title: string;
  create(key: string, index: number): string;
  /** The command that adds an item for each of the numbers, which are random and from 0 to below 1. */
  fill(key: string, numbers: readonly number[]): string;
  /** They run on filled keys. */
  queries: readonly Workload[];
  /** Each run starts on empty keys. */
  adds: readonly Workload[];
}

export const keyName = (index: number): string => `key:${String(index).padStart(12, '0')}`;

const KEY = 'key:__rand_int__';
const ITEM = 'user:__rand:100000-999999__';
const VALUE = '__rand:10-99__.__rand:0-99__';
/** Each connection has its own series, so that their times rise. */
const SAMPLE = `own:__client__:__rand:10-29__ __serial__ ${VALUE}`;
const START_MS = 1_800_000_000_000;
const NEWEST_100 = `${START_MS + (ITEMS - 100) * 1000} +`;
const FILTER = 'FILTER room=__rand:100-199__';

const item = (n: number): string => `user:${Math.floor(100_000 + n * 900_000)}`;
const value = (n: number): string => (10 + n * 90).toFixed(2);
const ten = (words: string): string => Array(10).fill(words).join(' ');

export const TYPES: readonly TypeWorkloads[] = [
  {
    title: 'Cuckoo filter, capacity 16384',
    create: (key) => `CF.RESERVE ${key} 16384`,
    fill: (key, numbers) => `CF.INSERT ${key} ITEMS ${numbers.map(item).join(' ')}`,
    queries: [
      { name: 'cf-exists', title: 'CF.EXISTS', send: `CF.EXISTS ${KEY} ${ITEM}` },
      { name: 'cf-mexists', title: 'CF.MEXISTS of 10 items', send: `CF.MEXISTS ${KEY} ${ten(ITEM)}` },
    ],
    adds: [{ name: 'cf-add', title: 'CF.ADD', send: `CF.ADD ${KEY} ${ITEM}` }],
  },
  {
    title: 'Count-min sketch, 2000 × 5',
    create: (key) => `CMS.INITBYDIM ${key} 2000 5`,
    fill: (key, numbers) => `CMS.INCRBY ${key} ${numbers.map((n) => `${item(n)} 1`).join(' ')}`,
    queries: [{ name: 'cms-query', title: 'CMS.QUERY', send: `CMS.QUERY ${KEY} ${ITEM}` }],
    adds: [{ name: 'cms-incrby', title: 'CMS.INCRBY', send: `CMS.INCRBY ${KEY} ${ITEM} 1` }],
  },
  {
    title: 'Top-50 list, 200 × 5',
    create: (key) => `TOPK.RESERVE ${key} 50 200 5 0.9`,
    fill: (key, numbers) => `TOPK.ADD ${key} ${numbers.map((n) => item(n ** 12)).join(' ')}`,
    queries: [
      { name: 'topk-query', title: 'TOPK.QUERY', send: `TOPK.QUERY ${KEY} ${ITEM}` },
      { name: 'topk-list', title: 'TOPK.LIST', send: `TOPK.LIST ${KEY}`, depth: 4 },
    ],
    adds: [{ name: 'topk-add', title: 'TOPK.ADD', send: `TOPK.ADD ${KEY} ${ITEM}`, allowsNil: true }],
  },
  {
    title: 'T-digest, compression 100',
    create: (key) => `TDIGEST.CREATE ${key}`,
    fill: (key, numbers) => `TDIGEST.ADD ${key} ${numbers.map(value).join(' ')}`,
    queries: [{ name: 'tdigest-quantile', title: 'TDIGEST.QUANTILE', send: `TDIGEST.QUANTILE ${KEY} 0.99` }],
    adds: [
      { name: 'tdigest-add', title: 'TDIGEST.ADD', send: `TDIGEST.ADD ${KEY} ${VALUE}` },
      {
        name: 'tdigest-mixed',
        title: 'TDIGEST.ADD, then QUANTILE of the same key',
        send: `TDIGEST.ADD key:__client__ ${VALUE} ; TDIGEST.QUANTILE key:__client__ 0.99`,
      },
    ],
  },
  {
    title: 'Time series, 2 labels',
    create: (key, index) => `TS.CREATE ${key} LABELS unit celsius room ${100 + (index % 100)}`,
    fill: (key, numbers) =>
      `TS.MADD ${numbers.map((n, i) => `${key} ${START_MS + i * 1000} ${value(n)}`).join(' ')}`,
    queries: [
      { name: 'ts-get', title: 'TS.GET', send: `TS.GET ${KEY}` },
      { name: 'ts-range', title: 'TS.RANGE of 100 samples', send: `TS.RANGE ${KEY} ${NEWEST_100}`, depth: 4 },
      {
        name: 'ts-range-avg',
        title: 'TS.RANGE, 17 averages of 1000 samples',
        send: `TS.RANGE ${KEY} - + AGGREGATION avg 60000`,
        depth: 4,
      },
      { name: 'ts-mget', title: 'TS.MGET of 10 series', send: `TS.MGET ${FILTER}`, depth: 4 },
      {
        name: 'ts-mrange',
        title: 'TS.MRANGE of 10 series, 100 samples each',
        send: `TS.MRANGE ${NEWEST_100} ${FILTER}`,
        clients: 5,
        depth: 4,
      },
      {
        name: 'ts-mrange-group',
        title: 'TS.MRANGE, the sum of 17 maxima of 10 series',
        send: `TS.MRANGE - + AGGREGATION max 60000 ${FILTER} GROUPBY unit REDUCE sum`,
        clients: 5,
        depth: 4,
      },
    ],
    adds: [
      { name: 'ts-add', title: 'TS.ADD', send: `TS.ADD ${SAMPLE}` },
      {
        name: 'ts-add-late',
        title: 'TS.ADD in random order',
        send: `TS.ADD key:__client__ __rand:1000-1999__ ${VALUE} ON_DUPLICATE LAST`,
        depth: 4,
      },
      {
        name: 'ts-add-repeated',
        title: 'TS.ADD, then INCRBY at the same time',
        send: `TS.ADD key:__client__ __serial__ 1 ; TS.INCRBY key:__client__ 1 TIMESTAMP __last+0__`,
        depth: 4,
      },
    ],
  },
];
