import { setTimeout as sleep } from 'node:timers/promises';
import { type BenchNode, startCluster, until } from '../../servers/nodes.js';
import { infoField } from '../../servers/resp.js';
import type { BenchServer, ServerProgram } from '../../servers/server.js';

/** The number of slots that migrate, starting at slot 0. */
export const MOVING_SLOTS = 1000;
const LAST_SLOT = 16383;

/** Two primaries of one cluster. The second owns only the last slot, and the first owns all others. */
export class Pair {
  private constructor(
    readonly servers: [BenchServer, BenchServer],
    readonly ids: [string, string],
  ) {}

  static async start(program: ServerProgram, cores: [number, number]): Promise<Pair> {
    const [one, two] = (await startCluster(program, [
      { core: cores[0], slots: [0, LAST_SLOT - 1] },
      { core: cores[1], slots: [LAST_SLOT, LAST_SLOT] },
    ])) as [BenchNode, BenchNode];
    return new Pair([one.server, two.server], [one.id, two.id]);
  }

  /** A hash tag for each of the slots that move. */
  async tags(): Promise<string[]> {
    const tags = new Map<number, string>();
    for (let next = 0; tags.size < MOVING_SLOTS;) {
      const some = Array.from({ length: 4096 }, () => (next++).toString(36));
      const slots = await this.servers[0].client.pipeline(some.map((tag) => ['CLUSTER', 'KEYSLOT', tag]));
      for (const [i, slot] of slots.entries())
        if (Number(slot) < MOVING_SLOTS) tags.set(Number(slot), some[i]!);
    }
    return [...tags.values()];
  }

  /** Gives server `from` the first core, and the other server the second. */
  pin(from: 0 | 1, [first, second]: [number, number]): void {
    this.servers[from].pinThreads(first, first);
    this.servers[1 - from]!.pinThreads(second, second);
  }

  /** Migrates the slots away from server `from`. Returns the duration in ms, or null on failure or timeout. */
  async move(from: 0 | 1, limitSeconds: number, onPoll: () => Promise<void>): Promise<number | null> {
    const { client } = this.servers[from];
    const began = performance.now();
    const range = ['SLOTSRANGE', '0', `${MOVING_SLOTS - 1}`];
    await client.command('CLUSTER', 'MIGRATESLOTS', ...range, 'NODE', this.ids[1 - from]!);
    for (;;) {
      const fields = (await client.command('CLUSTER', 'GETSLOTMIGRATIONS')).split('\n');
      const state = fields[fields.indexOf('state') + 1];
      const ms = performance.now() - began;
      if (state === 'success') return ms;
      if (state === 'failed' || state === 'cancelled') return null;
      if (ms > limitSeconds * 1000) {
        await client.command('CLUSTER', 'CANCELSLOTMIGRATIONS');
        return null;
      }
      await onPoll();
      await sleep(20);
    }
  }

  /** Waits until the server that does not own the slots has deleted their keys. */
  async cleared(without: 0 | 1): Promise<void> {
    const { client } = this.servers[without];
    await until('the deletion of moved keys', async () => (await client.command('DBSIZE')) === '0');
  }

  async usedMemory(at: 0 | 1): Promise<number> {
    return Number(infoField(await this.servers[at].client.command('INFO', 'memory'), 'used_memory'));
  }

  end(): void {
    for (const server of this.servers) server.kill();
  }
}
