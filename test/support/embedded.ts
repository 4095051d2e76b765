/** Embedded servers, clients and folders that last for one test. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer, type EmbeddedServer, type ServerOptions } from 'kvasir';
import { onTestFinished } from 'vitest';
import { RespClient } from './resp-client.js';

export function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'kvasir-embedded-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

export async function startEmbedded(options: ServerOptions = {}): Promise<EmbeddedServer> {
  const server = createServer({ loglevel: 'nothing', 'repl-diskless-sync-delay': 0, ...options });
  onTestFinished(() => server.close({ save: false }));
  await server.listen();
  return server;
}

export const startReplicaOf = ({ address }: EmbeddedServer, options: ServerOptions = {}) =>
  startEmbedded({ replicaof: [address!.host, address!.port], ...options });

/** Resolves when the server has accepted the client. */
export async function connectTo(server: EmbeddedServer): Promise<RespClient> {
  const client = await RespClient.connect({ port: server.address!.port });
  onTestFinished(() => client.close());
  await client.send('PING');
  return client;
}

/** A numeric field of INFO. */
export const infoNumber = (info: unknown, name: string): number =>
  Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(`${info}`)![1]);
