/** LangChain's vector stores, and LangGraph's store and checkpointers, unmodified. */
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { Embeddings } from '@langchain/core/embeddings';
import { Annotation, Command, emptyCheckpoint, interrupt, START, StateGraph } from '@langchain/langgraph';
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { ShallowRedisSaver } from '@langchain/langgraph-checkpoint-redis/shallow';
import { RedisStore } from '@langchain/langgraph-checkpoint-redis/store';
import { FluentRedisVectorStore, Geo, Num, RedisVectorStore, Tag, Text } from '@langchain/redis';
import { expect, onTestFinished, test } from 'vitest';
import { must, searchServer } from '../../support/search.js';

// The release of node-redis that LangChain depends on.
const require = createRequire(import.meta.url);
const { createClient } = createRequire(require.resolve('@langchain/redis'))('redis');

const s = searchServer();
const url = () => `redis://127.0.0.1:${s.server.port}`;

/** Counts three words. */
class WordCounts extends Embeddings {
  async embedQuery(text: string): Promise<number[]> {
    return ['cat', 'dog', 'car'].map((word) => text.split(word).length - 0.99);
  }
  embedDocuments(texts: string[]): Promise<number[][]> {
    return Promise.all(texts.map((text) => this.embedQuery(text)));
  }
}
const embed = new WordCounts({});

const DOCUMENTS = [
  { pageContent: 'a cat', metadata: { kind: 'pet', legs: 4, note: 'very quiet animal', home: [10, 50] } },
  {
    pageContent: 'a cat, a dog',
    metadata: { kind: 'pets', legs: 8, note: 'very noisy animals', home: [10, 51] },
  },
  {
    pageContent: 'a car',
    metadata: { kind: 'machine', legs: 0, note: 'very noisy engine', home: [-70, 40] },
  },
];
const texts = (documents: { pageContent: string }[]) => documents.map(({ pageContent }) => pageContent);

async function connect() {
  const client = createClient({ url: url() });
  await client.connect();
  onTestFinished(() => client.disconnect());
  return client;
}

test('RedisVectorStore', async () => {
  const customSchema = { kind: { type: 'TAG' }, legs: { type: 'NUMERIC' } } as never;
  const config = { redisClient: await connect(), indexName: 'i', customSchema };
  const store = new RedisVectorStore(embed, config);
  expect(await store.checkIndexExists()).toBe(false);
  await store.addDocuments(DOCUMENTS.slice(0, 2));
  await store.addDocuments(DOCUMENTS.slice(2));
  const [[nearest, distance], ...others] = await store.similaritySearchWithScore('cat', 3);
  expect([nearest, others.length]).toMatchObject([DOCUMENTS[0], 2]);
  expect(distance).toBeCloseTo(0);
  expect(texts(await store.similaritySearch('cat', 3, ['noisy']))).toEqual(['a cat, a dog', 'a car']);
  const cat = await embed.embedQuery('cat');
  const filtered = await store.similaritySearchVectorWithScoreAndMetadata(cat, 3, {
    kind: 'pets',
    legs: { min: 1 },
  });
  expect(filtered).toMatchObject([[{ pageContent: 'a cat, a dog' }, expect.any(Number)]]);
  expect(texts(await store.asRetriever(1).invoke('car'))).toEqual(['a car']);
  await store.delete({ deleteAll: true });
  expect(await must(s.client, 'FT._LIST', 'DBSIZE')).toEqual([[], 0]);
});

test('FluentRedisVectorStore', async () => {
  const store = await FluentRedisVectorStore.fromDocuments(DOCUMENTS, embed, {
    redisClient: await connect(),
    indexName: 'i',
    customSchema: [
      { name: 'kind', type: 'tag' },
      { name: 'legs', type: 'numeric', options: { sortable: true } },
      { name: 'note', type: 'text' },
      { name: 'home', type: 'geo' },
    ],
  });
  const filters = [
    [Tag('kind').eq(['pet', 'machine']), ['a cat', 'a car']],
    [Tag('kind').ne('pet').and(Num('legs').gt(0)), ['a cat, a dog']],
    [Num('legs').between(1, 5).or(Text('note').eq('noisy engine')), ['a cat', 'a car']],
    [Text('note').match('animal'), ['a cat', 'a cat, a dog']],
    [Text('note').wildcard('eng*'), ['a car']],
    [Geo('home').within(10, 50, 50, 'km'), ['a cat']],
    [Geo('home').outside(10, 50, 500, 'km'), ['a car']],
  ] as const;
  for (const [filter, expected] of filters)
    expect(texts(await store.similaritySearch('cat', 3, filter)), `${filter}`).toEqual(expected);
});

test("LangGraph's store", async () => {
  const store = await RedisStore.fromConnString(url(), { index: { dims: 3, embed, fields: ['text'] } });
  onTestFinished(() => store.close());
  await store.setup();
  await store.put(['users', 'ada-1'], 'pet:1@home', { text: 'a dog', age: 3 });
  await store.put(['users', 'ada-1'], 'pet:1@home', { text: 'a cat', age: 4 });
  await store.put(['users', 'bob'], 'ride', { text: 'a car', age: 9 });
  await store.put(['shops'], 'ride', { text: 'a car and a cat', age: 1 });
  expect(await store.get(['users', 'ada-1'], 'pet:1@home')).toMatchObject({ value: { text: 'a cat' } });
  const keys = (items: { key: string }[]) => items.map(({ key }) => key);
  expect(keys(await store.search(['users']))).toEqual(['ride', 'pet:1@home']);
  expect(keys(await store.search(['users'], { filter: { age: { $gt: 5 } } }))).toEqual(['ride']);
  expect(await store.search(['users'], { query: 'cat', limit: 1 })).toMatchObject([
    { key: 'pet:1@home', score: expect.closeTo(1) },
  ]);
  expect(await store.listNamespaces({ prefix: ['users'] })).toEqual([
    ['users', 'ada-1'],
    ['users', 'bob'],
  ]);
  await store.delete(['users', 'bob'], 'ride');
  expect(await store.get(['users', 'bob'], 'ride')).toBeNull();
  expect(await store.getStatistics()).toMatchObject({ totalDocuments: 2, vectorDocuments: 2 });
});

const thread = (thread_id: string) => ({ configurable: { thread_id } });

test('a graph is interrupted and resumed with RedisSaver', async () => {
  const State = Annotation.Root({
    log: Annotation<string[]>({ reducer: (a, b) => [...a, ...b], default: () => [] }),
  });
  const open = async () => {
    const checkpointer = await RedisSaver.fromUrl(url());
    onTestFinished(() => checkpointer.end());
    // The saver orders checkpoints by their time in milliseconds, so two in the same one have no order.
    const put = checkpointer.put.bind(checkpointer);
    checkpointer.put = async (...args) => {
      await sleep(2);
      return put(...args);
    };
    const graph = new StateGraph(State)
      .addNode('first', () => ({ log: ['first'] }))
      .addNode('ask', () => ({ log: [interrupt('name?')] }))
      .addEdge(START, 'first')
      .addEdge('first', 'ask')
      .compile({ checkpointer });
    return { checkpointer, graph };
  };
  const before = await open();
  for (const id of ['t-1', 't-2']) await before.graph.invoke({ log: [id] }, thread(id));
  const { graph, checkpointer } = await open();
  expect(await graph.getState(thread('t-1'))).toMatchObject({ next: ['ask'] });
  expect(await graph.invoke(new Command({ resume: 'Ada' }), thread('t-1'))).toEqual({
    log: ['t-1', 'first', 'Ada'],
  });
  const steps = async (id: string, filter?: object) => {
    const found = [];
    for await (const { metadata } of checkpointer.list(thread(id), { filter } as never))
      found.push(metadata?.step);
    return found;
  };
  expect(await steps('t-1')).toEqual([2, 1, 0, -1]);
  expect(await steps('t-1', { source: 'loop', step: 2 })).toEqual([2]);
  await checkpointer.deleteThread('t-1');
  expect([await steps('t-1'), (await steps('t-2'))[0]]).toEqual([[], 1]);
});

// Not with a graph, whose concurrent calls of this saver overwrite each other.
test('ShallowRedisSaver keeps the last checkpoint of a thread', async () => {
  const saver = await ShallowRedisSaver.fromUrl(url());
  onTestFinished(() => saver.end());
  for (const [id, step] of [
    ['t-1', 0],
    ['t-2', 5],
    ['t-1', 1],
  ] as const) {
    const saved = await saver.put(thread(id), emptyCheckpoint(), { source: 'loop', step, parents: {} }, {});
    await saver.putWrites(saved, [['log', step]], 'task');
  }
  expect(await saver.getTuple(thread('t-1'))).toMatchObject({
    metadata: { step: 1 },
    pendingWrites: [['task', 'log', 1]],
  });
  const listed = [];
  for await (const { config } of saver.list(null, { filter: { step: 5 } as never })) listed.push(config);
  expect(listed).toMatchObject([thread('t-2')]);
});
