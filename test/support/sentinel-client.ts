import { Redis, type RedisOptions } from 'ioredis';
import { onTestFinished } from 'vitest';
import { NAME } from './group.js';

/** ioredis with `failoverDetector`, set up as docs/reference/group-operations.md advises. It is closed when the test ends. */
export function detectingClient(ports: readonly number[], options: RedisOptions = {}) {
  const sentinels = ports.map((port) => ({ host: '127.0.0.1', port }));
  const client = new Redis({ name: NAME, sentinels, failoverDetector: true, ...options });
  const reconnect = () => client.connect().catch(() => {});
  client.on('error', () => {}).on('end', reconnect);
  const close = () => client.off('end', reconnect).disconnect();
  onTestFinished(close);
  return { client, close };
}
