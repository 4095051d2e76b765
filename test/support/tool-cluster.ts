/**
 * Clusters made by `kvasir cluster create`, for tests of the other cluster commands. They are stopped when
 * the test ends.
 */
import { expect, onTestFinished } from 'vitest';
import { type Member, startMember } from './cluster.js';
import { runCli } from './cluster-cli.js';
import { type RespArgument, RespError, type RespValue } from './resp-client.js';
import { WAIT_MS } from './timeouts.js';

export const addressOf = ({ server }: Pick<Member, 'server'>): string => `127.0.0.1:${server.port}`;

/** Runs `kvasir cluster`, expects the exit code, and returns all output. */
export async function tool(code: number, ...args: (string | number)[]): Promise<string> {
  const finished = await runCli([...args, '--timeout', WAIT_MS].map(String));
  const output = finished.stdout + finished.stderr;
  expect(finished.code, output).toBe(code);
  return output;
}

export async function startNode(...options: string[]): Promise<Member> {
  const member = await startMember('--cluster-node-timeout', '15000', ...options);
  onTestFinished(() => member.server.kill());
  return member;
}

/** The primaries in the order of their slots, then the replicas. */
export async function createCluster(shards: number, replicas = 0, ...options: string[]): Promise<Member[]> {
  const nodes: Member[] = [];
  while (nodes.length < shards * (1 + replicas)) nodes.push(await startNode(...options));
  await tool(0, 'create', ...nodes.map(addressOf), '--replicas', replicas, '--yes');
  return nodes;
}

/** Sends each command to every node, and returns the reply of the node that does not redirect it. */
export async function route(
  nodes: readonly Member[],
  commands: readonly RespArgument[][],
  db = 0,
): Promise<RespValue[]> {
  const all = await Promise.all(
    nodes.map(({ client }) => client.pipeline([['SELECT', db], ...commands, ['SELECT', 0]])),
  );
  return commands.map((_, i) => {
    const served = all
      .map((replies) => replies[i + 1]!)
      .filter((reply) => !(reply instanceof RespError && reply.message.startsWith('MOVED')));
    expect(served).toHaveLength(1);
    return served[0]!;
  });
}

export async function slotCount({ client }: Member): Promise<number> {
  return ((await client.send('CLUSTER', 'SLOT-STATS', 'SLOTSRANGE', 0, 16_383)) as unknown[]).length;
}
