/** A server with a real Archiver. Its data are one number, which its files hold as SET commands. */
import { appendFileSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ALL_SLOTS, type Origin } from '../../../src/backup/archive/manifest.js';
import { Archiver, type ArchiverDependencies } from '../../../src/backup/archiver.js';
import type { Slots } from '../../../src/base/slots.js';
import { encodeCommand } from '../../support/resp-client.js';
import { machine } from './machine.js';

export const DAY_MS = 86_400_000;
export const STEP_MS = DAY_MS / 3;
export const RETENTION_MS = 7 * DAY_MS;

const SETTINGS: Record<string, number> = {
  'backup-base-interval': DAY_MS / 1000,
  'backup-disk-limit': 1000,
  'backup-retention': RETENTION_MS / 1000,
  'backup-snapshot-interval': STEP_MS / 1000,
  'backup-upload-interval-ms': 100,
};

export interface Shard {
  readonly slots: Slots;
  /** The primary first. */
  nodes: Node[];
  term: number;
  value: number;
}

export class Node {
  clockErrorMs = 0;
  #archiver!: Archiver;
  #observer: { incrementStarted(path: string): void } | null = null;
  readonly #base: string;
  readonly #increment: string;

  constructor(
    readonly origin: Origin,
    private readonly shard: Shard,
    private readonly world: { hasAof: boolean; shards: readonly Shard[]; log: string[] },
    private readonly directory: string,
  ) {
    mkdirSync(directory);
    this.#base = join(directory, 'base.aof');
    this.#increment = join(directory, 'incr.aof');
    this.start();
  }

  get info(): Record<string, unknown> {
    machine.clockErrorMs = this.clockErrorMs;
    return Object.fromEntries(this.#archiver.infoFields());
  }

  write(): void {
    machine.clockErrorMs = this.clockErrorMs;
    this.shard.value++;
    if (this.world.hasAof)
      appendFileSync(this.#increment, `#TS:${Math.floor(machine.wallMs() / 1000)}\r\n${this.#data}`);
  }

  rewrite(): void {
    for (const path of [this.#base, this.#increment]) rmSync(path, { force: true });
    writeFileSync(this.#base, this.#data);
    writeFileSync(this.#increment, '');
    this.#observer?.incrementStarted(this.#increment);
  }

  async tick(): Promise<void> {
    machine.clockErrorMs = this.clockErrorMs;
    this.#archiver.tick();
    while (machine.uploads.length > 0) await machine.uploads.shift();
  }

  async stop(isClean: boolean): Promise<void> {
    machine.clockErrorMs = this.clockErrorMs;
    if (isClean) {
      await this.tick();
      this.#archiver.recordLastState();
    }
    await this.#archiver.close(isClean ? 5000 : 0);
  }

  start(): void {
    const { shard, world, origin } = this;
    const isCluster = origin.kind === 'cluster';
    const log = (text: string) =>
      world.log.push(`${new Date(machine.wallMs()).toISOString()} ${origin.id}: ${text}`);
    const writeCopy = (path: string): void => appendFileSync(path, this.#data);
    machine.clockErrorMs = this.clockErrorMs;
    this.rewrite();
    const dependencies = {
      config: {
        int: (name: string) => SETTINGS[name],
        bool: () => world.hasAof,
        str: () => '/backups',
        text: () => undefined,
        directory: { path: this.directory },
      },
      log: { notice: log, warning: log },
      boundary: {
        wrap: () => () => {},
        watch: (_what: string, _policy: unknown, work: Promise<unknown>) => machine.uploads.push(work),
      },
      native: { aof: { state: () => ({ size: statSync(this.#increment).size, waiting: 0, error: 0 }) } },
      aof: {
        hasBase: true,
        paths: { base: this.#base, increments: [this.#increment] },
        stats: { baseSize: 0 },
        restartTimestamps: () => {},
        observe: (observer: never) => {
          this.#observer = observer;
        },
      },
      rdb: {
        writeCopy,
        startCopy: (path: string) => {
          writeCopy(path);
          return { onEnd: (notify: (outcome: object) => void) => notify({ kind: 'done' }) };
        },
      },
      shard: {
        isPrimary: () => shard.nodes[0] === this,
        origin: () => origin,
        claim: () => ({ term: shard.term, slots: shard.slots, assigned: ALL_SLOTS }),
        hasOpenSlots: () => false,
        peers: () =>
          world.shards
            .flatMap(({ nodes }) => nodes.map((node) => node.origin.id))
            .filter((id) => id !== origin.id),
        standby: () => (isCluster ? { shard: origin.shard, primary: shard.nodes[0]!.origin.id } : undefined),
        lastWrite: () => 0,
        isCommitted: () => true,
      },
      isDatasetInconsistent: () => false,
    };
    this.#archiver = new Archiver('memory', dependencies as unknown as ArchiverDependencies, STEP_MS);
  }

  get #data(): string {
    return encodeCommand(['SET', 'k', `${this.shard.value}`]).toString();
  }
}
