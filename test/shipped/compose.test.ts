/** The Compose files as Compose itself reads them. That needs no container engine. */
import { expect, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { run } from './programs.js';

test.each([
  ['compose.yaml', 1],
  ['deploy/compose.group.yaml', 3],
])('%s gives each service its own named volume on /data, and a /tmp', async (file, count) => {
  const env = { ...process.env, KVASIR_PASSWORD: 'secret', KVASIR_BUS_PASSWORD: 'another' };
  const model = JSON.parse(
    await run(packageRoot, ['docker-compose', '-f', file, 'config', '--format', 'json'], env),
  );
  const names = Object.keys(model.volumes ?? {});
  expect(names).toHaveLength(count);
  expect(Object.values(model.services)).toMatchObject(
    names.map((source) => ({
      volumes: [
        { type: 'volume', source, target: '/data' },
        { type: 'volume', target: '/tmp' },
      ],
    })),
  );
});
