/** Sends many commands to a server over one connection, and times them. */
import { infoField } from '../../servers/resp.js';
import { BenchServer } from '../../servers/server.js';

export type Command = readonly (string | Buffer)[];

interface Pipeline {
  readonly requests: Buffer;
  readonly count: number;
}

const PIPELINE = 50;
/** With a second pipeline in flight, the server does not wait for this program. */
const PIPELINES_IN_FLIGHT = 2;

/** Encodes commands 0 to `count` - 1, as they are needed. */
export function* pipelines(count: number, command: (i: number) => Command): Generator<Pipeline> {
  const bulk = (arg: string | Buffer) => `$${arg.length}\r\n${arg.toString('latin1')}\r\n`;
  for (let first = 0; first < count; first += PIPELINE) {
    const commands = Array.from({ length: Math.min(PIPELINE, count - first) }, (_, i) => command(first + i));
    const text = commands.map((args) => `*${args.length}\r\n${args.map(bulk).join('')}`).join('');
    yield { requests: Buffer.from(text, 'latin1'), count: commands.length };
  }
}

export async function timePipelines(server: BenchServer, all: IterableIterator<Pipeline>) {
  const replies: string[] = [];
  const send = async () => {
    // One connection answers in order.
    for (const { requests, count } of all) replies.push(...(await server.client.exchange(requests, count)));
  };
  const start = performance.now();
  await Promise.all(Array.from({ length: PIPELINES_IN_FLIGHT }, send));
  return { replies, seconds: (performance.now() - start) / 1000 };
}

export async function usedMemory({ client }: BenchServer): Promise<number> {
  return Number(infoField(await client.command('INFO', 'memory'), 'used_memory'));
}

/** Saves the data, and times a new process from its start until `untilReady` resolves. */
export async function restart(
  old: BenchServer,
  core: number,
  untilReady: (server: BenchServer) => Promise<void>,
): Promise<number> {
  await old.client.command('SAVE');
  const folder = old.keepData();
  const start = performance.now();
  const server = await BenchServer.start(old.program, core, [], folder);
  try {
    await untilReady(server);
    return (performance.now() - start) / 1000;
  } finally {
    server.kill();
  }
}
