import { expect, onTestFinished, test } from 'vitest';
import { linked, same } from '../support/replication.js';
import { figure, fill, MB, startTiered } from '../support/tier.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

test.skipIf(binary === undefined).each(['primary', 'replica'])(
  'Valkey is the %s of a server with a tier',
  async (role) => {
    const server = await startValkey(binary!, [
      '--enable-debug-command',
      'yes',
      '--repl-diskless-sync-delay',
      '0',
    ]);
    onTestFinished(() => server.stop());
    const [valkey, tiered] = [{ server, client: await server.connect() }, await startTiered()];
    const [primary, replica] = role === 'primary' ? [valkey, tiered] : [tiered, valkey];
    await fill(primary.client, 'k', 2000, 10_000);
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await linked(replica.client);
    await primary.client.pipeline(Array.from({ length: 200 }, (_, i) => ['APPEND', `k${i}`, 'x']));
    await same(primary.client, replica.client);
    expect(await figure(tiered.client, 'tier_cold_bytes')).toBeGreaterThan(8 * MB);
  },
);
