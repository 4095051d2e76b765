// Run by scripts/pack-test.mjs under a Jest without configuration.
const { createServer } = require('kvasir');

test.each([false, true])(
  'serves under fake timers (worker: %s)',
  async (worker) => {
    jest.useFakeTimers();
    const server = createServer({ worker }).unref();
    await server.listen();
    await server.call('SET', 'k', Buffer.from('v'));
    expect(await server.call('EVAL', 'return {redis.call("MGET", "k"), redis.call("PING")}', 0)).toEqual([
      ['v'],
      'PONG',
    ]);
    expect(
      await server.call('EVAL', 'local function f() return 1 + f() end return (pcall(f))', 0),
    ).toBeNull();
    await expect(server.call('EVAL', '\nreturn redis.call("LPOP", "k")', 0)).rejects.toThrow(
      /^WRONGTYPE.*user_script:2/,
    );
    await server.call(
      'FUNCTION',
      'LOAD',
      '#!js name=lib\nserver.registerFunction("f", () => server.call("MGET", "k"));',
    );
    expect(await server.call('FCALL', 'f', 0)).toEqual(['v']);
    const replies = [await server.call('MGET', 'k'), ...(worker ? [] : [server.callSync('MGET', 'k')])];
    for (const reply of replies) expect(reply).toBeInstanceOf(Array);
    await server.close();
  },
  60_000,
);
