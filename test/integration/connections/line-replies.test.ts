/** Property test: text from clients cannot add a line or a field to a reply that is made of lines. */
import { expect, onTestFinished, test } from 'vitest';
import { Random } from '../../simulation/random.js';
import { awkwardText } from '../../support/awkward-text.js';
import { startKvasir } from '../../support/kvasir.js';

const unescaped = (text: string) =>
  text.replace(/\\x([0-9a-f]{2})/g, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));

async function start() {
  const server = await startKvasir(['--repl-diskless-sync-delay', '1000']);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test('INFO', async () => {
  const { server, client } = await start();
  const random = new Random(1);
  for (let i = 0; i < 60; i++) {
    const value = awkwardText(random) + awkwardText(random);
    const replica = await server.connect();
    await replica.pipeline([
      ['REPLCONF', 'ip-address', `x${value}`],
      ['REPLCONF', 'capa', 'eof'],
    ]);
    // A waiting replica receives keep-alive newlines, which the client would reject as invalid RESP.
    replica.socket.pause();
    replica.write('PSYNC ? -1\r\n');
    await client.send('CONFIG', 'SET', 'availability-zone', value);
    await client.send('EVAL', 'return {err = ARGV[1]}', 0, `E${value}`);
    await expect
      .poll(() => client.send('INFO', 'replication'), { interval: 5 })
      .toMatch(/connected_slaves:1\r\nslave0/);
    const lines = String(await client.send('INFO')).split('\r\n');
    for (const line of lines) {
      expect(line).toMatch(/^(|# \w+|[\w.]+:[\t -~\x80-\xff]*|errorstat_[!-9;-~\x80-\xff]*:count=\d+)$/);
      if (line.startsWith('slave0:')) expect(line).toMatch(/^slave0:ip=[^,=]*,port=\d+,state=\w+,offset/);
    }
    const zone = lines.find((line) => line.startsWith('availability_zone:'))!;
    expect(unescaped(zone)).toBe(`availability_zone:${unescaped(value)}`);
    await client.send('CLIENT', 'KILL', 'TYPE', 'replica');
    replica.close();
  }
});

test('CLIENT LIST and ACL LIST', async () => {
  const { client } = await start();
  const random = new Random(2);
  const names = (line: unknown) =>
    String(line)
      .split(' ')
      .map((field) => field.split('=')[0]);
  const fields = names(await client.send('CLIENT', 'LIST'));
  for (let i = 0; i < 300; i++) {
    const user = awkwardText(random);
    const replies = await client.pipeline([
      ['ACL', 'SETUSER', user, 'reset', 'on', 'nopass', '+@all', `+select|${awkwardText(random)}x`],
      ['AUTH', user, 'x'],
      ['CLIENT', 'SETNAME', awkwardText(random)],
      ['CLIENT', 'SETINFO', random.pick(['lib-name', 'lib-ver']), awkwardText(random)],
      ['CLIENT', 'LIST'],
    ]);
    expect(replies.at(-1)).toMatch(/^[^\0\r\n]*\n$/);
    expect(names(replies.at(-1))).toEqual(fields);
  }
  for (const line of (await client.send('ACL', 'LIST')) as string[])
    expect(line).toMatch(/^user [^\0\r\n]*$/);
});
