/** The servers of a large durable cluster, many to a process, in three zones. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { SLOTS } from '../../../../src/base/slots.js';
import { RespClient } from '../../servers/resp.js';
import { freePort } from '../../servers/server.js';
import type { HostRequest } from './host-process.js';
import { ZONES, type Zone, zonesOf } from './zones.js';

export const MOST_WITH_DEFAULT_TIMEOUTS = 500;
export const nodeTimeoutMs = (nodes: number): number =>
  nodes > MOST_WITH_DEFAULT_TIMEOUTS ? 60_000 : 15_000;
export const MOST_SERVERS_PER_PROCESS = 200;
/**
 * The voters are chosen from the first nodes of each zone, and these get a process each. Node accepts one connection per
 * iteration of its loop, so a leader that shared its loop with hundreds of servers would take minutes to be found.
 */
export const SEPARATE_PER_ZONE = 3;
/** With the default of 10, the crons of 2,000 busy servers alone would need more than two cores. */
export const HZ = 1;
/** The processes with many servers yield to the voters, which would have hosts of their own. */
const CROWDED_NICENESS = 10;

export interface Member {
  readonly id: string;
  readonly port: number;
  readonly bus: number;
  readonly zone: Zone;
  readonly pid: number;
  readonly client: RespClient;
}

export interface FleetShard {
  readonly primary: Member;
  readonly replica: Member;
  readonly firstSlot: number;
  readonly lastSlot: number;
}

export function cpuMs(pid: number): number {
  const ranNs = (task: string) =>
    Number(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8').split(' ')[0]);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, task) => sum + ranNs(task), 0) / 1e6;
}

export class Fleet {
  readonly shards: FleetShard[] = [];
  readonly #processes = new Map<ChildProcess, Zone>();
  #timeoutMs = 0;

  constructor(
    private readonly root: string,
    private readonly cores: readonly number[],
  ) {}

  get members(): Member[] {
    return this.shards.flatMap(({ primary, replica }) => [primary, replica]);
  }

  get pids(): number[] {
    return [...this.#processes.keys()].map(({ pid }) => pid!);
  }

  /** The first primary starts first, so it will lead the controller. */
  async start(shards: number): Promise<void> {
    this.#timeoutMs = nodeTimeoutMs(2 * shards);
    const zones = Array.from({ length: shards }, (_, i) => zonesOf(i, shards));
    const free = { a: await this.#host('a', 1), b: [] as Member[], c: [] as Member[] };
    const fill = async (zone: Zone): Promise<void> => {
      const count = zones.flat().filter((one) => one === zone).length;
      const started = free[zone];
      while (started.length < Math.min(count, SEPARATE_PER_ZONE))
        started.push(...(await this.#host(zone, 1)));
      const crowds: Member[][] = [];
      for (let left = count - started.length; left > 0; left -= crowds.at(-1)!.length)
        crowds.push(await this.#host(zone, Math.ceil(left / Math.ceil(left / MOST_SERVERS_PER_PROCESS))));
      // Shards that join at the same time are spread over the processes.
      for (let i = 0; started.length < count; i++) started.push(...crowds.flatMap((crowd) => crowd[i] ?? []));
    };
    await Promise.all(ZONES.map(fill));
    const firstSlot = (shard: number) => Math.floor((shard * SLOTS) / shards);
    for (const [i, pair] of zones.entries()) {
      const [primary, replica] = pair.map((zone) => free[zone].shift()!) as [Member, Member];
      this.shards.push({ primary, replica, firstSlot: firstSlot(i), lastSlot: firstSlot(i + 1) - 1 });
    }
  }

  /** With SIGKILL. Without a zone: all. */
  kill(zone?: Zone): void {
    for (const [child, its] of this.#processes) {
      if (zone !== undefined && its !== zone) continue;
      child.kill('SIGKILL');
      this.#processes.delete(child);
    }
    for (const member of this.members) if (zone === undefined || member.zone === zone) member.client.close();
  }

  async #host(zone: Zone, count: number): Promise<Member[]> {
    const ports: { port: number; bus: number }[] = [];
    while (ports.length < count) ports.push({ port: await freePort(), bus: await freePort() });
    const child = fork(new URL('./host-process.js', import.meta.url), {
      execPath: 'taskset',
      execArgv: [
        '-c',
        this.cores.join(),
        'nice',
        '-n',
        `${count > 1 ? CROWDED_NICENESS : 0}`,
        process.execPath,
      ],
    });
    this.#processes.set(child, zone);
    const servers = ports.map(({ port, bus }) => ({
      port,
      'cluster-port': bus,
      'cluster-enabled': true,
      'durable-replication': true,
      'cluster-node-timeout': this.#timeoutMs,
      'cluster-manual-failover-timeout': this.#timeoutMs / 3,
      'repl-timeout': (4 * this.#timeoutMs) / 1000,
      'availability-zone': zone,
      'repl-diskless-sync-delay': 0,
      hz: HZ,
      loglevel: 'nothing' as const,
    }));
    child.send({ root: this.root, servers } satisfies HostRequest);
    const [answer] = await Promise.race([once(child, 'message'), once(child, 'exit')]);
    if (answer !== 'listening') throw new Error(`a process of ${count} servers has not started`);
    return Promise.all(
      ports.map(async (address) => {
        const client = await RespClient.open(address.port);
        return { ...address, zone, pid: child.pid!, client, id: await client.command('CLUSTER', 'MYID') };
      }),
    );
  }
}
