/** Fills vector sets, and reads them back. */
import { Random } from '../simulation/random.js';
import { run } from './moving.js';
import type { RespArgument, RespClient } from './resp-client.js';

const DIMENSIONS = 24;

/** The arguments for a vector that depends only on the seed. */
export function vectorOf(seed: number): RespArgument[] {
  const random = new Random(seed);
  const numbers = Float32Array.from({ length: DIMENSIONS }, () => random.below(2001) / 1000 - 1);
  return ['FP32', Buffer.from(numbers.buffer)];
}

/** Element n has the vector of seed n and the attribute n. `options` may begin with REDUCE. */
export function addVector(key: string, n: number, seed: number, ...options: RespArgument[]): RespArgument[] {
  const reduce = options[0] === 'REDUCE' ? options.splice(0, 2) : [];
  return ['VADD', key, ...reduce, ...vectorOf(seed), n, 'EF', 40, 'SETATTR', `{"n":${n}}`, ...options];
}

export const fillVectors = (key: string, count: number, ...options: RespArgument[]) =>
  Array.from({ length: count }, (_, n) => addVector(key, n, n, ...options));

/** The share of the true nearest elements that VSIM finds. An element as near as a true one counts too. */
export async function recallOf(client: RespClient, key: string, ...options: RespArgument[]): Promise<number> {
  let [found, wanted] = [0, 0];
  for (let seed = 1e6; seed < 1e6 + 20; seed++) {
    const query = ['VSIM', key, ...vectorOf(seed), 'WITHSCORES', 'EF', 60, ...options];
    const [scores, truth] = (await run(client, query, [...query, 'TRUTH'])).map((reply) =>
      (reply as string[]).filter((_, i) => i % 2 === 1).map(Number),
    );
    found += scores!.filter((score) => score >= Math.min(...truth!) - 1e-6).length;
    wanted += truth!.length;
  }
  return found / wanted;
}

/** One line for each element: its stored vector and attributes, and if asked its links. */
export async function readVectors(
  client: RespClient,
  key: string,
  { links = false } = {},
): Promise<string[]> {
  const names = (await client.send('VRANGE', key, '-', '+')) as string[];
  const each = (command: string, ...options: string[]) =>
    run(client, ...names.map((name) => [command, key, name, ...options]));
  const [vectors, attributes] = [await each('VEMB', 'RAW'), await each('VGETATTR')];
  const layers = (links ? await each('VLINKS') : []) as string[][][];
  return names.map((name, i) =>
    JSON.stringify([name, vectors[i], attributes[i], layers[i]?.map((layer) => layer.sort())]),
  );
}
