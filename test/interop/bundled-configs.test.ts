/** The configuration files that come with Valkey and Redis start a server, also with their modules' lines. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../support/kvasir.js';
import { findRedisServer } from '../support/redis.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

test.for([
  {
    dialect: 'valkey',
    peer: findValkeyServer(),
    file: 'src/valkey.conf',
    modules: ['libjson', 'libvalkey_bloom', 'libsearch'],
  },
  {
    dialect: 'redis',
    peer: findRedisServer(),
    file: 'etc/redis.conf',
    modules: ['rejson', 'redisbloom', 'redistimeseries', 'redisearch'],
  },
])('$file', async ({ dialect, peer, file, modules }, { skip }) => {
  skip(peer === undefined);
  const text = [
    readFileSync(join(peer!, '../..', file), 'utf8').replace(/^(dir|pidfile) .*/gm, ''),
    ...modules.map((name) => `loadmodule /usr/lib/modules/${name}.so`),
  ].join('\n');
  const config = join(temporaryDirectory(), 'server.conf');
  writeFileSync(config, text);
  const server = await startKvasir([], { config });
  onTestFinished(() => server.kill());
  await server.logged(/is not loaded, because Kvasir has search built in/);
  const client = await server.connect();
  expect(await client.send('CONFIG', 'GET', 'module-dialect')).toEqual(['module-dialect', dialect]);
});
