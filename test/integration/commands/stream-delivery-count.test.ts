import { expect, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';

test('a delivery count saturates at a maximum that can be propagated to the AOF and replicas', async () => {
  const server = await startKvasir(['--appendonly', 'yes']);
  try {
    const client = await server.connect();
    const pending = async () => String(await (await server.connect()).raw('XPENDING', 's', 'g', '-', '+', 1));
    await client.pipeline([
      ['XADD', 's', '1-1', 'f', 'v'],
      ['XGROUP', 'CREATE', 's', 'g', '0'],
      ['XCLAIM', 's', 'g', 'c', 0, '1-1', 'FORCE', 'RETRYCOUNT', '9223372036854775807'],
      ['XCLAIM', 's', 'g', 'c', 0, '1-1'],
      ['XAUTOCLAIM', 's', 'g', 'c', 0, '0'],
      ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '0'],
    ]);
    expect(await pending()).toMatch(/:9223372036854775807\r\n$/);
    await server.restart();
    expect(await pending()).toMatch(/:9223372036854775807\r\n$/);
  } finally {
    await server.kill();
  }
});
