import { connect } from 'node:net';
import type { ModeSettings } from '../../options.js';
import { encode } from '../../servers/resp.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';

export type CostSettings = Pick<
  ModeSettings,
  'programs' | 'cores' | 'only' | 'rounds' | 'seconds' | 'folder'
>;
export type Command = readonly string[];

/** The running servers of one workload. */
export interface Fixture {
  readonly servers: readonly BenchServer[];
  /** Returns microseconds for each row of the workload. */
  measure(seconds: number): Promise<number[]>;
}

export interface Workload {
  readonly name: string;
  readonly rows: readonly { title: string }[];
  start(program: ServerProgram, core: number): Promise<Fixture>;
}

/** Throws if an INFO text with the errorstats section counts any error reply. */
export function checkNoErrors(what: string, info: string): void {
  const errors = info.match(/errorstat_.*/g);
  if (errors !== null) throw new Error(`${what} failed: ${errors.join(', ')}`);
}

const COLD_DEPTH = 16;
const END = 'end of the batch';

/**
 * Sends commands and discards the replies unparsed, so that large replies do not make the client the
 * bottleneck.
 */
export function discardingClient(server: BenchServer): (commands: readonly Command[]) => Promise<void> {
  const socket = connect({ host: '127.0.0.1', port: server.port, noDelay: true });
  const marker = `${END}\r\n`;
  let tail = '';
  let waiting: { resolve: () => void; reject: (error: Error) => void } | undefined;
  socket.on('data', (chunk: Buffer) => {
    tail = (tail + chunk.subarray(-marker.length).toString('latin1')).slice(-marker.length);
    if (tail === marker) waiting?.resolve();
  });
  socket.on('error', (error) => waiting?.reject(error));
  socket.on('close', () => waiting?.reject(new Error('the server closed the connection')));
  return (commands) =>
    new Promise((resolve, reject) => {
      waiting = { resolve, reject };
      socket.write([...commands, ['ECHO', END]].map(encode).join(''));
    });
}

/** Repeats `step`, which returns its number of operations. Returns each server's CPU microseconds per operation. */
export async function cpuPerOperation(
  servers: readonly BenchServer[],
  seconds: number,
  step: () => Promise<number>,
): Promise<number[]> {
  const before = servers.map((server) => server.usage().cpuUs);
  const end = performance.now() + seconds * 1000;
  let operations = 0;
  do operations += await step();
  while (performance.now() < end);
  return servers.map((server, i) => (server.usage().cpuUs - before[i]!) / operations);
}

/**
 * A workload that starts a new server in each round and measures its first `seconds`, before V8 has optimized
 * anything.
 */
export function fromColdStart(name: string, title: string, command: (serial: number) => Command): Workload {
  return {
    name: `cold-${name}`,
    rows: [{ title: `New server: ${title}` }],
    start: async (program, core) => ({
      servers: [],
      async measure(seconds) {
        const server = await BenchServer.start(program, core, []);
        try {
          const costs = await repeating([server], COLD_DEPTH, command).measure(seconds);
          checkNoErrors(title, await server.client.command('INFO', 'errorstats'));
          return costs;
        } finally {
          server.kill();
        }
      },
    }),
  };
}

/** Sends `command(0)`, `command(1)` and so on to the first server, `depth` at a time, and measures every server. */
export function repeating(
  servers: readonly BenchServer[],
  depth: number,
  command: (serial: number) => Command,
): Fixture {
  const send = discardingClient(servers[0]!);
  let serial = 0;
  return {
    servers,
    measure: (seconds) =>
      cpuPerOperation(servers, seconds, async () => {
        await send(Array.from({ length: depth }, () => command(serial++)));
        return depth;
      }),
  };
}
