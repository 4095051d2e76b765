/** The manifests of deploy/kubernetes, run on plain processes. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { KVASIR_VERSION } from '../../../src/base/version.js';
import { Kubernetes, loadObjects } from '../../support/kubernetes.js';
import { type RespArgument, type RespClient, RespError } from '../../support/resp-client.js';

/** One tag for each third of the slots. */
const TAGS = ['b', 'c', 'a'];

/** A cluster client that follows redirections by hostname, and repeats a request whose node is gone. */
class Application {
  readonly acknowledged: string[] = [];
  /** Error replies other than redirections. */
  readonly refusals = new Set<string>();
  readonly #clients = new Map<string, RespClient>();
  #writers: Promise<void>[] = [];
  #writing = false;
  #sent = 0;

  constructor(private readonly cluster: Kubernetes) {
    onTestFinished(() => {
      this.#writing = false;
      for (const client of this.#clients.values()) client.close();
    });
  }

  begin(): void {
    this.#writing = true;
    this.#writers = TAGS.map(async (tag) => {
      while (this.#writing) {
        const n = this.#sent++;
        if ((await this.#request(tag, 'SADD', `{${tag}}`, n)) === 1) this.acknowledged.push(`${tag} ${n}`);
      }
    });
  }

  /** Waits until every shard has acknowledged another write. */
  async progress(): Promise<void> {
    const from = this.acknowledged.length;
    await expect
      .poll(() => new Set(this.acknowledged.slice(from).map(([tag]) => tag)).size)
      .toBe(TAGS.length);
  }

  async end(): Promise<void> {
    this.#writing = false;
    await Promise.all(this.#writers);
  }

  async lostWrites(): Promise<string[]> {
    const stored = new Set<string>();
    for (const tag of TAGS) {
      await expect.poll(() => this.#request(tag, 'EXISTS', `{${tag}}`)).toBe(1);
      for (const n of (await this.#request(tag, 'SMEMBERS', `{${tag}}`)) as string[])
        stored.add(`${tag} ${n}`);
    }
    return this.acknowledged.filter((write) => !stored.has(write));
  }

  /** Undefined if the connection failed. */
  async #request(tag: string, ...args: RespArgument[]) {
    const { cluster } = this;
    const running = [...cluster.endpoints];
    try {
      for (let ordinal = running[Math.floor(Math.random() * running.length)]!; ;) {
        if (!this.#clients.has(tag)) this.#clients.set(tag, await cluster.connect(ordinal));
        const reply = await this.#clients.get(tag)!.send(...args);
        if (!(reply instanceof RespError)) return reply;
        this.#disconnect(tag);
        ordinal = cluster.ordinals.findIndex((one) =>
          reply.message.endsWith(` ${cluster.hostname(one)}:${cluster.ports.client}`),
        );
        if (ordinal >= 0) continue;
        this.refusals.add(reply.message);
        return reply;
      }
    } catch {
      this.#disconnect(tag);
      return nextTurn();
    }
  }

  #disconnect(tag: string): void {
    this.#clients.get(tag)?.close();
    this.#clients.delete(tag);
  }
}

/** Starts the Job first, since nothing orders it after the pods. */
async function install(folder: 'cluster' | 'tls', ...parameters: string[]) {
  const cluster = await Kubernetes.create(folder, parameters);
  const job = cluster.form();
  await job.printed('waiting: kvasir-0');
  for (const ordinal of cluster.ordinals) cluster.start(ordinal);
  expect(await job.exited).toMatchObject({ code: 0, stderr: '' });
  await cluster.ready(...cluster.ordinals);
  const application = new Application(cluster);
  application.begin();
  await application.progress();
  return { cluster, application };
}

const roleOf = async (cluster: Kubernetes, ordinal: number) =>
  ((await cluster.send(ordinal, 'ROLE')) as string[])[0];

async function primaryOf(cluster: Kubernetes, replica: number): Promise<number> {
  const [, host] = (await cluster.send(replica, 'ROLE')) as string[];
  return [...cluster.pods].find(([, { ip }]) => ip === host)![0];
}

test.each([
  ['as shipped', 'cluster', []],
  [
    'with TLS, and without durable-replication',
    'tls',
    ['--durable-replication', 'no', '--shared-users', 'no'],
  ],
] as const)('a rolling update loses and refuses no write, %s', async (_name, folder, parameters) => {
  const { cluster, application } = await install(folder, ...parameters);
  let handovers = 0;
  for (const ordinal of cluster.ordinals.toReversed()) {
    const hook = await cluster.preStop(ordinal).exited;
    expect(hook).toMatchObject({ code: 0, stderr: '' });
    if (hook.stdout.includes('has handed over')) handovers++;
    expect(await roleOf(cluster, ordinal)).toBe('slave');
    expect(await cluster.kill(ordinal, 'SIGTERM')).toBe(0);
    cluster.start(ordinal);
    await cluster.ready(ordinal);
  }
  await application.progress();
  await application.end();
  expect(handovers).toBe(3);
  expect([...application.refusals]).toEqual([]);
  expect(await application.lostWrites()).toEqual([]);
  expect(await cluster.scrape(0)).toMatchObject({
    status: 200,
    body: expect.stringContaining(`kvasir_build_info{version="${KVASIR_VERSION}"`),
  });
  expect(await cluster.form().exited).toMatchObject({
    code: 0,
    stdout: '[OK] The cluster has all 6 nodes.\n',
  });
});

test('a node that loads or synchronizes is alive but not ready, and is not promoted', async () => {
  const { cluster, application } = await install('cluster');
  await application.end();
  const primary = await primaryOf(cluster, 5);
  const probes = async () => [await cluster.probe(5, 'liveness'), await cluster.probe(5, 'readiness')];
  const client = await cluster.connect(primary);
  // The primary accepts only the writes whose tag it owns. Those writes make the replica's AOF slow to load.
  const writes = TAGS.flatMap((tag) => Array.from({ length: 5000 }, (_, n) => ['SET', `{${tag}}${n}`, n]));
  await client.pipeline([...writes, ['WAIT', 1, 0]]).finally(() => client.close());
  // key-load-delay applies only to the AOF's base.
  await cluster.send(5, 'BGREWRITEAOF');
  await expect
    .poll(() => cluster.send(5, 'INFO', 'persistence'))
    .toMatch(/aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/);
  await cluster.delete(5);
  expect(await cluster.preStop(primary, '--wait=1').exited).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('keeps its slots: no replica is connected.'),
  });

  await cluster.send(primary, 'CONFIG', 'SET', 'repl-diskless-sync-delay', 1000);
  application.begin();
  await application.progress();
  // The replica needs a full sync only once the backlog has moved past its offset.
  const offsetOf = async (field: string) =>
    Number(
      new RegExp(`${field}:(\\d+)`).exec(String(await cluster.send(primary, 'INFO', 'replication')))![1],
    );
  const missed = await offsetOf('master_repl_offset');
  await cluster.send(primary, 'CONFIG', 'SET', 'repl-backlog-size', '16kb');
  for (const tag of TAGS) await cluster.send(primary, 'SET', `{${tag}}filler`, 'x'.repeat(1 << 20));
  await expect.poll(() => offsetOf('repl_backlog_first_byte_offset')).toBeGreaterThan(missed);
  cluster.start(5, '--key-load-delay', '20000', '--loading-process-events-interval-bytes', '1024');
  await expect.poll(probes).toEqual(['ok', 'loading']);
  await cluster.send(5, 'CONFIG', 'SET', 'key-load-delay', 0);
  await expect.poll(probes).toEqual(['ok', 'syncing']);

  const hook = cluster.preStop(primary);
  await hook.printed('waiting: no replica is in sync');
  expect([await roleOf(cluster, primary), await probes()]).toEqual(['master', ['ok', 'syncing']]);
  await cluster.send(primary, 'CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
  expect(await hook.exited).toMatchObject({ code: 0 });
  expect(await roleOf(cluster, 5)).toBe('master');
  await application.end();
  expect(await application.lostWrites()).toEqual([]);
});

test('the cluster returns after all pods have stopped at once and moved', async () => {
  const { cluster, application } = await install('cluster');
  const stopped = await Promise.all(cluster.ordinals.map((ordinal) => cluster.delete(ordinal, '--wait=2')));
  await application.end();
  expect(stopped).toEqual(cluster.ordinals.map(() => 0));
  for (const ordinal of cluster.ordinals) cluster.start(ordinal);
  await cluster.ready(...cluster.ordinals);
  expect(await application.lostWrites()).toEqual([]);
  const info = await cluster.exec(0, ['kvasir', 'cluster', 'info', 'localhost:6379']).exited;
  expect(info.stdout).toContain(`Kvasir ${KVASIR_VERSION} on 6 nodes.`);
});

test('a primary that has lost its volume is not ready until the Job has made it a replica', async () => {
  const { cluster, application } = await install('cluster', '--cluster-node-timeout', '3000');
  await expect.poll(() => cluster.send(0, 'INFO', 'replication')).toContain('durable_in_sync_replicas:1');
  await cluster.kill(0);
  await application.end();
  cluster.deleteVolume(0);
  cluster.start(0);
  await expect.poll(() => cluster.probe(0, 'readiness')).toBe('cluster down');
  expect(await cluster.form().exited).toMatchObject({ code: 0, stderr: '' });
  await cluster.ready(...cluster.ordinals);
  expect(await roleOf(cluster, 0)).toBe('slave');
  expect(await application.lostWrites()).toEqual([]);
  const check = await cluster.exec(0, ['kvasir', 'cluster', 'info', 'localhost:6379']).exited;
  expect(check.stdout.match(/, 1 replica$/gm)).toHaveLength(3);
  expect(check.stdout).not.toContain('does not answer');
});

test('no shard is on one machine, and the loss of a shard leaves the other pods ready', async () => {
  const { cluster, application } = await install('cluster', '--cluster-node-timeout', '3000');
  await application.end();
  for (const replica of [3, 4, 5])
    expect(cluster.machineOf(await primaryOf(cluster, replica))).not.toBe(cluster.machineOf(replica));
  const lost = [await primaryOf(cluster, 5), 5];
  await Promise.all(lost.map((ordinal) => cluster.kill(ordinal)));
  for (const ordinal of cluster.ordinals.filter((one) => !lost.includes(one))) {
    await expect.poll(() => cluster.send(ordinal, 'CLUSTER', 'INFO')).toMatch(/cluster_slots_fail:[1-9]/);
    await cluster.ready(ordinal);
    expect(await cluster.send(ordinal, 'CLUSTER', 'INFO')).toContain('cluster_state:fail');
  }
});

test.each(['StatefulSet', 'Job'])('the program of the %s is not PID 1, which ignores signals', (name) => {
  const { template } = loadObjects('cluster').find(({ kind }) => kind === name).spec;
  expect(template.spec.shareProcessNamespace).toBe(true);
});

test("the Job lists every pod, and the hook leaves time for the server's shutdown", () => {
  const [set, job] = ['StatefulSet', 'Job'].map(
    (name) => loadObjects('cluster').find(({ kind }) => kind === name).spec,
  );
  const pods = Array.from({ length: set.replicas }, (_, n) => `kvasir-${n}.${set.serviceName}:6379`);
  expect(job.template.spec.containers[0].args.filter((arg) => !arg.startsWith('--'))).toEqual(pods);
  const { containers, terminationGracePeriodSeconds } = set.template.spec;
  const [, wait] = /--wait=(\d+)/.exec(containers[0].lifecycle.preStop.exec.command.join(' '))!;
  expect(2 * Number(wait)).toBeLessThan(terminationGracePeriodSeconds);
});
