/** A long command runs whole if a write of the same packet depends on a read. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';

let server: RunningKvasir;
beforeAll(async () => {
  server = await startKvasir(['--command-slice-threshold', '100']);
});
afterAll(() => server.stop());

const ELEMENTS = Array.from({ length: 5000 }, () => 'old');

test.each([
  ['LRANGE events 0 -1', 'INCR batches', 'DEL events'],
  ['LRANGE events 0 -1', 'LTRIM events 1 0'],
  ['BLPOP bell 0.01', 'LRANGE events 0 -1', 'INCR batches', 'DEL events'],
  ['BLPOP bell 0.01', 'LRANGE events 0 -1', ...Array(200).fill('GET batches'), 'DEL events'],
  ['LRANGE events 0 -1', 'FLUSHDB'],
  ['LRANGE events 0 -1', 'MULTI', 'UNLINK events', 'EXEC'],
  ['LRANGE other 0 -1', 'LRANGE events 0 -1', 'PING', 'DEL events'],
])('nothing that others push is lost between %s and %s', async (...packet) => {
  const [worker, producer] = [await server.connect(), await server.connect()];
  await worker.pipeline([['FLUSHALL'], ['RPUSH', 'events', ...ELEMENTS], ['RPUSH', 'other', ...ELEMENTS]]);
  let [pushed, isDrained] = [0, false];
  const pushing = (async () => {
    for (; !isDrained; pushed++) await producer.send('RPUSH', 'events', 'new');
  })();
  const replies = await worker.pipeline(packet.map((line) => line.split(' ')));
  isDrained = true;
  await pushing;
  const seen = [...replies.flat(), ...((await worker.send('LRANGE', 'events', 0, -1)) as string[])];
  expect(seen.filter((element) => element === 'new')).toHaveLength(pushed);
});
