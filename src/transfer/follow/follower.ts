/** Acts as a replica of one source shard: copies its snapshot, then keeps the target at a known offset of its log. */

import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { monotonicMs } from '../../base/clock.js';
import { ReplyReader } from '../../base/reply-reader.js';
import { NodeError } from '../../client/errors.js';
import type { DataRecord } from '../../native/import.js';
import { nameImporter } from '../server/other-imports.js';
import type { Shard } from '../server/shard.js';
import type { Writer } from '../write/writer.js';
import type { PsyncLink } from './psync-link.js';
import type { Replayer } from './replayer.js';
import type { SourceGuard } from './source-guard.js';

/** Each batch of changes waits for the target's replies, so it must hold what the source writes during a round trip. */
const BATCH_BYTES = 256 << 10;
const ACK_INTERVAL_MS = 100;
const RECONNECT_DELAYS_MS = [0, 500, 1500, 3000];

export class Follower {
  readonly shard: Shard;
  readonly #startMs = monotonicMs();
  #id: string;
  /** The commands up to this offset have been sent to the target. */
  #sent: number;
  /** The target has executed the commands up to this offset; -1 until it has the snapshot, and while reconnecting. */
  #applied = -1;
  /** No command beyond this offset is sent. */
  #limit = Infinity;
  #closed = false;
  /** The link of currentSnapshot(). */
  #snapshotLink: PsyncLink | null = null;
  readonly #events = new EventEmitter<{ applied: []; limit: [] }>();
  readonly #acks: NodeJS.Timeout;

  /** `link` has been answered with FULLRESYNC. */
  constructor(
    private readonly guard: SourceGuard,
    public link: PsyncLink,
  ) {
    this.shard = guard.shard;
    this.#id = link.reply[1]!;
    this.#sent = Number(link.reply[2]);
    // The ACKs also make the source start sending its replication log while the snapshot is still being read
    // from the spool.
    this.#acks = setInterval(() => this.link.acknowledge(Math.max(0, this.#applied)), ACK_INTERVAL_MS);
  }

  /** The time since the snapshot began. No change can have taken longer than this to reach the target. */
  get ageMs(): number {
    return monotonicMs() - this.#startMs;
  }

  /** The bytes of the log that have arrived, and that the target has not executed. */
  get lagBytes(): number {
    return this.link.input.unreadBytes + (this.#applied < 0 ? 0 : this.#sent - this.#applied);
  }

  /** Rejects after a failure or close(). */
  async run(replayer: Replayer, writer: Writer, onCopied: (keys: number) => void): Promise<never> {
    for await (const records of this.link.snapshot()) {
      for (const { kind, data } of records) {
        if (kind === 'stream-db') replayer.db = Math.max(0, Number(data.toString()));
        if (kind === 'script') replayer.rememberScript(data);
      }
      onCopied(await writer.write(records));
    }
    for (;;) {
      await this.#drain(replayer);
      await this.#replay(replayer);
      // A restarted source counts offsets from 0 again, so the offset is unknown until PSYNC replies
      // CONTINUE.
      this.#applied = -1;
      await this.#reconnect();
      // A failover changes the ID.
      await writer.target.each((shard) => nameImporter(shard, this.#id));
    }
  }

  /** Waits until the target has the log up to `offset`; with 0, until it has the snapshot. */
  async reach(offset: number): Promise<void> {
    while (this.#applied < offset) await once(this.#events, 'applied');
  }

  /**
   * Stops applying the replication log at `offset`, or at once if the target is already past it. Infinity
   * resumes.
   */
  stopAt(offset: number): void {
    this.#limit = offset;
    this.#events.emit('limit');
  }

  /**
   * Takes another snapshot of the source. While the caller reads the snapshot, the target is held at the
   * snapshot's replication offset.
   */
  async *currentSnapshot(): AsyncGenerator<DataRecord[]> {
    this.stopAt(0);
    try {
      const link = await this.guard.openLink('snapshot');
      this.#snapshotLink = link;
      if (this.#closed || link.reply[1] !== this.#id)
        throw new NodeError(this.shard.name, 'it has restarted or failed over');
      const offset = Number(link.reply[2]);
      this.stopAt(offset);
      await this.reach(offset);
      yield* link.snapshot();
    } finally {
      this.#snapshotLink?.input.close();
      this.stopAt(Infinity);
    }
  }

  close(): void {
    this.#closed = true;
    clearInterval(this.#acks);
    this.#snapshotLink?.input.close();
    this.link.input.close();
  }

  /** Returns when the connection has ended and every complete command is applied. */
  async #replay(replayer: Replayer): Promise<void> {
    const commands: Buffer[][] = [];
    const parser = new ReplyReader((args) => commands.push(args as Buffer[]));
    const { input } = this.link;
    for (let bytes = await input.read(BATCH_BYTES); bytes !== null; bytes = await input.read(BATCH_BYTES)) {
      parser.push(bytes);
      for (const args of commands.splice(0)) {
        const end = this.#sent + encodedLength(args);
        if (end > this.#limit) await this.#drain(replayer);
        while (end > this.#limit) await once(this.#events, 'limit');
        try {
          await replayer.apply(args);
        } catch (error) {
          // The target still gets the changes before the one that cannot be followed.
          await replayer.drain();
          throw error;
        }
        this.#sent = end;
      }
      await this.#drain(replayer);
    }
    input.close();
  }

  async #drain(replayer: Replayer): Promise<void> {
    await replayer.drain();
    this.#applied = this.#sent;
    this.#events.emit('applied');
  }

  async #reconnect(): Promise<void> {
    let reason = '';
    for (const delay of RECONNECT_DELAYS_MS) {
      await sleep(delay);
      if (this.#closed) break;
      try {
        this.link = await this.guard.openLink({ id: this.#id, offset: this.#sent + 1 });
      } catch (error) {
        if (!(error instanceof NodeError)) throw error;
        reason = error.detail;
        continue;
      }
      if (this.link.reply[0] === 'CONTINUE' && !this.#closed) {
        this.#id = this.link.reply[1] ?? this.#id;
        return;
      }
      this.link.input.close();
      reason =
        this.link.reply[1] === this.#id
          ? 'its backlog no longer holds the missing changes (see repl-backlog-size)'
          : 'it has restarted or failed over. Check that it still has its data before you repeat the import.';
      break;
    }
    throw new NodeError(this.shard.name, `the replication connection was lost and cannot resume: ${reason}`);
  }
}

function encodedLength(args: readonly Buffer[]): number {
  const header = (count: number): number => `*${count}\r\n`.length;
  return args.reduce((sum, { length }) => sum + header(length) + length + 2, header(args.length));
}
