/**
 * Writes a known history through rewrites, crashes, failovers, slot migrations and outages of the store, and restores
 * random times. KVASIR_BACKUP_RESTORES sets their number; the history grows with it.
 */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFailed, test } from 'vitest';
import { formatTime } from '../../../src/backup/archive/manifest.js';
import { openAddon } from '../../../src/native/addon.js';
import { backedUp, TestStore } from '../../support/backup.js';
import { type GroupNode, groupNodes, startGroup } from '../../support/group.js';
import type { RespClient } from '../../support/resp-client.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

const RESTORES = Number(process.env.KVASIR_BACKUP_RESTORES ?? 8);
const SHAPES = process.env.KVASIR_BACKUP_RESTORES ? ['server', 'group', 'cluster'] : ['cluster'];
/** The timestamp of a write is taken when its event loop iteration begins. */
const PRECISION_MS = 1000;

const pick = <T>(items: readonly T[]): T => items[randomInt(items.length)]!;

/** Appends numbers to a list in one slot, each in a transaction that also counts it. */
class Lane {
  readonly writes: { sent: number; acknowledged: number }[] = [];
  /** The node that took the last write. */
  owner: GroupNode | null = null;
  isStopped = false;

  constructor(readonly key: string) {}

  async run(nodes: readonly GroupNode[]): Promise<void> {
    while (!this.isStopped) {
      const node = pick(nodes);
      const client = await node.connect().catch(() => null);
      while (client !== null && !this.isStopped && (await this.#write(client))) {
        this.owner = node;
        await sleep(20);
      }
      client?.close();
      await sleep(20);
    }
  }

  async progress(): Promise<GroupNode> {
    this.owner = null;
    await expect.poll(() => this.owner !== null).toBe(true);
    return this.owner!;
  }

  async #write(client: RespClient): Promise<boolean> {
    const write = { sent: Date.now(), acknowledged: Infinity };
    const number = this.writes.push(write) - 1;
    const commands = [['MULTI'], ['RPUSH', this.key, number], ['INCR', `{${this.key}}count`], ['EXEC']];
    if (!Array.isArray((await client.pipeline(commands).catch(() => []))[3])) return false;
    write.acknowledged = Date.now();
    return true;
  }
}

async function deploy(shape: string, options: string[]): Promise<GroupNode[]> {
  if (shape === 'group') return startGroup(3, ...options);
  const nodes = await groupNodes(shape === 'server' ? 1 : 4);
  const mode =
    shape === 'server'
      ? ['--appendfsync', 'always']
      : ['--cluster-enabled', 'yes', '--durable-replication', 'yes'];
  await Promise.all(nodes.map((node) => node.start([...options, ...mode])));
  if (shape === 'cluster') {
    const create = [
      ...KVASIR,
      'cluster',
      'create',
      ...nodes.map(({ address }) => address),
      '--replicas',
      1,
      '--yes',
    ];
    expect(await new ToolProcess(create).finish()).toMatchObject({ code: 0, stderr: '' });
  }
  return nodes;
}

function faultsOf(shape: string, nodes: GroupNode[], lanes: Lane[], store: TestStore) {
  const faults: Record<string, (owner: GroupNode, lane: Lane) => Promise<unknown>> = {
    rewrite: (owner) => owner.send('BGREWRITEAOF'),
    crash: (owner) => owner.kill().then(() => owner.start()),
    // A primary that is stopped fails over first.
    restart: (owner) => owner.kill('SIGTERM').then(() => owner.start()),
    outage: async (owner, lane) => {
      store.setReachable(false);
      await sleep(randomInt(2000));
      await pick([faults.rewrite!, faults.crash!])(owner, lane).finally(() => store.setReachable(true));
    },
  };
  if (shape === 'cluster') {
    faults.migration = async (_, lane) => {
      const slot = openAddon().hashSlot(lane.key);
      const move = async (): Promise<boolean> => {
        const owner = await lane.progress();
        const roles = await Promise.all(nodes.map(async (node) => (await node.info()).role));
        const target = nodes.find((node, i) => node !== owner && roles[i] === 'master');
        const id = `${await target?.send('CLUSTER', 'MYID')}`;
        return (await owner.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', id)) === 'OK';
      };
      await expect.poll(move).toBe(true);
      if (randomInt(3) === 0) await faults.crash!(pick(lanes).owner!, lane);
    };
  }
  return Object.entries(faults);
}

test.each(SHAPES)(
  'each time of a %s gives a prefix of its history, or lies in a listed gap',
  { timeout: 300_000 + 5000 * RESTORES },
  async (shape) => {
    const store = new TestStore();
    const limits = [
      '--backup-disk-limit',
      '40kb',
      '--backup-base-interval',
      '7',
      '--repl-diskless-sync-delay',
      '0',
    ];
    const nodes = await deploy(shape, [...store.options, ...limits]);
    const lanes = ['a', 'b', 'c', 'd'].map((key) => new Lane(key));
    const owners = () => Promise.all(lanes.map((lane) => lane.progress()));
    const writing = Promise.all(lanes.map((lane) => lane.run(nodes)));
    const events: string[] = [];
    onTestFailed(() => console.log(events.join('\n')));
    const faults = faultsOf(shape, nodes, lanes, store);
    let first: number;
    try {
      first = Number(await backedUp(...(await owners())));
      for (let step = 0; step < faults.length || Date.now() / 1000 < first + RESTORES; step++) {
        const [name, inject] = faults[step] ?? pick(faults);
        const lane = pick(lanes);
        events.push(`${new Date().toISOString()} ${name} on ${lane.owner!.port}`);
        await inject(lane.owner!, lane);
        await sleep(randomInt(500, 2500));
        await owners();
      }
    } finally {
      for (const lane of lanes) lane.isStopped = true;
      await writing;
    }
    const last = Number(await backedUp(...lanes.map(({ owner }) => owner!)));
    const histories: string[][] = [];
    for (const { key } of lanes) {
      const read = async () =>
        (await Promise.all(nodes.map((node) => node.send('LRANGE', key, 0, -1)))).find(Array.isArray);
      await expect.poll(read).toBeDefined();
      histories.push(
        (shape === 'cluster' ? await read() : await lanes[0]!.owner!.send('LRANGE', key, 0, -1)) as string[],
      );
    }
    for (const node of nodes) await node.kill();
    for (const node of nodes) expect(node.log).not.toContain('Internal error');

    const reads = lanes.flatMap(({ key }) => [`LRANGE ${key} 0 -1`, `GET {${key}}count`]);
    expect(await store.query({}, ...reads)).toEqual(
      histories.flatMap((history) => [history, `${history.length}`]),
    );
    const { restorable } = (await store.list())[0]!;
    const seconds = Array.from({ length: last - first }, (_, i) => first + i + 1);
    const times = [
      first,
      ...Array.from({ length: RESTORES - 1 }, () => seconds.splice(randomInt(seconds.length), 1)[0]!),
    ];
    let restored = 0;
    for (const time of times.map((second) => second * 1000)) {
      const at = formatTime(time);
      if (!restorable.some(({ from, to }) => from <= at && at <= to)) {
        await expect(store.query({ at })).rejects.toThrow(/does not cover.*nearest/s);
        continue;
      }
      const replies = await store.query({ at }, ...reads);
      restored++;
      for (const [i, { key, writes }] of lanes.entries()) {
        const numbers = replies[2 * i] as string[];
        const where = `${key} at ${at}`;
        expect(numbers, where).toEqual(histories[i]!.slice(0, numbers.length));
        expect(Number(replies[2 * i + 1]), where).toBe(numbers.length);
        const newest = Number(numbers.at(-1));
        expect(newest, where).toBeGreaterThanOrEqual(
          writes.findLastIndex(({ acknowledged }) => acknowledged < time),
        );
        expect(writes[newest]!.sent, where).toBeLessThan(time + PRECISION_MS);
      }
    }
    console.log(
      `${shape}: ${events.length} faults, ${restored} restores, ${RESTORES - restored} refusals in listed gaps`,
    );
    expect(restored).toBeGreaterThan(RESTORES / 10);
  },
);
