/** Measures a server's vector set. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { serverName } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { loadSeconds } from '../../scenarios/persistence.js';
import { infoField } from '../../servers/resp.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';
import type { Curve, Point } from './curve.js';
import type { Dataset, GraphSettings } from './peers.js';

const PIPELINE = 50;
const PIPELINES_IN_FLIGHT = 2;

function vectorsOf({ folder, dimensions }: Dataset, file: string): (i: number) => Buffer {
  const bytes = readFileSync(join(folder, file));
  return (i) => bytes.subarray(4 * dimensions * i, 4 * dimensions * (i + 1));
}

/** Keeps a second pipeline in flight, so that the server does not wait for this program. */
async function timeCommands(server: BenchServer, count: number, command: (i: number) => (string | Buffer)[]) {
  const replies: string[] = [];
  let next = 0;
  const send = async () => {
    while (next < count) {
      const first = next;
      next = Math.min(count, first + PIPELINE);
      const commands = Array.from({ length: next - first }, (_, i) => command(first + i));
      // One connection answers in order.
      replies.push(...(await server.client.binaryPipeline(commands)));
    }
  };
  const start = performance.now();
  await Promise.all(Array.from({ length: PIPELINES_IN_FLIGHT }, send));
  return { replies, seconds: (performance.now() - start) / 1000 };
}

async function measureQueries(server: BenchServer, data: Dataset, settings: GraphSettings): Promise<Point[]> {
  const query = vectorsOf(data, 'queries.f32');
  const truth = new Int32Array(new Uint8Array(readFileSync(join(data.folder, 'truth.i32'))).buffer);
  const hitsOf = (reply: string, i: number) => {
    const nearest = truth.subarray(i * data.neighbors, (i + 1) * data.neighbors);
    return reply.split('\n').filter((name) => nearest.includes(Number(name))).length;
  };
  const points = [];
  for (const effort of settings.efforts) {
    // On one core, Redis's threads would only cost it time.
    const options = ['COUNT', `${data.neighbors}`, 'EF', `${effort}`, 'NOTHREAD'];
    const rounds = [];
    while (rounds.length < settings.rounds)
      rounds.push(
        await timeCommands(server, data.queries, (i) => ['VSIM', 'set', 'FP32', query(i), ...options]),
      );
    points.push({
      recall: rounds[0]!.replies.reduce((sum, reply, i) => sum + hitsOf(reply, i), 0) / truth.length,
      rate: data.queries / median(rounds.map(({ seconds }) => seconds)),
    });
  }
  return points;
}

export async function measureVectorSet(
  program: ServerProgram,
  core: number,
  data: Dataset,
  quantization: 'NOQUANT' | 'Q8',
  settings: GraphSettings,
): Promise<Curve> {
  let server = await BenchServer.start(program, core, []);
  try {
    const used = async () => Number(infoField(await server.client.command('INFO', 'memory'), 'used_memory'));
    const empty = await used();
    const vector = vectorsOf(data, 'base.f32');
    const options = [quantization, 'M', `${settings.links}`, 'EF', `${settings.buildEffort}`];
    const build = await timeCommands(server, data.count, (i) => [
      'VADD',
      'set',
      'FP32',
      vector(i),
      `${i}`,
      ...options,
    ]);
    const bytesPerVector = ((await used()) - empty) / data.count;
    const points = await measureQueries(server, data, settings);
    await server.client.command('SAVE');
    server = await BenchServer.start(program, core, [], server.keepData());
    const loaded = Number(await server.client.command('VCARD', 'set'));
    if (loaded !== data.count) throw new Error(`${program.id} loaded ${loaded} of ${data.count} vectors`);
    const name = `${serverName(program.id)} ${quantization}`;
    return {
      name,
      buildSeconds: build.seconds,
      points,
      bytesPerVector,
      restartSeconds: loadSeconds(server.log),
    };
  } finally {
    server.kill();
  }
}
