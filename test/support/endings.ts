/** Client connections that can be ended in each way that a transport allows. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { RespClient } from './resp-client.js';

export interface Endpoints {
  port: number;
  path: string;
  tlsPort: number;
  tls: ConnectionOptions;
}

export interface EndableClient {
  client: RespClient;
  /** Resolves when the connection's end, and all data written before it, has been handed to the kernel. */
  end(): Promise<void>;
  destroy(): void;
}

export interface Ending {
  name: string;
  /** False for a reset, after which the client reads nothing. */
  halfClose: boolean;
  connect(endpoints: Endpoints): Promise<EndableClient>;
}

const flushed = (socket: Duplex) => new Promise<void>((resolve) => socket.write('', () => resolve()));

async function fin(socket: Duplex, lastBytes = ''): Promise<void> {
  await once(socket.end(lastBytes), 'finish');
}

async function reset(socket: Socket): Promise<void> {
  await once(socket.resetAndDestroy(), 'close');
}

function plain(name: string, unix: boolean, end: (socket: Socket) => Promise<void>): Ending {
  return {
    name,
    halfClose: end !== reset,
    async connect({ port, path }) {
      const client = await RespClient.connect(unix ? { path } : { port });
      return {
        client,
        end: () => flushed(client.socket).then(() => end(client.socket)),
        destroy: () => client.close(),
      };
    },
  };
}

function encrypted(name: string, end: (raw: Socket, tls: Socket) => Promise<void>): Ending {
  return {
    name,
    halfClose: end !== reset,
    async connect({ tlsPort, tls }) {
      const raw = connect({ port: tlsPort, host: '127.0.0.1', allowHalfOpen: true, noDelay: true });
      // Ending the TLS stream ends only this wrapper, so the TCP socket stays open.
      const socket = new Duplex({
        read() {},
        write: (chunk, _, done) => void raw.write(chunk, () => done()),
      });
      raw.on('data', (chunk) => socket.push(chunk));
      raw.on('end', () => socket.push(null));
      raw.on('error', () => {});
      const client = await RespClient.connect({ port: tlsPort, tls: { ...tls, socket } });
      return {
        client,
        end: () => flushed(client.socket).then(() => end(raw, client.socket)),
        destroy() {
          client.close();
          raw.destroy();
        },
      };
    },
  };
}

export const ENDINGS: readonly Ending[] = [
  plain('TCP FIN', false, fin),
  plain('TCP reset', false, reset),
  plain('Unix socket shutdown', true, fin),
  encrypted('TLS close_notify on an open socket', (_, tls) => fin(tls)),
  encrypted('TLS close_notify and FIN', (raw, tls) => fin(tls).then(() => fin(raw))),
  encrypted('TLS FIN without close_notify', (raw) => fin(raw)),
  encrypted('TLS FIN inside a record', (raw) => fin(raw, '\x17\x03\x03\x01\x00abc')),
  encrypted('TLS reset', reset),
];
