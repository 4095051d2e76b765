/** What clients and metrics make of the errors of search. */
import { expect, test } from 'vitest';
import { failsWith, must, searchServer, words } from '../../support/search.js';

const s = searchServer(['--command-slice-threshold', '1']);

test('the name of a missing index never becomes an error code', async () => {
  await must(s.client, 'CONFIG RESETSTAT');
  const replies = await s.client.pipeline(
    ['chat-1', 'LOADING', 'MOVED 1 x'].map((name) => ['FT.INFO', name]),
  );
  expect(replies.map((reply) => (reply as Error).message.split('.')[0])).toEqual([
    'chat-1: no such index',
    'ERR LOADING: no such index',
    'ERR MOVED 1 x: no such index',
  ]);
  await s.client.send('EVAL', `return redis.call('FT.INFO', 'chat-2')`, 0);
  expect(`${await s.client.send('INFO', 'errorstats')}`.match(/errorstat_\S+/g)).toEqual([
    'errorstat_ERR:count=4',
  ]);
});

test('the error of a sliced query is counted', async () => {
  await must(s.client, 'FT.CREATE i SCHEMA g TAG', 'HSET d g x', 'CONFIG RESETSTAT');
  expect(await s.client.send(...words('FT.AGGREGATE i * LOAD 1 g APPLY @g+1 AS x'))).toMatchObject(
    failsWith('Could not convert'),
  );
  expect(`${await s.client.send('INFO', 'errorstats')}`).toContain('errorstat_ERR:count=1');
});

test('dropping a missing index has the text that Redis OM looks for', async () => {
  expect(await s.client.send('FT.DROPINDEX', 'i')).toMatchObject({ message: 'Unknown Index name' });
});
