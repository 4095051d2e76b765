/**
 * Soak test of a thirty-process cluster. `kvasir cluster create` forms 15 primaries and 15 replicas. Then 5 primaries are killed
 * at once and their replicas take over, `kvasir cluster reshard` and `rebalance` move slots while clients write, and the killed
 * nodes return as replicas. After each stage, every acknowledged write must be present exactly once.
 *
 *   npm run build && node test/soak/thirty-nodes.mjs [--primaries 15] [--kill 5] [--node-timeout 5000] [--keys 20000]
 *
 * Not part of `npm test`: it takes about 2 GB of memory and a few minutes. The exit code is 0 if all checks passed.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Cluster } from 'ioredis';
import { runCli } from '../support/cluster-cli.js';
import { History } from '../support/history.js';
import { freePort, KvasirProcess } from '../support/kvasir-process.js';
import { infoField, until as untilTime } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';

const { values } = parseArgs({
  options: {
    primaries: { type: 'string', default: '15' },
    kill: { type: 'string', default: '5' },
    'node-timeout': { type: 'string', default: '5000' },
    keys: { type: 'string', default: '20000' },
  },
});
const primaries = Number(values.primaries);
const victims = Number(values.kill);
const keys = Number(values.keys);
const SLOTS = 16_384;
const WRITERS = 8;
const LISTS = 25;
/** The number of keys in flight at once. */
const BATCH = 500;
/** The number of nodes that start at the same time. */
const AT_ONCE = 6;
const LONGEST_MS = 180_000;
/** The timeout for commands that move slots. Generous, because the cluster keeps the machine busy. */
const LONGEST_COMMAND_MS = 3_600_000;

const directory = mkdtempSync(join(tmpdir(), 'kvasir-thirty-'));
const began = Date.now();
let last = began;

/** Prints a finished step and its duration. */
function done(what: string): void {
  const now = Date.now();
  console.log(`${((now - last) / 1000).toFixed(1).padStart(7)} s  ${what}`);
  last = now;
}

const until = <T>(what: string, read: () => Promise<T>, good: (value: T) => boolean) =>
  untilTime(what, read, good, LONGEST_MS);

// -------------------------------------------------------------------- nodes

class Node {
  readonly address: string;
  readonly #directory: string;
  #process: KvasirProcess | null = null;
  #client: RespClient | null = null;

  constructor(
    readonly port: number,
    private readonly bus: number,
  ) {
    this.address = `127.0.0.1:${port}`;
    this.#directory = join(directory, `${port}`);
    mkdirSync(this.#directory);
  }

  get running(): boolean {
    return this.#process !== null;
  }

  async start(): Promise<void> {
    const options = [
      ...['--cluster-enabled', 'yes', '--cluster-port', `${this.bus}`],
      ...['--cluster-node-timeout', values['node-timeout'], '--repl-diskless-sync-delay', '0'],
    ];
    this.#process = await KvasirProcess.launch(this.#directory, options, { port: this.port });
    await this.#process.ready();
    this.#client = await this.#process.connect({ timeoutMs: LONGEST_MS });
  }

  async kill(): Promise<void> {
    const process = this.#process;
    this.#process = null;
    this.#client?.close();
    await process?.kill();
  }

  /** The process's resident and private memory, in MB. */
  memory(): { rss: number; own: number } {
    const rollup = readFileSync(`/proc/${this.#process!.pid}/smaps_rollup`, 'utf8');
    const megabytes = (name: string) =>
      Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(rollup)![1]) / 1024;
    return { rss: megabytes('Rss'), own: megabytes('Private_Dirty') + megabytes('Private_Clean') };
  }

  infoField(name: string): Promise<string | undefined> {
    return infoField(this.#client!, name);
  }

  async cluster(command: string): Promise<string> {
    return String(await this.#client!.send('CLUSTER', command));
  }

  /** This node's view of the roles, epochs and slots of the nodes that have not failed. */
  async view(): Promise<string> {
    const lines = (await this.cluster('NODES')).trimEnd().split('\n');
    return lines
      .map((line) => line.split(' ') as [id: string, address: string, flags: string, ...string[]])
      .filter(([, , flags]) => !/\bfail\b/.test(flags))
      .map(([id, , flags, primary, , , epoch, , ...slots]) =>
        [id, flags.replace('myself,', ''), primary, epoch, ...slots].join(' '),
      )
      .sort()
      .join('\n');
  }
}

const nodes: Node[] = [];
const running = () => nodes.filter((node) => node.running);

function memory(when: string): void {
  const figures = running().map((node) => node.memory());
  const sum = (name: 'rss' | 'own') => figures.reduce((total, one) => total + one[name], 0);
  const average = (name: 'rss' | 'own') => `${(sum(name) / figures.length).toFixed(1)} MB`;
  const total = `${(sum('own') / 1024).toFixed(2)} GB`;
  const most = Math.max(...figures.map(({ rss }) => rss)).toFixed(1);
  console.log(
    `           memory ${when}: ${figures.length} processes, RSS ${average('rss')} each (most: ${most} MB), of which ` +
      `${average('own')} shared with nobody: ${total} in all`,
  );
}

async function cli(...args: string[]): Promise<void> {
  const { code, signal, stdout, stderr } = await runCli(args, { timeoutMs: LONGEST_COMMAND_MS });
  if (code !== 0)
    throw new Error(`kvasir cluster ${args[0]} ended with ${signal ?? code}:\n${stdout}${stderr}`);
}

/** Waits until all running nodes agree, serve requests, and see the expected numbers of primaries and replicas. */
async function agreed(expectedPrimaries: number, expectedReplicas: number): Promise<string> {
  const views = await until(
    'agreement',
    () => Promise.all(running().map((node) => node.view())),
    (all) => {
      if (new Set(all).size !== 1 || /handshake|fail|noaddr/.test(all[0]!)) return false;
      const flags = all[0]!.split('\n').map((line) => line.split(' ')[1]);
      const count = (flag: string) => flags.filter((one) => one === flag).length;
      return count('master') === expectedPrimaries && count('slave') === expectedReplicas;
    },
  );
  for (const node of running()) {
    await until(
      `the state of ${node.address}`,
      () => node.cluster('INFO'),
      (info) => info.includes('cluster_state:ok') && info.includes(`cluster_slots_ok:${SLOTS}`),
    );
    if ((await node.infoField('role')) !== 'slave') continue;
    await until(
      `the link of ${node.address}`,
      () => node.infoField('master_link_status'),
      (status) => status === 'up',
    );
  }
  return views[0]!;
}

// -------------------------------------------------------------------- workload

/** Calls `each` with the numbers of all keys, in batches. */
async function inBatches(each: (batch: number[]) => Promise<void>): Promise<void> {
  for (let i = 0; i < keys; i += BATCH) {
    await each(Array.from({ length: Math.min(BATCH, keys - i) }, (_, j) => i + j));
  }
}

/** Keys that are written once, and lists that grow. */
class Writers {
  readonly #history = new History();
  readonly #errors: string[] = [];
  #running: Promise<void>[] = [];
  #over = true;

  constructor(private readonly client: Cluster) {}

  async fill(): Promise<void> {
    await inBatches(async (batch) => {
      await Promise.all(batch.map((n) => this.client.set(`key:${n}`, `value:${n}`)));
    });
  }

  begin(): void {
    this.#over = false;
    this.#running = Array.from({ length: WRITERS }, (_, n) => this.#run(n));
  }

  async end(): Promise<void> {
    this.#over = true;
    await Promise.all(this.#running);
  }

  get count(): number {
    return this.#history.count;
  }

  async #run(n: number): Promise<void> {
    for (let i = 0; !this.#over; i++) {
      const list = `list:${n}:${i % LISTS}`;
      const element = this.#history.next(list);
      try {
        await this.client.rpush(list, element);
        this.#history.acknowledged(list, element);
      } catch (error) {
        this.#errors.push(`${list}: ${String(error)}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }

  async verify(when: string): Promise<void> {
    const faults = [...this.#errors];
    for (const list of this.#history.lists) {
      faults.push(...this.#history.faults(list, await this.client.lrange(list, 0, -1)));
    }
    await inBatches(async (batch) => {
      const found = await Promise.all(batch.map((n) => this.client.get(`key:${n}`)));
      for (const [i, n] of batch.entries()) {
        if (found[i] !== `value:${n}`) faults.push(`key:${n} is ${found[i]}`);
      }
    });
    if (faults.length === 0) return;
    throw new Error([`${faults.length} faults ${when}:`, ...faults.slice(0, 50)].join('\n'));
  }

  async more(count: number): Promise<void> {
    const enough = this.count + count;
    await until(
      'writes',
      async () => this.count,
      (now) => now >= enough,
    );
  }
}

/** Waits until every replica has caught up with its primary. */
async function caughtUp(): Promise<void> {
  for (const node of running()) {
    if ((await node.infoField('role')) !== 'slave') continue;
    const port = Number(await node.infoField('master_port'));
    const primary = nodes.find((one) => one.port === port)!;
    await until(
      `the data of ${node.address}`,
      async () => [await primary.infoField('master_repl_offset'), await node.infoField('slave_repl_offset')],
      ([ahead, behind]) => Number(behind) >= Number(ahead),
    );
  }
}

// -------------------------------------------------------------------- scenario

async function ports(count: number): Promise<number[]> {
  const chosen: number[] = [];
  while (chosen.length < count) chosen.push(await freePort());
  return chosen;
}

async function runScenario(): Promise<void> {
  const chosen = await ports(4 * primaries);
  for (let i = 0; i < chosen.length; i += 2) nodes.push(new Node(chosen[i]!, chosen[i + 1]!));
  for (let i = 0; i < nodes.length; i += AT_ONCE) {
    await Promise.all(nodes.slice(i, i + AT_ONCE).map((node) => node.start()));
  }
  done(`${nodes.length} processes serve`);
  memory('of empty nodes');

  const seed = nodes[0]!;
  await cli('create', ...nodes.map(({ address }) => address), '--replicas', '1', '--yes');
  done('kvasir cluster create');
  await agreed(primaries, primaries);
  done('all agree, and all replicas follow');
  memory('of the cluster');

  const client = new Cluster(
    nodes.map(({ port }) => ({ host: '127.0.0.1', port })),
    { redisOptions: { connectTimeout: 20_000 } },
  );
  const writers = new Writers(client);
  try {
    await writers.fill();
    writers.begin();
    await writers.more(2000);
    await writers.end();
    await caughtUp();
    await writers.verify('before the loss');
    done(`${keys} keys and ${writers.count} list elements are written`);

    const isPrimary = await Promise.all(
      nodes.map(async (node) => (await node.infoField('role')) === 'master'),
    );
    // Spares the first node, which is the seed for the commands.
    const lost = nodes.filter((node, i) => isPrimary[i] && node !== seed).slice(0, victims);
    await Promise.all(lost.map((node) => node.kill()));
    done(`${lost.length} primaries are killed`);
    await agreed(primaries, primaries - victims);
    done('their replicas have taken over, and all agree');
    // The client discovers the failover by itself. Until then, commands may fail.
    await until(
      'the client',
      () => Promise.all(Array.from({ length: 200 }, (_, i) => client.get(`key:${i}`))).catch(() => null),
      (found) => found !== null,
    );
    await writers.verify('after the loss');
    done('nothing is lost');

    writers.begin();
    await writers.more(500);
    const target = (await agreed(primaries, primaries - victims))
      .split('\n')
      .map((line) => line.split(' ') as [id: string, flags: string])
      .find(([, flags]) => flags === 'master')!;
    const share = Math.floor(SLOTS / 8);
    const order = ['--from', 'all', '--to', target[0], '--slots', `${share}`, '--yes'];
    await cli('reshard', seed.address, ...order);
    done(`${share} slots moved to one node under load`);
    await cli('rebalance', seed.address);
    done('rebalanced under load');
    await writers.more(500);
    await writers.end();
    await writers.verify('after the moves');
    done(`no error, nothing lost, nothing doubled: ${writers.count} list elements`);

    await Promise.all(lost.map((node) => node.start()));
    await agreed(primaries, primaries);
    done('the dead are back as replicas');
    await caughtUp();
    await writers.verify('in the end');
    await cli('check', seed.address);
    done('kvasir cluster check finds nothing');
    memory('in the end');
  } finally {
    await writers.end();
    client.disconnect();
  }
}

try {
  await runScenario();
  console.log(`all held, in ${((Date.now() - began) / 1000).toFixed(0)} s`);
} catch (error) {
  console.error(error);
  process.exitCode = 1;
} finally {
  await Promise.all(nodes.map((node) => node.kill()));
  rmSync(directory, { recursive: true, force: true });
}
