/**
 * One node of a walk (walk.ts), across its restarts: its settings, its disk, and the writes that it must keep
 * durable.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { FaultyDisk } from '../../support/faulty-disk.js';
import { RespError, type RespValue } from '../../support/resp-client.js';
import { type Info, parseInfo } from '../server.js';
import type { Entry } from './history.js';
import type { NodePlan } from './plan.js';
import type { Parameters, ServerProcess } from './process.js';
import type { Relay } from './relay.js';

/**
 * The latest write that each kind of file must hold, according to docs/reference/guarantees.md. Set only for the
 * primary.
 */
export interface Guarantees {
  rdb?: Entry | undefined;
  aofAfterCrash?: Entry | undefined;
  aofAfterPowerLoss?: Entry | undefined;
}

export class Node {
  readonly kind: NodePlan['kind'];
  /** The parameters for the next start. CONFIG SET changes them as if CONFIG REWRITE followed. */
  readonly parameters: Parameters;
  /** The disk that holds the node's directory. Valkey nodes use it too, but without fault injection. */
  readonly disk: FaultyDisk;
  process!: ServerProcess;
  upstream: Node | undefined;
  relay: Relay | undefined;
  guarantees: Guarantees = {};
  /** The reply to the last INFO. */
  info: Info = {};
  busy = false;
  stopped = false;
  activeDiskFaults = 0;
  /** Whether a disk fault has been injected since the process started. */
  diskSuspect = false;
  /**
   * A BGSAVE in progress that includes the write `entry`. The save has succeeded once rdb_last_save_time
   * exceeds `second`.
   */
  runningSave: { entry: Entry; second: number } | undefined;
  /** False until the first rewrite after turning the AOF on has ended. */
  aofComplete = false;
  /** Odd while a CONFIG SET is in flight. */
  #configVersion = 0;
  #diskCallsAtStart = 0;

  constructor(
    readonly name: string,
    plan: NodePlan,
    parent: string,
    readonly port: number,
    readonly tlsPort: number | undefined,
  ) {
    this.kind = plan.kind;
    this.parameters = { ...plan.parameters };
    mkdirSync(join(parent, name));
    this.disk = new FaultyDisk(join(parent, name));
    if (plan.hasAofDirectory) mkdirSync(join(this.disk.directory, 'appendonlydir'));
    this.disk.syncAll();
  }

  get replicationPort(): number {
    return this.tlsPort ?? this.port;
  }

  get portForReplicas(): number {
    return this.relay?.port ?? this.replicationPort;
  }

  get hasAof(): boolean {
    return this.parameters.appendonly === 'yes';
  }

  /** The calls that the disk has failed since the process started. */
  failedDiskCalls(): string[] {
    const calls = this.disk.calls().slice(this.#diskCallsAtStart);
    return calls.filter(({ outcome }) => outcome === 'failed').map(({ call }) => call);
  }

  attach(process: ServerProcess): void {
    this.process = process;
    this.info = {};
    this.busy = this.stopped = this.diskSuspect = false;
    this.runningSave = undefined;
    this.aofComplete = this.hasAof;
    this.#diskCallsAtStart = this.disk.calls().length;
  }

  resetGuarantees(): void {
    this.guarantees = {};
    this.runningSave = undefined;
    this.aofComplete = false;
  }

  /** Returns false if the node did not answer with its statistics. */
  async observe(): Promise<boolean> {
    const { process } = this;
    const reply = await process.send('INFO', 'persistence', 'replication', 'clients', 'stats');
    if (process !== this.process) return false;
    this.busy = reply instanceof RespError && reply.message.startsWith('BUSY');
    if (reply instanceof RespError) return false;
    const info = parseInfo(reply);
    this.info = info;
    const rewriting = info.aof_rewrite_in_progress === '1' || info.aof_rewrite_scheduled === '1';
    if (info.aof_enabled === '0') this.aofComplete = false;
    else if (!rewriting && info.aof_last_bgrewrite_status === 'ok') this.aofComplete = true;
    if (this.runningSave !== undefined && Number(info.rdb_last_save_time) > this.runningSave.second) {
      this.guarantees.rdb = this.runningSave.entry;
      this.runningSave = undefined;
    }
    return true;
  }

  async configure(name: string, value: string | number): Promise<RespValue> {
    this.#configVersion++;
    const reply = await this.process.send('CONFIG', 'SET', name, value);
    this.#configVersion++;
    if (reply !== 'OK') return reply;
    if (name === 'appendonly' && value !== this.parameters.appendonly) this.aofComplete = false;
    if (name in this.parameters) this.parameters[name] = value;
    return reply;
  }

  /**
   * Call this before sending a write. Call the returned function when the write is acknowledged, to record
   * its durability guarantees.
   */
  expectAcknowledgement(): (entry: Entry) => void {
    const version = this.#configVersion;
    const applies = this.aofComplete && this.hasAof && version % 2 === 0;
    return (entry) => {
      if (!applies || version !== this.#configVersion) return;
      const { appendfsync, 'no-appendfsync-on-rewrite': skipsSyncs } = this.parameters;
      // With everysec there is no guarantee: a delayed fsync postpones the write(2) too.
      if (appendfsync === 'always' || (appendfsync === 'no' && !this.diskSuspect))
        this.guarantees.aofAfterCrash = entry;
      if (appendfsync === 'always' && skipsSyncs === 'no') this.guarantees.aofAfterPowerLoss = entry;
    };
  }
}
