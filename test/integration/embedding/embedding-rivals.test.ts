/** Embedded servers that could take each other's files or ports. */
import { createServer, type ServerOptions } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../support/tool-process.js';

async function start(options: ServerOptions) {
  const server = createServer({ loglevel: 'nothing', ...options });
  onTestFinished(() => server.close({ save: false }));
  await server.listen();
  return server;
}

test.each([{}, { worker: true }, { appendonly: true, save: '' }])(
  'a second server on the same files is refused: %j',
  async (more) => {
    const options = { dir: temporaryDirectory(), ...more };
    const first = await start(options);
    await first.call('SET', 'k', 'kept');
    await expect(start(options)).rejects.toThrow('globalThis.kv ??=');
    await first.close();
    expect(await (await start(options)).call('GET', 'k')).toBe('kept');
  },
);

test('servers share a directory if they save to different files, or do not save', async () => {
  const dir = temporaryDirectory();
  const first = await start({ dir });
  await start({ dir, dbfilename: 'other.rdb' });
  const reader = await start({ dir, save: '' });
  await expect(reader.call('CONFIG', 'SET', 'save', '60 1')).rejects.toThrow('Another server saves');
  await first.call('CONFIG', 'SET', 'save', '', 'appendonly', 'no');
  expect(await reader.call('CONFIG', 'SET', 'save', '60 1')).toBe('OK');
});

test('servers that start at once get different ports for `rest`', async () => {
  const servers = await Promise.all(Array.from({ length: 200 }, () => start({ rest: true })));
  expect(new Set(servers.map(({ rest }) => rest.url)).size).toBe(servers.length);
});
