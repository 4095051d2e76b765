/**
 * The one client whose writes form the history (history.ts). It pipelines random commands to the primary
 * until it is paused.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../interop/differential/random.js';
import { type RespArgument, type RespClient, RespError, type RespValue } from '../../support/resp-client.js';
import { type Generator, isWriteCall } from '../generator.js';
import { type Call, isBulkWrite, type Operation, send } from '../operation.js';
import { type Entry, type History, POSITION_KEY } from './history.js';
import type { Node } from './node.js';
import { type Plan, TAG } from './plan.js';
import { DISCONNECTED, Finding, isDisconnection } from './process.js';

/** Errors that depend on the state of the server, and leave the data unchanged. */
const REFUSAL = /\b(MISCONF|READONLY|LOADING|NOREPLICAS|MASTERDOWN|UNBLOCKED|OOM|BUSY)\b/;

interface Request {
  readonly id: number;
  readonly operation: Operation;
  readonly setsPosition: boolean;
  /** The operation sent to the server under test, if it differs from `operation`. */
  readonly sent?: Operation;
}

export class Writer {
  /** The last write that the primary is known to hold. */
  head: Entry;
  /** The reason for the last refusal; empty after a write has been accepted. */
  refusal = '';
  db: number;
  #node: Node | undefined;
  #client: RespClient | undefined;
  #nextId = 1;
  #running = false;
  /** Batches follow each other, so that the order of the history is the order of execution. */
  #lastBatch: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly history: History,
    private readonly generator: Generator,
    private readonly plan: Plan,
    private readonly random: Random,
  ) {
    this.head = history.root;
    this.db = plan.databases[0]!;
  }

  isConnectedTo(node: Node): boolean {
    return this.#node === node && this.#client !== undefined && !this.#client.socket.destroyed;
  }

  /** Continues the history at `head`, which must be the state of `node`. */
  async connect(node: Node, head: Entry): Promise<void> {
    this.disconnect();
    this.head = head;
    this.#node = node;
    const client = await node.process.connect();
    await client.send('CLIENT', 'NO-EVICT', 'on');
    this.#client = client;
  }

  disconnect(): void {
    this.#client?.close();
    this.#client = undefined;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { random } = this;
    const longestPause = random.pick([20, 60, 200]);
    while (!signal.aborted) {
      if (this.#running)
        await this.write(Array.from({ length: random.int(1, 12) }, () => this.#draw()).flat());
      await sleep(random.int(0, longestPause));
    }
  }

  resume(): void {
    this.#running = true;
  }

  /** Returns when every write that was sent is in the history. */
  async pause(): Promise<void> {
    this.#running = false;
    await this.#lastBatch;
  }

  write(operations: readonly Operation[]): Promise<void> {
    return this.#enqueue(() => this.#send(operations.flatMap((operation) => this.#withPosition(operation))));
  }

  /**
   * Sends `call` to the server under test, but records `equivalent` in the history for the reference server.
   */
  writeAs(call: Call, equivalent: Call): Promise<void> {
    return this.#enqueue(() => {
      const [request, position] = this.#withPosition(this.operation(equivalent));
      return this.#send([{ ...request!, sent: this.operation(call) }, position!]);
    });
  }

  operation(...calls: Call[]): Operation {
    return { db: this.db, tag: TAG, calls };
  }

  /**
   * Makes a write, then sends WAIT or WAITAOF on the same connection. Returns undefined if the write or the
   * wait was refused.
   */
  confirm(...wait: RespArgument[]): Promise<{ entry: Entry; reply: RespValue } | undefined> {
    return this.#enqueue(async () => {
      const position = this.#position();
      await this.#send([position]);
      if (this.head.id !== position.id || this.#client === undefined) return undefined;
      const reply = await this.#client.send(...wait).catch((error) => this.#lost(error));
      return reply instanceof RespError ? undefined : { entry: this.head, reply };
    });
  }

  #enqueue<T>(batch: () => Promise<T>): Promise<T> {
    const result = this.#lastBatch.then(batch);
    this.#lastBatch = result;
    return result;
  }

  #draw(): Operation[] {
    const { random, plan } = this;
    if (random.chance(plan.selectChance)) this.db = random.pick(plan.databases);
    const operation = this.generator.next(random, [{ db: this.db, tag: TAG }]);
    // Skip calls that the reference server can repeat only given their reply (`mirror`), because a
    // disconnection may lose the reply. Skip flushes too: operator.ts sends them.
    return operation.calls.some((call) => call.mirror || isBulkWrite(call)) ? [] : [operation];
  }

  #position(operation = this.operation()): Request {
    const id = this.#nextId++;
    const set = { args: ['SET', POSITION_KEY, `${id}`], keys: [POSITION_KEY] };
    return { id, operation: { ...operation, calls: [...operation.calls, set] }, setsPosition: true };
  }

  /**
   * Adds to an operation the update of the key `position`, which identifies the last write (history.ts). A
   * single write stays outside MULTI, and the update follows it. Anything else, including a single read,
   * shares a transaction with the update, so that a node that has become a replica refuses the whole
   * operation.
   */
  #withPosition(operation: Operation): Request[] {
    const { calls, transaction } = operation;
    if (transaction || calls.length > 1 || !isWriteCall(calls[0]!)) return [this.#position(operation)];
    return [
      { id: this.#nextId++, operation, setsPosition: false },
      this.#position({ ...operation, calls: [] }),
    ];
  }

  #lost(error: unknown): RespError {
    if (!isDisconnection(error)) throw new Finding(`the writer on ${this.#node!.name}: ${error}`);
    this.disconnect();
    return DISCONNECTED;
  }

  async #send(requests: readonly Request[]): Promise<void> {
    const client = this.#client;
    if (client === undefined) return;
    const acknowledge = this.#node!.expectAcknowledgement();
    const outcomes = await Promise.all(
      requests.map(({ operation, sent }) =>
        send(client, sent ?? operation).catch((error) => this.#lost(error)),
      ),
    );
    let last = this.head;
    for (const [i, { id, operation, setsPosition }] of requests.entries()) {
      const outcome = outcomes[i]!;
      const replies = Array.isArray(outcome) ? outcome : undefined;
      const first = replies?.[0];
      if (first instanceof RespError && REFUSAL.test(first.message)) {
        this.refusal = first.message;
        continue;
      }
      last = this.history.add(last, { id, operation, setsPosition, replies });
      if (replies === undefined) continue;
      this.head = last;
      if (!setsPosition) continue;
      this.refusal = '';
      acknowledge(last);
    }
  }
}
