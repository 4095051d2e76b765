// Runs the PM2 recipe of the installed guide: the store is an app of its own, and keeps its data when the others restart.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Redis } from 'ioredis';

const guide = readFileSync('node_modules/kvasir/docs/guides/embedding.md', 'utf8');
const cwd = resolve('pm2-app');
mkdirSync(cwd);
for (const [, text, name] of guide.matchAll(/```javascript\n(\/\/ (\S+)\n.*?)```/gs))
  writeFileSync(join(cwd, name), text);
writeFileSync(
  join(cwd, 'web.mjs'),
  `import { Redis } from 'ioredis';
  await new Redis(process.env.STORE_SOCKET).on('error', () => {}).rpush('starts', process.pid);`,
);
const env = {
  ...process.env,
  PM2_HOME: join(cwd, '.pm2'),
  PM2_DISCRETE_MODE: 'true',
  PM2_DISABLE_VERSION_CHECK: 'true',
};
const pm2 = (...args) => execFileSync(resolve('node_modules/.bin/pm2'), args, { cwd, env });
const client = new Redis(join(cwd, 'store.sock'), { lazyConnect: true, maxRetriesPerRequest: null });
client.on('error', () => {});
const awaitStart = async () => assert.ok(await client.blmove('starts', 'seen', 'LEFT', 'LEFT', 60));

try {
  pm2('start', 'ecosystem.config.cjs');
  for (let i = 0; i < 2; i++) await awaitStart();
  pm2('reload', 'web');
  for (let i = 0; i < 2; i++) await awaitStart();
  pm2('restart', 'store');
  assert.equal(await client.llen('seen'), 4);
} finally {
  client.disconnect();
  pm2('kill');
}
