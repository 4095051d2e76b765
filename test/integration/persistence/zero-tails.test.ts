/** After a power loss, a file that was appended to can have its new length, but zeros in place of its last bytes. */
import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { backedUp, TestStore } from '../../support/backup.js';
import { settled, startGroup } from '../../support/group.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const INCR = '*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n';
const ZEROS = '\0'.repeat(3000);

/** Launches a server on an AOF of these files, whose names lack `appendonly.aof.`. */
async function launchOn(files: Record<string, string>, ...options: string[]) {
  const directory = temporaryDirectory();
  const pathOf = (name: string) => join(directory, `appendonlydir/appendonly.aof.${name}`);
  mkdirSync(join(directory, 'appendonlydir'));
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(pathOf(name), text);
    appendFileSync(pathOf('manifest'), `file appendonly.aof.${name} seq ${name[0]} type ${name[2]}\n`);
  }
  const server = await KvasirProcess.launch(directory, ['--appendonly', 'yes', ...options]);
  onTestFinished(() => server.kill());
  return { server, contents: () => Object.keys(files).map((name) => readFileSync(pathOf(name), 'latin1')) };
}

test.each([
  ['after a command', '\0'],
  ['of several buffers', ZEROS.repeat(300)],
  ['in a length', `*2\r\n$4${ZEROS}`],
  ['in an argument', `*2\r\n$4\r\nIN${ZEROS}`],
  ['in a line end', `${INCR.slice(0, -1)}\0`],
  ['in an annotation', `#OFFSET:1${ZEROS}`],
  ['in a transaction', `*1\r\n$5\r\nMULTI\r\n${INCR}${ZEROS}`],
])('a tail of zeros %s is cut off', async (_, tail) => {
  const { server, contents } = await launchOn({ '1.incr.aof': INCR + tail, '2.incr.aof': '' });
  await server.ready();
  expect(await (await server.connect()).send('GET', 'n')).toBe('1');
  expect(contents()).toEqual([INCR, '']);
});

test.each<[string, Record<string, string>, string[]]>([
  ['before a command', { '1.incr.aof': INCR + ZEROS + INCR + ZEROS }, []],
  ['before another increment', { '1.incr.aof': INCR + ZEROS, '2.incr.aof': INCR }, []],
  ['after other damage', { '1.incr.aof': `${INCR}x${ZEROS}` }, []],
  ['at the end of a base', { '1.base.aof': INCR + ZEROS, '1.incr.aof': '' }, []],
  ['in place of an RDB base', { '1.base.rdb': ZEROS }, []],
  ['without aof-load-truncated', { '1.incr.aof': INCR + ZEROS }, ['--aof-load-truncated', 'no']],
])('zeros %s stop the server', async (_, files, options) => {
  const { server, contents } = await launchOn(files, ...options);
  expect(await server.exited).toBe(1);
  expect(server.log).toContain('kvasir check-aof');
  expect(contents()).toEqual(Object.values(files));
});

test('a backup has the writes from before and after an increment of only zeros', async () => {
  const store = new TestStore();
  const { server } = await launchOn({ '1.base.aof': INCR, '1.incr.aof': ZEROS }, ...store.options);
  await server.ready();
  const client = await server.connect();
  await client.send('INCR', 'n');
  expect(await store.query({ at: await backedUp(client) }, 'GET n')).toEqual(['2']);
});

test("a group comes back when every AOF and every controller's file ends in zeros", async () => {
  const options = ['--appendonly', 'yes', '--appendfsync', 'always'];
  const nodes = await startGroup(3, ...options);
  for (const count of [1, 2]) {
    expect(await (await settled(nodes))[0]!.send('INCR', 'n')).toBe(count);
    await Promise.all(nodes.map((node) => node.kill()));
    for (const { directory } of nodes) {
      const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
      for (const suffix of ['.incr.aof', '.controller'])
        appendFileSync(join(directory, names.findLast((name) => name.endsWith(suffix))!), ZEROS);
    }
    await Promise.all(nodes.map((node) => node.start()));
  }
  expect(await (await settled(nodes))[0]!.send('GET', 'n')).toBe('2');
  for (const node of nodes) expect(node.log).not.toContain('No copy with all');
});
