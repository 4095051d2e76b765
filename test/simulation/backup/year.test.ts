/**
 * A year of backups, by the real archiver, recorders, upload service, catalog and retention, on fake clocks and a store in
 * memory. A time is promised once INFO of every primary has reported it. KVASIR_BACKUP_SEEDS sets the number of seeds;
 * without it, one seed runs for two months.
 */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { expect, onTestFailed, test, vi } from 'vitest';
import { readCatalog } from '../../../src/backup/archive/catalog.js';
import { neededParts, readManifest } from '../../../src/backup/archive/chain-reader.js';
import {
  ALL_SLOTS,
  formatTime,
  type Manifest,
  type Origin,
  type Part,
} from '../../../src/backup/archive/manifest.js';
import { type Piece, Timeline } from '../../../src/backup/archive/timeline.js';
import type { Slots } from '../../../src/base/slots.js';
import { temporaryDirectory } from '../../support/tool-process.js';
import { Random } from '../random.js';
import { MemoryStore, machine, START } from './machine.js';
import { DAY_MS, Node, RETENTION_MS, type Shard, STEP_MS } from './node.js';

vi.mock('../../../src/base/clock.js', () => ({ monotonicMs: () => machine.monotonicMs }));
vi.mock('../../../src/native/addon.js', () => ({ openAddon: () => ({ systemTimeMs: machine.wallMs }) }));
vi.mock('../../../src/backup/upload/uploader.js', async () => {
  const { UploadService } = await import('../../../src/backup/upload/service.js');
  class Uploader extends UploadService {
    constructor() {
      super(machine.store);
    }
    send(request: never) {
      const result = this.serve(request);
      machine.uploads.push(result);
      return result;
    }
    close() {}
  }
  return { Uploader };
});

const DAYS = process.env.KVASIR_BACKUP_SEEDS === undefined ? 60 : 365;
const STEPS_A_DAY = DAY_MS / STEP_MS;
/** For each shard. A server's memory follows the number of chains, of which it keeps summaries. */
const LIMITS = { chains: 60, requestsADay: 400, manifestBytes: 20_000, openFiles: 40 };

class Year {
  readonly log: string[] = [];
  readonly shards: Shard[] = [];
  promised: { time: number; values: number[] }[] = [];
  readonly #root = temporaryDirectory();
  #nodeCount = 0;
  #term = 0;
  #step = 0;
  #outageEnd = 0;
  #failingSteps = 0;
  #wrongClock: { node: Node; until: number } | null = null;
  #refusedManifest = '';

  constructor(
    readonly kind: Origin['kind'],
    readonly hasAof: boolean,
    readonly random: Random,
  ) {
    Object.assign(machine, { monotonicMs: 0, store: new MemoryStore() });
    const ranges: Slots[] = kind === 'cluster' ? [[[0, 99]], [[100, 16383]]] : [ALL_SLOTS];
    for (const slots of ranges) {
      const shard: Shard = { slots, nodes: [], term: ++this.#term, value: 0 };
      shard.nodes = Array.from({ length: kind === 'server' ? 1 : 2 }, () => this.newNode(shard));
      this.shards.push(shard);
    }
  }

  get nodes(): Node[] {
    return this.shards.flatMap(({ nodes }) => nodes);
  }

  async step(): Promise<void> {
    machine.monotonicMs = ++this.#step * STEP_MS;
    machine.store.fails = (path, isWrite) =>
      this.#step < this.#outageEnd || (isWrite && path === this.#refusedManifest);
    if (this.#wrongClock?.until === this.#step) await this.#correctClock();
    for (const { nodes } of this.shards) nodes[0]!.write();
    const time = START + machine.monotonicMs + 1000;
    await this.#tick(100);
    if (!this.hasAof) await this.#tick(100);
    const wasRecording = this.#areOk();
    await this.#tick(1000);
    const stored = this.hasAof ? time : time - 1000;
    const isStored = this.shards.every(
      ({ nodes: [node] }) => Number(node!.info.backup_restorable_time) * 1000 >= stored + node!.clockErrorMs,
    );
    this.#failingSteps = this.#step < this.#outageEnd || this.#areOk() ? 0 : this.#failingSteps + 1;
    if (this.#failingSteps > 2 * STEPS_A_DAY) expect.fail('The backup does not recover.');
    if (isStored && this.#areOk()) {
      const values = this.shards.map(({ value }) => value);
      if (this.#wrongClock === null && wasRecording) this.promised.push({ time, values });
      else await this.#expectRestores([{ time: Infinity, values }]);
    }
    machine.monotonicMs += 10_000;
    if (this.#step > 1 && this.random.chance(0.2)) await this.#injectFault();
  }

  /** The last promise before the horizon may be followed by later data, which then stand in for it. */
  async checkPromises(): Promise<void> {
    const horizon = START + machine.monotonicMs - RETENTION_MS;
    const before = this.promised.findLast(({ time }) => time < horizon);
    const kept = this.promised.filter(({ time }) => time >= horizon);
    const newest = kept.filter(({ values }) => values.every((value, i) => value === this.shards[i]!.value));
    const timeline = await this.#expectRestores([
      ...kept,
      ...newest.map(({ values }) => ({ time: Infinity, values })),
    ]);
    if (before === undefined) return;
    const last = timeline.ranges().findLast(({ first }) => first <= horizon)?.last;
    expect(last, 'a state from before the horizon is kept').toBeGreaterThanOrEqual(before.time);
    expect(await restore(timeline, last!)).toHaveLength(this.shards.length);
  }

  async #expectRestores(states: Year['promised']): Promise<Timeline> {
    const { store } = machine;
    const { requests } = store;
    store.fails = () => false;
    const { deployments, unreadable } = await readCatalog(store);
    expect(unreadable).toEqual([]);
    expect(deployments.length).toBe(1);
    const timeline = new Timeline(deployments[0]!, START + machine.monotonicMs);
    expect(timeline.clones).toEqual([]);
    for (const { time, values } of states) {
      const restored = await restore(timeline, time);
      if (`${restored}` !== `${values}`)
        expect.fail(
          `${time === Infinity ? 'The newest state' : formatTime(time)} is ${restored}, not ${values}`,
        );
    }
    store.requests = requests;
    return timeline;
  }

  #areOk(): boolean {
    return this.shards.every(({ nodes }) => nodes[0]!.info.backup_state === 'ok');
  }

  async #tick(afterMs: number): Promise<void> {
    machine.monotonicMs += afterMs;
    for (const node of this.nodes) await node.tick();
  }

  newNode(shard: Shard): Node {
    const name = `node${++this.#nodeCount}`;
    return new Node(
      this.kind === 'cluster'
        ? { kind: this.kind, id: name, shard: `shard${shard.slots[0]![0]}` }
        : { kind: this.kind, id: 'one' },
      shard,
      this,
      join(this.#root, name),
    );
  }

  async #correctClock(): Promise<void> {
    const { node } = this.#wrongClock!;
    const restarts = this.nodes.includes(node) && this.random.chance(0.5);
    this.log.push(`The clock of ${node.origin.id} is corrected${restarts ? ' in a restart' : ''}.`);
    if (restarts) await node.stop(false);
    node.clockErrorMs = 0;
    if (restarts) node.start();
    this.#wrongClock = null;
  }

  async #injectFault(): Promise<void> {
    const { random } = this;
    const shard = random.pick(this.shards);
    const primary = shard.nodes[0]!;
    const restart = async (isClean: boolean) => {
      primary.write();
      await primary.stop(isClean);
      if (isClean && this.promised.at(-1)?.time === START + this.#step * STEP_MS + 1000)
        await this.#expectRestores([{ time: Infinity, values: this.shards.map(({ value }) => value) }]);
      primary.start();
    };
    const failover = async () => {
      await this.#tick(100);
      shard.nodes.reverse()[0]!.rewrite();
      shard.term = ++this.#term;
    };
    const replaceReplica = async () => {
      await shard.nodes.pop()!.stop(false);
      shard.nodes.push(this.newNode(shard));
    };
    const faults: Record<string, () => unknown> = {
      rewrite: () => primary.rewrite(),
      crash: () => restart(false),
      shutdown: () => restart(true),
      outage: () => {
        this.#outageEnd = this.#step + random.pick([2, 2, 3, 4, 5, 10 * STEPS_A_DAY]);
      },
      refusal: () => {
        this.#failingSteps = 0;
        this.#refusedManifest = `${[...machine.store.chains.keys()].at(-1)}/manifest.json`;
      },
      clockStep: async () => {
        if (this.#wrongClock !== null) return;
        const restarts = random.chance(0.5);
        if (restarts) await primary.stop(false);
        primary.clockErrorMs =
          random.pick([-30 * DAY_MS, -2 * DAY_MS, -STEP_MS, STEP_MS, 3 * DAY_MS, 400 * DAY_MS]) + 600_000;
        if (restarts) primary.start();
        this.log.push(
          `The clock is off by ${primary.clockErrorMs / DAY_MS} days${restarts ? ' after a restart' : ''}.`,
        );
        this.#wrongClock = { node: primary, until: this.#step + 1 + random.below(2) };
        // Times that the clock shows again get a new meaning.
        const from = START + machine.monotonicMs + primary.clockErrorMs;
        this.promised = this.promised.filter(({ time }) => time < from || time > from + 4 * STEP_MS + 60_000);
      },
      ...(this.kind !== 'server' && {
        failover,
        replaceReplica,
        replacePrimary: () => replaceReplica().then(failover),
      }),
    };
    const name = random.pick(Object.keys(faults));
    this.log.push(`${formatTime(START + machine.monotonicMs)} ${name} on ${primary.origin.id}`);
    await faults[name]!();
    await this.#tick(1000);
    await this.#tick(1000);
  }
}

/** The value of each shard, or the kind of refusal. */
async function restore(timeline: Timeline, time: number): Promise<number[] | string> {
  const plan = timeline.plan(time);
  if (plan.kind !== 'covered') return plan.kind;
  return Promise.all(plan.pieces.toSorted((a, b) => a.slots[0]![0] - b.slots[0]![0]).map(replay));
}

const manifests = new WeakMap<Buffer, Manifest>();
const decompressed = new WeakMap<Buffer, string>();

async function replay(piece: Piece): Promise<number> {
  const { store } = machine;
  const stored = store.chains.get(piece.chain.name)!.get('manifest.json')!;
  const chain = manifests.get(stored) ?? (await readManifest(store, piece.chain.name));
  manifests.set(stored, chain);
  const { base, log, logLength } = neededParts(piece, chain.parts);
  const read = ({ name }: Part): string => {
    const bytes = store.chains.get(chain.name)!.get(name)!;
    if (!decompressed.has(bytes)) decompressed.set(bytes, `${gunzipSync(bytes)}`);
    return decompressed.get(bytes)!;
  };
  return Number((base.map(read).join('') + log.map(read).join('').slice(0, logLength)).split('\r\n').at(-2));
}

const CASES = Array.from({ length: Number(process.env.KVASIR_BACKUP_SEEDS ?? 1) }, (_, seed) =>
  (['server', 'group', 'cluster'] as const).flatMap((kind) =>
    [true, false].map((hasAof) => ({ kind, hasAof, seed })),
  ),
).flat();

test.each(CASES)(`${DAYS} days of a $kind, AOF $hasAof, seed $seed`, async ({ kind, hasAof, seed }) => {
  const year = new Year(kind, hasAof, new Random(seed));
  const { store } = machine;
  onTestFailed(() => console.log([...year.log.slice(-60), ...store.chains.keys()].join('\n')));
  const openFiles = (): number => readdirSync('/proc/self/fd').length;
  const openBefore = openFiles();
  let promisedDays = 0;
  for (let day = 0; day < DAYS; day++) {
    store.requests = 0;
    for (let i = 0; i < STEPS_A_DAY; i++) await year.step();
    const used = {
      chains: store.chains.size,
      requestsADay: store.requests,
      manifestBytes: Math.max(
        ...[...store.chains.values()].map((files) => files.get('manifest.json')!.length),
      ),
    };
    for (const [name, amount] of Object.entries(used))
      expect(amount / year.shards.length, `${name} on day ${day}`).toBeLessThan(
        LIMITS[name as keyof typeof used],
      );
    await year.checkPromises();
    if ((year.promised.at(-1)?.time ?? 0) > START + day * DAY_MS + 1000) promisedDays++;
    await setImmediate();
  }
  await expect.poll(openFiles).toBeLessThan(openBefore + LIMITS.openFiles);
  for (const node of year.nodes) await node.stop(false);
  expect(promisedDays).toBeGreaterThan(DAYS / 2);
});

test.each([1, 2, 5])(
  'the backup goes on after its first two manifests were limited to %i versions',
  async (limit) => {
    const year = new Year('server', true, new Random(0));
    const [node] = year.nodes as [Node];
    const versions = new Map<string, number>();
    machine.store.fails = (path, isWrite) => {
      if (!isWrite || !path.endsWith('manifest.json') || (versions.size === 2 && !versions.has(path)))
        return false;
      return versions.set(path, (versions.get(path) ?? 0) + 1).get(path)! > limit;
    };
    for (let i = 0; i < 30; i++) {
      machine.monotonicMs += STEP_MS;
      await node.tick();
    }
    expect(node.info).toMatchObject({ backup_state: 'ok', backup_gaps: 2 });
    await node.stop(false);
  },
);

test.each(['replica', 'primary'])(
  'a single shard stays one deployment through a new %s and a crash',
  async (role) => {
    const year = new Year('cluster', false, new Random(0));
    const [shard] = year.shards as [Shard];
    for (const node of year.shards.pop()!.nodes) await node.stop(false);
    const settle = async () => {
      for (let i = 0; i < 4; i++) {
        machine.monotonicMs += 1000;
        for (const node of shard.nodes) await node.tick();
      }
    };
    await settle();
    machine.store.fails = () => role === 'primary';
    await shard.nodes.pop()!.stop(false);
    shard.nodes.push(year.newNode(shard));
    await settle();
    if (role === 'primary') shard.nodes.reverse();
    await settle();
    for (const node of shard.nodes) await node.stop(false);
    machine.store.fails = () => false;
    for (const node of shard.nodes) node.start();
    await settle();
    expect(shard.nodes[0]!.info).toMatchObject({ backup_state: 'ok' });
    expect((await readCatalog(machine.store)).deployments).toHaveLength(1);
    for (const node of shard.nodes) await node.stop(false);
  },
);
