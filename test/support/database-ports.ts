/** Servers whose databases from 1 on are whole, and clients of their ports. */
import { onTestFinished } from 'vitest';
import { freePort, type RunningKvasir, startKvasir } from './kvasir.js';
import { RespClient, type RespClientOptions } from './resp-client.js';

export const WHOLE = ['--first-whole-database', '1'];

export async function connectTo(port: number, options: RespClientOptions = {}): Promise<RespClient> {
  const client = await RespClient.connect({ port, ...options });
  onTestFinished(() => client.close());
  return client;
}

/** Databases 7 and 8 have ports. */
export async function startWithPorts(
  ...options: string[]
): Promise<{ server: RunningKvasir; ports: Record<7 | 8, number> }> {
  const ports = { 7: await freePort(), 8: await freePort() };
  const server = await startKvasir([...WHOLE, '--database-ports', `7 ${ports[7]} 8 ${ports[8]}`, ...options]);
  onTestFinished(() => server.kill());
  return { server, ports };
}

/** Sends each line as a command. An error becomes its text, with the leading minus. */
export async function say(client: RespClient, ...lines: (string | string[])[]): Promise<unknown[]> {
  const replies = await client.pipeline(
    lines.map((line) => (typeof line === 'string' ? line.split(' ') : line)),
  );
  return replies.map((reply) =>
    typeof reply === 'object' && reply !== null && 'message' in reply ? `-${reply.message}` : reply,
  );
}
