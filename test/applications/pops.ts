/** Tells a job that a crashed primary has handed to a worker from one that it has lost. */
import { expect, onTestFinished } from 'vitest';
import { splitWords } from '../../src/config/quoting.js';
import type { GroupNode } from '../support/group.js';
import type { Tenant } from './tenant.js';

const PUSHES = ['LPUSH', 'RPUSH'];
const POPS = ['LPOP', 'RPOP', 'LMOVE'];

/** For a tenant, the job that the primary's last pop took, if its application pops jobs. */
export type LastPops = (tenant: Tenant) => string | undefined;

/**
 * Records what `replica` applies from `primary`. Call it while the queues are empty, and the returned function once the
 * replica has been promoted. A queue is first in, first out, so its nth pop took the job of its nth push.
 */
export async function recordPops(replica: GroupNode, primary: GroupNode): Promise<() => Promise<LastPops>> {
  const monitor = await replica.connect();
  onTestFinished(() => monitor.close());
  expect(await monitor.send('MONITOR')).toBe('OK');
  return async () => {
    const writes: { db: number; argv: string[] }[] = [];
    while (monitor.pendingReplies > 0) {
      const [, db, client, command] = /\[(\d+) (\S+)\] (.*)/.exec(`${await monitor.readReply()}`)!;
      if (client === primary.address) writes.push({ db: Number(db), argv: splitWords(command!)! });
    }
    monitor.close();
    return ({ application: { name, poppedList }, db }) => {
      if (poppedList === undefined) return undefined;
      const named = (names: readonly string[]) =>
        writes.filter(
          (write) =>
            write.db === db && names.includes(write.argv[0]!.toUpperCase()) && write.argv[1] === poppedList,
        );
      const job = named(PUSHES)[named(POPS).length - 1]?.argv[2]?.match(/job-\d+-\d+/)?.[0];
      expect(job, `the last pop of ${name}`).toBeDefined();
      return job;
    };
  };
}
