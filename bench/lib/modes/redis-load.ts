/** Compares Kvasir with Redis on the time to load a file that Redis 8.8 wrote. */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { keyCommands, SMALL_LIMITS } from '../../../test/support/redis-dataset.js';
import type { ModeSettings } from '../options.js';
import { provenance, publishTable, versions } from '../report/format.js';
import { median } from '../report/stats.js';
import { loadSeconds } from '../scenarios/persistence.js';
import { BenchServer, type ServerProgram } from '../servers/server.js';

const KEYS = 1_000_000;
const BATCH = 2000;

/** Returns the folder of the file. */
async function writeDump(redis: ServerProgram, core: number): Promise<string> {
  const server = await BenchServer.start(redis, core, SMALL_LIMITS);
  for (let first = 0; first < KEYS; first += BATCH)
    await server.client.pipeline(Array.from({ length: BATCH }, (_, i) => keyCommands(first + i)).flat());
  await server.client.command('SAVE');
  return server.keepData();
}

export async function redisLoadBench(
  { programs, cores: [core], rounds, folder }: ModeSettings,
  redis: ServerProgram,
): Promise<void> {
  const sides = [programs[0]!, redis].map((program) => ({ program, seconds: [] as number[] }));
  const data = await writeDump(redis, core);
  try {
    for (let round = 0; round < rounds; round++) {
      for (const { program, seconds } of round % 2 === 0 ? sides : sides.toReversed()) {
        // Warm the page cache, because both servers evict the file from it after loading.
        readFileSync(join(data, 'dump.rdb'));
        const server = await BenchServer.start(program, core, SMALL_LIMITS, data);
        const keys = Number(await server.client.command('DBSIZE'));
        if (keys !== KEYS) throw new Error(`${program.id} loaded ${keys} of ${KEYS} keys`);
        seconds.push(loadSeconds(server.log));
        server.keepData();
      }
    }
  } finally {
    rmSync(data, { recursive: true, force: true });
  }
  const [ours, theirs] = sides.map(({ seconds }) => median(seconds)) as [number, number];
  const head = [
    '# Loading a Redis file',
    '',
    `${provenance('--redis')}; ${versions(programs.slice(0, 1))}, ${redis.version}. Load time from each server's log, on core ${core}, with the file in the page cache; medians of ${rounds} rounds.`,
    '',
    '| scenario | Kvasir, s | Redis, s | ratio |',
    '|---|---:|---:|---:|',
  ];
  const figures = [ours, theirs, ours / theirs].map((figure) => figure.toFixed(2));
  publishTable(folder, 'redis.md', head, [['RDB of 1 M keys of every type and encoding', ...figures]]);
}
