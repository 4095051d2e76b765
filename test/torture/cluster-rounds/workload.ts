/** The clients of one slot: appends, transfers, pushes, blocking pops and reads, recorded in a `History`. */

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { asRedirection, isWholeDatabase } from '../../../src/base/whole-databases.js';
import type { Random } from '../../interop/differential/random.js';
import { clientAddress, FAILOVER_PORT, PORT } from '../../support/namespaces.js';
import { type RespArgument, RespClient, RespError, type RespValue } from '../../support/resp-client.js';
import { Finding, isDisconnection } from '../walk/process.js';
import type { Cluster, Node } from './cluster.js';
import type { Witness } from './excuses.js';
import { ACCOUNTS, type Counts, History, type SlotData, type Write } from './history.js';
import { confirmation, GROUP_NAME, isConfirmed, portOfDatabase } from './plan.js';

type Command = readonly RespArgument[];

/** Errors that mean that the command has not run. Any other error is a `Finding`. */
const REFUSAL =
  /^(MOVED|REDIRECT|CLUSTERDOWN|TRYAGAIN|LOADING|BUSY|NOREPLICAS|MASTERDOWN|UNBLOCKED|EXECABORT)\b/;
/** The port of a database closes the connection instead. */
const WRONG_NODE = /^(MOVED|REDIRECT|READONLY|UNBLOCKED)\b/;
const TRANSFER_SCRIPT =
  "redis.call('DECRBY', KEYS[1], ARGV[1]) redis.call('INCRBY', KEYS[2], ARGV[1]) " +
  "return redis.call('RPUSH', KEYS[3], ARGV[2])";
/** A client's longest pause between operations. */
const PAUSE_MS = 120;
const READ_LENGTH = 20;

const transaction = (...commands: Command[]): Command[] => [['MULTI'], ...commands, ['EXEC']];

type Result =
  | { readonly outcome: 'acknowledged'; readonly reply: RespValue; readonly witness: Witness }
  | { readonly outcome: 'refused' | 'unknown'; readonly reason: string };

/** How a client of a group finds the primary. */
const ROUTES = ['redirect', 'sentinel', 'failover-port'] as const;

/** A client that uses one node until that node redirects it or fails. It never retries a command. */
class Client {
  #connection: RespClient | undefined;
  readonly #route: (typeof ROUTES)[number] | 'database-port' | undefined;

  /**
   * A client with a `home` node is subject to that node's partitions, and gives up on a slow reply. A client
   * without one reaches every node, and reports a slow reply as a hang.
   */
  constructor(
    private readonly cluster: Cluster,
    private readonly random: Random,
    private readonly database: number,
    public node: Node,
    readonly home: Node | undefined,
  ) {
    if (isWholeDatabase(cluster.plan.firstWhole, database) && random.chance(0.5))
      this.#route = 'database-port';
    else this.#route = cluster.isGroup ? random.pick(ROUTES) : undefined;
  }

  /** Sends the commands, followed by WAIT if `confirm` is set. Returns the result of the last command. */
  async send(commands: readonly Command[], confirm: boolean): Promise<Result> {
    const connection = await this.#connect();
    if (connection === undefined) return { outcome: 'refused', reason: 'no connection' };
    const { node } = this;
    const { plan } = this.cluster;
    const sentAt = Date.now();
    const pending = connection.pipeline(commands);
    const confirmed = confirm && connection.send(...confirmation(plan, 200)).catch(() => undefined);
    let replies: RespValue[];
    try {
      replies = await pending;
    } catch (error) {
      if (!isDisconnection(error) && (this.home === undefined || !`${error}`.includes('no reply')))
        throw new Finding(`${node.name}: ${commands.map(([name]) => name).join(' ')}: ${error}`);
      this.#moveTo(undefined);
      return { outcome: 'unknown', reason: `${node.name}: ${error}` };
    }
    const witness = { node, sentAt, confirmed: isConfirmed(plan, await confirmed) };
    const reply = replies.at(-1)!;
    const errors = replies.flat().filter((item) => item instanceof RespError);
    if (errors.length === 0) return { outcome: 'acknowledged', reply, witness };
    const servers = this.#port === PORT ? [node] : this.cluster.hosts;
    const isMisdirected =
      this.#route === 'database-port' &&
      errors.some(({ message }) => WRONG_NODE.test(asRedirection(message)));
    const isRefusal = ({ message }: RespError) =>
      REFUSAL.test(asRedirection(message)) ||
      // Under gossip, a replica redirects writes from the moment of its demotion.
      (this.cluster.settings.mode !== 'default' && message.startsWith('READONLY')) ||
      (servers.some(({ hasHadFullDisk }) => hasHadFullDisk) && message.startsWith('MISCONF'));
    if (!(reply instanceof RespError) || !errors.every(isRefusal) || isMisdirected)
      throw new Finding(`${node.name}: ${JSON.stringify(commands)} got ${JSON.stringify(replies)}`);
    const reason = asRedirection(errors[0]!.message);
    const owner = this.cluster.nodesAndGuests.find(({ address }) => reason.endsWith(` ${address}:${PORT}`));
    if (owner !== undefined || this.random.chance(0.2)) this.#moveTo(owner);
    return { outcome: 'refused', reason: `${node.name}: ${reason}` };
  }

  close(): void {
    // Reset the connection, so that data delayed by a partition is never delivered.
    if (this.#connection?.socket.destroyed === false) this.#connection.socket.resetAndDestroy();
    this.#connection = undefined;
  }

  get #port(): number {
    if (this.#route === 'database-port') return portOfDatabase(this.database);
    return this.#route === 'failover-port' ? FAILOVER_PORT : PORT;
  }

  #moveTo(node: Node | undefined): void {
    this.close();
    this.node = node ?? this.random.pick(this.cluster.nodesAndGuests);
  }

  async #connect(): Promise<RespClient | undefined> {
    if (this.#connection !== undefined) return this.#connection;
    try {
      if (this.#route === 'sentinel') await this.#askForPrimary();
      const connection = await this.#open(this.#port);
      if (this.#route === 'redirect') await connection.send('CLIENT', 'CAPA', 'redirect');
      if ((await connection.send('SELECT', this.database)) === 'OK') return connection;
    } catch {
      // The node is down or cut off.
    }
    this.#moveTo(undefined);
    return undefined;
  }

  async #open(port: number): Promise<RespClient> {
    const { plan, settings } = this.cluster;
    this.#connection = await RespClient.connect({
      host: this.node.address,
      port,
      ...(this.home && { localAddress: clientAddress(this.home.host) }),
      timeoutMs: this.home ? 2 * plan.nodeTimeoutMs : settings.patienceMs,
    });
    return this.#connection;
  }

  async #askForPrimary(): Promise<void> {
    const address = await (await this.#open(PORT)).send('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', GROUP_NAME);
    this.#moveTo(this.cluster.nodesAndGuests.find((node) => `${address}` === `${node.address},${PORT}`));
  }
}

export class Workload {
  readonly history: History;
  readonly #log: string;
  readonly #queue: string;
  readonly #accounts: string[];
  readonly #lines: string[] = [];
  /** The length of the slot's log (history.ts), as of the last reply that reported it. */
  #length = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly random: Random,
    private readonly counts: Counts,
    readonly tag: string,
    readonly slot: number,
    readonly database: number,
  ) {
    this.history = new History(tag);
    this.#log = `{${tag}}log`;
    this.#queue = `{${tag}}queue`;
    this.#accounts = Array.from({ length: ACCOUNTS }, (_, i) => `{${tag}}account${i}`);
  }

  /**
   * Runs four clients until `stop`: a writer and a reader on the owner's host, a writer that reaches every node, and a
   * consumer at a random location.
   */
  async run(owner: Node, stop: AbortSignal): Promise<void> {
    const { cluster, random } = this;
    const repeat = async (home: Node | undefined, operate: (client: Client) => Promise<void>) => {
      const client = new Client(cluster, random, this.database, owner, home);
      while (!stop.aborted) {
        await operate(client);
        await sleep(random.int(0, PAUSE_MS));
      }
      client.close();
    };
    await Promise.all([
      repeat(owner, (client) => this.#operate(client)),
      repeat(owner, (client) => this.#readKey(client)),
      repeat(undefined, (client) => this.#operate(client)),
      repeat(random.pick([undefined, owner, random.pick(cluster.nodes)]), (client) => this.#pop(client)),
    ]);
  }

  async readData({ name, process }: Node): Promise<SlotData> {
    await process.call('SELECT', this.database);
    const replies = await process.control.pipeline(
      transaction(['LRANGE', this.#log, 0, -1], ['LRANGE', this.#queue, 0, -1], ['MGET', ...this.#accounts]),
    );
    const error = replies.flat().find((reply) => reply instanceof RespError);
    if (error) throw new Error(`${name} does not serve ${this.tag}: ${error.message}`);
    const [log, queue, balances] = replies.at(-1) as [string[], string[], (string | null)[]];
    return { log, queue, balances: balances.map(Number) };
  }

  saveHistory(): void {
    appendFileSync(join(this.cluster.settings.directory, `history-${this.tag}.txt`), this.#lines.join(''));
  }

  #operate(client: Client): Promise<void> {
    const { random } = this;
    const value = `${this.tag}-${this.history.writes.size}`;
    const append = ['RPUSH', this.#log, value];
    const kind = random.pick(['append', 'append', 'transaction', 'script', 'push', 'read', 'read'] as const);
    if (kind === 'read') return this.#read(client);
    if (kind === 'append') return this.#write(client, kind, { value }, [append]);
    if (kind === 'push')
      return this.#write(
        client,
        kind,
        { value, pushes: true },
        transaction(['RPUSH', this.#queue, value], this.#changeDocument(), append),
      );
    const from = random.int(0, ACCOUNTS - 1);
    const to = (from + random.int(1, ACCOUNTS - 1)) % ACCOUNTS;
    const amount = random.int(1, 1000);
    const [source, target] = [this.#accounts[from]!, this.#accounts[to]!];
    const commands =
      kind === 'script'
        ? [['EVAL', TRANSFER_SCRIPT, 3, source, target, this.#log, amount, value]]
        : transaction(['DECRBY', source, amount], ['INCRBY', target, amount], append);
    return this.#write(client, kind, { value, transfer: { from, to, amount } }, commands);
  }

  /** For searches.ts. */
  #changeDocument(): Command {
    const count = this.history.writes.size;
    return ['HSET', `{${this.tag}}document${count % 16}`, 'f0', `t${count % 3}`, 'f1', count + 1];
  }

  async #write(
    client: Client,
    kind: string,
    effect: Omit<Write, 'sentAt' | 'outcome'>,
    commands: readonly Command[],
  ): Promise<void> {
    const write: Write = { ...effect, sentAt: Date.now(), outcome: 'unknown' };
    this.history.writes.set(write.value, write);
    const result = await this.#change(client, `${kind} ${write.value}`, commands);
    write.outcome = result.outcome;
    if (result.outcome !== 'acknowledged') return;
    write.acknowledgedAt = Date.now();
    this.#length = Number([result.reply].flat().at(-1));
    this.history.sightings.push({ ...result.witness, start: this.#length - 1, values: [write.value] });
  }

  async #pop(client: Client): Promise<void> {
    const result = await this.#change(client, 'pop', [['BLPOP', this.#queue, 0.5]]);
    if (result.outcome === 'unknown') this.history.unknownPops++;
    if (result.outcome === 'acknowledged' && result.reply !== null)
      this.history.pops.push({ ...result.witness, value: (result.reply as string[])[1]! });
  }

  async #read(client: Client): Promise<void> {
    const start = Math.max(0, this.#length - READ_LENGTH);
    const commands = transaction(['LRANGE', this.#log, start, -1], ['MGET', ...this.#accounts]);
    const result = await client.send(commands, false);
    this.#note(`read from ${start}`, result);
    if (result.outcome !== 'acknowledged') return;
    this.counts.reads++;
    const [values, balances] = result.reply as [string[], (string | null)[]];
    if (balances.reduce((sum, balance) => sum + Number(balance), 0) !== 0)
      throw new Finding(
        `${this.tag}: ${client.node.name} shows half a transfer: the balances are ${balances}`,
      );
    this.history.sightings.push({ ...result.witness, start, values });
  }

  /** Unlike a transaction, this read is answered at once if its key has no uncommitted change. */
  async #readKey(client: Client): Promise<void> {
    const start = Math.max(0, this.#length - READ_LENGTH);
    const result = await client.send([['LRANGE', this.#log, start, -1]], false);
    this.#note(`key read from ${start}`, result);
    if (result.outcome !== 'acknowledged') return;
    this.counts.reads++;
    this.history.sightings.push({ ...result.witness, start, values: result.reply as string[] });
  }

  async #change(client: Client, what: string, commands: readonly Command[]): Promise<Result> {
    const { mode } = this.cluster.settings;
    const confirm = mode === 'valkey' || (mode === 'default' && this.random.chance(0.3));
    let result = await client.send(commands, confirm);
    if (mode === 'valkey' && result.outcome === 'acknowledged' && !result.witness.confirmed)
      result = { outcome: 'unknown', reason: 'not confirmed' };
    if (result.outcome !== 'acknowledged' || result.reply !== null) this.counts[result.outcome]++;
    this.#note(what, result);
    return result;
  }

  #note(what: string, result: Result): void {
    const detail =
      result.outcome === 'acknowledged'
        ? `n${result.witness.node!.host}${result.witness.confirmed ? ', confirmed' : ''}: ${JSON.stringify(result.reply)}`
        : result.reason;
    this.#lines.push(`${new Date().toISOString().slice(11, 23)} ${what}: ${result.outcome}, ${detail}\n`);
  }
}
