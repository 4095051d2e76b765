import { until } from './replication.js';
import type { RespClient } from './resp-client.js';

interface Node {
  readonly client: RespClient;
  readonly id: string;
}

/** The slot of the tag {b}. */
export const SLOT = 3300;

export const startMigration = (from: Node, to: Node) =>
  from.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', SLOT, SLOT, 'NODE', to.id);

/** Waits until "<state> <message>" of the node's newest job matches. */
export async function jobReaches({ client }: Node, pattern: RegExp): Promise<void> {
  const read = async () => {
    const [job = []] = (await client.send('CLUSTER', 'GETSLOTMIGRATIONS')) as string[][];
    return `${job[job.indexOf('state') + 1]} ${job[job.indexOf('message') + 1]}`;
  };
  await until(`a job that matches ${pattern}`, read, (text) => pattern.test(text));
}
