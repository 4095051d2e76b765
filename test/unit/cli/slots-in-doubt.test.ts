/**
 * `kvasir cluster` against a scripted node that has slots in doubt: their owner is unknown after an
 * interrupted migration (docs/reference/cluster-operations.md).
 */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { runCli } from '../../support/cluster-cli.js';

/** The node reports three slots in doubt in its first `reports` replies to CLUSTER INFO. */
async function run(reports: number, command: string, ...options: string[]) {
  const unexpected: string[] = [];
  let left = reports;
  const answer = (request: string): string => {
    if (request.includes('NODES')) return 'a 127.0.0.1:1@2 myself,master - 0 0 1 connected 0-16383';
    if (/CLUSTER.*INFO/s.test(request)) return `cluster_slots_in_doubt:${left-- > 0 ? 3 : 0}`;
    if (!/server|keyspace|persistence|replication|backup|database-maxmemory/.test(request))
      unexpected.push(request);
    return '';
  };
  const server = createServer((socket) =>
    socket.on('error', () => {}).on('data', (chunk) => socket.write(`+${answer(chunk.toString())}\r\n`)),
  ).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { code, stdout, stderr } = await runCli([command, address, ...options]);
  expect(unexpected).toEqual([]);
  return { code, text: stdout + stderr };
}

test.each([['check'], ['rebalance'], ['fix', '--dry-run'], ['fix', '--yes', '--wait', '1']])(
  '%s reports them, changes nothing and fails',
  async (command, ...options) => {
    const { code, text } = await run(Number.POSITIVE_INFINITY, command, ...options);
    expect(text).toContain('has 3 slots in doubt');
    expect(code).toBe(1);
  },
);

test('fix waits until the doubt ends', async () => {
  const { code, text } = await run(3, 'fix');
  expect(text).toMatch(/3 slots in doubt.*Waiting.*nothing to fix/s);
  expect(code).toBe(0);
});
