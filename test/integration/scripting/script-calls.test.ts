import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';

async function connect() {
  const server = await startKvasir([]);
  onTestFinished(() => server.kill());
  return server.connect();
}

test("a command's time does not include the Lua code before it", async () => {
  const client = await connect();
  const wait = 'local start = os.clock() repeat until os.clock() > start + 0.1';
  await client.send('EVAL', `${wait} redis.call('INCR', 'n')`, 0);
  const stats = `${await client.send('INFO', 'commandstats')}`;
  const usec = (name: string) => Number(new RegExp(`cmdstat_${name}:calls=1,usec=(\\d+)`).exec(stats)![1]);
  expect(usec('incr')).toBeLessThan(usec('eval') / 2);
});

test('arrays and strings of every size pass through a script and cjson', async () => {
  const client = await connect();
  const source = "return cjson.decode(cjson.encode(redis.call('LRANGE', KEYS[1], 0, -1)))";
  for (const length of [1, 32, 33, 8192, 8193]) {
    const items = Array.from({ length }, (_, i) =>
      (i % 2 ? '"\n' : '').padEnd(i % (i < 300 ? 300 : 60), `${i}`),
    );
    await client.send('RPUSH', `list${length}`, ...items);
    expect(await client.send('EVAL', source, 1, `list${length}`)).toEqual(items);
  }
});

test.each(['server.call', 'rcall', 'other'])('a failure of %s has the line of that call', async (callee) => {
  const client = await connect();
  const source = `local rcall, other = server.call, server.call\n${callee}('NOPE',\n${callee}('PING'))`;
  expect(await client.send('EVAL', source, 0)).toMatchObject({
    message: expect.stringMatching(/user_script:2\.$/),
  });
});

test('loading the same library again resets its variables, unless the load is refused', async () => {
  const client = await connect();
  const source =
    "#!lua name=app\nlocal n = 0 server.register_function('next', function() n = n + 1 return n end)";
  const [load, next] = [
    ['FUNCTION', 'LOAD', source],
    ['FCALL', 'next', 0],
  ];
  const replies = await client.pipeline([
    load,
    next,
    load,
    next,
    ['FUNCTION', 'LOAD', 'REPLACE', source],
    next,
  ]);
  expect(replies).toMatchObject(['app', 1, { message: "ERR Library 'app' already exists" }, 2, 'app', 1]);
});
