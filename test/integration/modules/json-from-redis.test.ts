/** JSON writes and dumps in the forms that Redis's module gives them. They are assembled here, not recorded. */
import { expect, onTestFinished, test } from 'vitest';
import { compareStates, NO_DEADLINE } from '../../../src/transfer/server/key-state.js';
import { startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';

async function start(...options: string[]) {
  const server = await startKvasir(['--enable-debug-command', 'yes', ...options]);
  onTestFinished(() => server.kill());
  return server.connect();
}

test('a replay loses no write that Redis has made, also in the AOF', async () => {
  const client = await start('--appendonly', 'yes', '--import-mode', 'yes');
  const mset = 'JSON.MSET a $.x.y 1 b $ 2 a $.x {} a $.x.y 3 a $.list[5] 4 a $.list[*] 5';
  await run(client, 'JSON.SET a $ {"list":[0]}', 'JSON.SET c $ {"only":1}', 'JSON.DEL c $.only');
  expect(await client.send(...mset.split(' '))).toHaveProperty(
    'message',
    expect.stringMatching('NONEXISTENT'),
  );
  expect(await run(client, 'JSON.SET c $ [6] NX', 'EXISTS b')).toEqual([null, 0]);

  await run(client, 'CLIENT IMPORT-SOURCE ON', 'JSON.SET c $ [6] NX');
  expect(await run(client, 'JSON.GET c')).toEqual(['[6]']);
  await run(client, mset, 'CLIENT IMPORT-SOURCE OFF');
  const expected = ['{"list":[5],"x":{}}', '2', '[6]'];
  expect(await client.send('JSON.MGET', 'a', 'b', 'c', '.')).toEqual(expected);
  await run(client, 'DEBUG LOADAOF');
  expect(await client.send('JSON.MGET', 'a', 'b', 'c', '.')).toEqual(expected);
});

test('a replayed JSON.SET with XX sets the members that exist', async () => {
  const client = await start('--appendonly', 'yes', '--import-mode', 'yes');
  const set = 'JSON.SET k $[*].price 9 XX';
  await run(client, 'JSON.SET k $ [{"price":1},{}]');
  expect(await run(client, set, 'JSON.GET k')).toEqual([null, '[{"price":1},{}]']);

  await run(client, 'CLIENT IMPORT-SOURCE ON', set);
  expect(await run(client, 'JSON.SET k $[1].price 9 XX', 'JSON.GET k')).toEqual([null, '[{"price":9},{}]']);
  await run(client, 'CLIENT IMPORT-SOURCE OFF', 'DEBUG LOADAOF');
  expect(await run(client, 'JSON.GET k')).toEqual(['[{"price":9},{}]']);
});

test("an import's verification compares documents by value", async () => {
  const client = await start();
  const state = async (text: string, ...writes: string[]) => {
    const dump = (await run(client, ['JSON.SET', 'k', '$', text], ...writes, 'DUMP k')).at(-1);
    return { data: Buffer.from(`${dump}`, 'latin1'), deadline: NO_DEADLINE };
  };
  // Each row: a document as Redis prints it, then an initial document and the writes that must give an equal
  // one.
  for (const [source, text, ...writes] of [
    ['[0.1]', '[0]', 'JSON.NUMINCRBY k $[0] 0.1'],
    ['[2.0]', '[1.5]', 'JSON.NUMINCRBY k $[0] 0.5'],
    ['[9.5,1e-7,1e21]', '[9.50,1e-07,1e+21]'],
    ['{"c":3,"b":2}', '{"a":1,"b":2,"c":3}', 'JSON.DEL k $.a'],
  ])
    expect(compareStates(await state(source!), await state(text!, ...writes), Date.now()), source).toBeNull();

  for (const [source, target] of [
    ['[1,2]', '[2,1]'],
    ['[1,1]', '[]'],
    ['[[1],2]', '[[1,2]]'],
    ['{"a":1,"b":2}', '{"a":2,"b":1}'],
    ['{"0":1}', '[1]'],
    ['{"a":"b"}', '{"b":"a"}'],
    ['1', '"1"'],
    ['null', 'false'],
    ['true', 'false'],
    ['0.1', '0.10000000000000002'],
    ['9007199254740993', '9007199254740992'],
  ])
    expect(compareStates(await state(source!), await state(target!), Date.now()), source).toMatch(
      'has another value',
    );
});
