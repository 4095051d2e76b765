/** `kvasir import` of an RDB file that belongs to a server, and into primaries that have no slots yet. */
import { copyFileSync, linkSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { run, runImport, startRelay, startServer } from '../../support/moving.js';
import { addressOf, createCluster, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

/** A server that has saved the key `saved`, and then got the key `later`. */
async function startSaved(...options: string[]) {
  const directory = temporaryDirectory();
  const server = await startServer('Kvasir', '--dir', directory, ...options);
  await run(server.client, 'SET saved 1', 'SAVE', 'SET later 1');
  return { ...server, file: join(directory, 'dump.rdb') };
}

test("--flush does not empty the target's own file before it is read", async () => {
  const { client, address, file } = await startSaved('--save', '3600 1');
  const saved = readFileSync(file);
  expect(await runImport(1, '--flush', file, address)).toContain("is the target's own file");
  expect([await client.send('DBSIZE'), readFileSync(file)]).toEqual([2, saved]);
  // As for a server in a container, whose paths say nothing here.
  await run(client, 'ACL SETUSER default -config');
  await runImport(0, '--flush', file, address);
  expect(await client.send('KEYS', '*')).toEqual(['saved']);
});

test("a second link to the target's own file can be imported with --flush, and that file still cannot", async () => {
  const { address, file } = await startSaved('--save', '3600 1');
  const [saved, link] = [readFileSync(file), join(temporaryDirectory(), 'link.rdb')];
  linkSync(file, link);
  expect(await runImport(1, '--flush', '--no-undo', file, address)).toContain("is the target's own file");
  await runImport(0, '--flush', '--no-undo', link, address);
  expect(readFileSync(link)).toEqual(saved);
});

test('a restore reads the files that it has checked, even if a new backup replaces them', async () => {
  const [[old], [fresh]] = await Promise.all([createCluster(1), createCluster(1)]);
  const [directory, newer] = [temporaryDirectory(), temporaryDirectory()];
  await run(old!.client, 'SET k 1');
  const name = /to (\S+\.rdb)/.exec(await tool(0, 'backup', addressOf(old!), directory))![1]!;
  await run(old!.client, 'FLUSHALL');
  await tool(0, 'backup', addressOf(old!), newer);
  let replaced = false;
  const seed = await startRelay(fresh!.server.port, (chunk) => {
    if (!replaced) renameSync(join(newer, name), join(directory, name));
    replaced = true;
    return chunk;
  });
  await tool(0, 'restore', seed, directory);
  expect(await fresh!.client.send('GET', 'k')).toBe('1');
});

test('the base of an AOF is refused under any name', async () => {
  const [{ file }, directory] = [await startSaved(), temporaryDirectory()];
  copyFileSync(file, join(directory, 'appendonly.aof'));
  await runImport(0, '--check', join(directory, 'appendonly.aof'));
  await startServer('Kvasir', '--dir', directory, '--appendonly', 'yes');
  const base = join(directory, 'appendonlydir/appendonly.aof');
  expect(await runImport(1, '--check', base)).toContain('only one part of an AOF');
});

test('a primary without slots gets the function libraries', async () => {
  const [source, [owner], spare] = await Promise.all([startSaved(), createCluster(1), startNode()]);
  await tool(0, 'add-node', addressOf(spare), addressOf(owner!));
  const library = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)";
  await run(source.client, ['FUNCTION', 'LOAD', library]);
  await runImport(0, '--no-follow', source.address, addressOf(owner!));
  expect([await spare.client.send('FCALL', 'answer', 0), await owner!.client.send('DBSIZE')]).toEqual([
    42, 2,
  ]);
});
