/**
 * A child process that writes to migrating slots. It follows MOVED, records the last acknowledged value of
 * every key, and verifies them afterwards. It reads one JSON request per line from stdin and writes one JSON
 * answer per line to stdout.
 */
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { encode } from '../../servers/resp.js';
import { Latencies } from './latencies.js';

/** A key is `{tag}number`; the tags hash to the migrating slots. */
export interface Keys {
  ports: [number, number];
  tags: string[];
  perTag: number;
  valueBytes: number;
  /** The number of collections of each type per tag, in addition to the strings. */
  collections: number;
}

export type Order =
  | ({ order: 'fill' } & Keys)
  | { order: 'start'; connections: number; depth: number; rate: number }
  | { order: 'stop' }
  | { order: 'verify' };

export interface LoadStats {
  acknowledged: number;
  seconds: number;
  p99Ms: number;
  /** The longest that any connection waited for its next acknowledgement. */
  gapMs: number;
  /** The longest stall of this process itself, which may account for part of gapMs. */
  stallMs: number;
  /** The error that stopped the writers, or null. */
  failure: string | null;
}

/** How long to wait for outstanding replies after the load stops: an overloaded server has a backlog. */
const LATE_MS = 120_000;
const BATCH = 64;
const ELEMENTS = 20;

const command = (...words: string[]) => encode(words);

let keys: Keys;
/** Indexed by key: the sequence number of its last acknowledged value. */
let acknowledged: Uint32Array;
let padding = '';

const nameOf = (key: number) => `{${keys.tags[key % keys.tags.length]}}${Math.floor(key / keys.tags.length)}`;
const textOf = (number: number) => `${String(number).padStart(10, '0')}${padding}`;
const setCommand = (key: number, number: number) => command('SET', nameOf(key), textOf(number));

function open(port: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true }, () => resolve(socket));
    socket.once('error', reject);
  });
}

/**
 * Calls `take` for every CRLF-terminated line. This is cheaper than ReplyReader, whose parsing time would
 * count as latency.
 */
function lines(socket: Socket, take: (line: string) => void): void {
  let rest = '';
  socket.on('data', (chunk) => {
    const text = rest + chunk.toString('latin1');
    let at = 0;
    for (let end = text.indexOf('\r\n'); end >= 0; end = text.indexOf('\r\n', at)) {
      take(text.slice(at, end));
      at = end + 2;
    }
    rest = text.slice(at);
  });
}

async function fill(): Promise<void> {
  const socket = await open(keys.ports[0]);
  let inFlight = 0;
  let wake: (() => void) | null = null;
  let failure: string | null = null;
  lines(socket, (line) => {
    if (line.startsWith('-')) failure = line;
    if (--inFlight < 2000) wake?.();
  });
  const send = async (text: string, replies: number) => {
    inFlight += replies;
    socket.write(text);
    while (inFlight >= 4000) {
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
  };
  const total = acknowledged.length;
  for (let key = 0; key < total; key += BATCH) {
    const until = Math.min(total, key + BATCH);
    let text = '';
    for (let k = key; k < until; k++) text += setCommand(k, 0);
    await send(text, until - key);
  }
  const many = Array.from({ length: ELEMENTS }, (_, i) => `element:${i}`);
  for (const tag of keys.tags) {
    for (let i = 0; i < keys.collections; i++) {
      const text = [
        command('HSET', `{${tag}}h${i}`, ...many.flatMap((m) => [m, `value of ${m}`])),
        command('RPUSH', `{${tag}}l${i}`, ...many),
        command('SADD', `{${tag}}s${i}`, ...many),
        command('ZADD', `{${tag}}z${i}`, ...many.flatMap((m, at) => [`${at}`, m])),
      ];
      await send(text.join(''), text.length);
    }
  }
  while (inFlight > 0) {
    await new Promise<void>((resolve) => {
      wake = resolve;
    });
  }
  socket.destroy();
  if (failure !== null) throw new Error(failure);
}

/** One client. It writes to the node that it believes owns the slots, and resends after MOVED. */
class Writer {
  readonly #sockets: Socket[] = [];
  /** For each node, the writes in flight as [key, sequence number, scheduled time], oldest first. */
  readonly #open: [number, number, number][][] = [[], []];
  /** The node that owns the slots, according to the last MOVED. */
  static owner = 0;
  static failure: string | null = null;
  static count = 0;
  #lastReply = 0;
  #next = 1;

  constructor(
    readonly index: number,
    readonly of: number,
    readonly latencies: Latencies,
    /** Receives the ms since the last acknowledgement, or since the first write after an idle period. */
    readonly gap: (ms: number) => void,
    readonly answered: (writer: Writer) => void,
  ) {}

  async connect(): Promise<void> {
    for (const [node, port] of keys.ports.entries()) {
      const socket = await open(port);
      lines(socket, (line) => this.#take(node, line));
      socket.on('close', () => {
        if (running !== null) Writer.failure ??= 'a connection was closed';
      });
      this.#sockets.push(socket);
    }
  }

  get inFlight(): number {
    return this.#open[0]!.length + this.#open[1]!.length;
  }

  /** `due` is the scheduled send time, on the performance.now() clock. */
  send(count: number, due: number): void {
    if (this.inFlight === 0) this.#lastReply = performance.now();
    let text = '';
    const node = Writer.owner;
    const mine = Math.floor((acknowledged.length - 1 - this.index) / this.of) + 1;
    for (let i = 0; i < count; i++) {
      const key = this.index + this.of * Math.floor(Math.random() * mine);
      const number = this.#next++;
      text += setCommand(key, number);
      this.#open[node]!.push([key, number, due]);
    }
    this.#sockets[node]!.write(text, 'latin1');
  }

  #take(node: number, line: string): void {
    const entry = this.#open[node]!.shift()!;
    const [key, number, due] = entry;
    if (line === '+OK') {
      const now = performance.now();
      this.gap(now - this.#lastReply);
      this.#lastReply = now;
      acknowledged[key] = number;
      Writer.count++;
      this.latencies.add(now - due);
      this.answered(this);
    } else if (line.startsWith('-MOVED ')) {
      const to = Number(line.slice(line.lastIndexOf(':') + 1)) === keys.ports[0] ? 0 : 1;
      Writer.owner = to;
      this.#open[to]!.push(entry);
      this.#sockets[to]!.write(setCommand(key, number), 'latin1');
    } else {
      Writer.failure ??= line;
    }
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

interface Running {
  writers: Writer[];
  timer: NodeJS.Timeout;
  began: number;
  gapMs: number;
  stallMs: number;
  latencies: Latencies;
  stopping: boolean;
}
let running: Running | null = null;

async function start(connections: number, depth: number, rate: number): Promise<void> {
  const latencies = new Latencies();
  Writer.failure = null;
  Writer.count = 0;
  const gap = (ms: number) => {
    if (running !== null && ms > running.gapMs) running.gapMs = ms;
  };
  const answered = (writer: Writer) => {
    if (rate === 0 && running?.stopping === false && writer.inFlight <= depth / 2) {
      writer.send(depth - writer.inFlight, performance.now());
    }
  };
  const writers = Array.from(
    { length: connections },
    (_, i) => new Writer(i, connections, latencies, gap, answered),
  );
  await Promise.all(writers.map((writer) => writer.connect()));
  const began = performance.now();
  let last = began;
  let sent = 0;
  let turn = 0;
  const timer = setInterval(() => {
    const now = performance.now();
    if (running === null || running.stopping) return;
    running.stallMs = Math.max(running.stallMs, now - last);
    last = now;
    // Open loop: send on schedule, without waiting for earlier replies.
    const due = Math.floor(((now - began) / 1000) * rate);
    while (sent < due) {
      const count = Math.min(8, due - sent);
      writers[turn++ % connections]!.send(count, began + (sent / rate) * 1000);
      sent += count;
    }
  }, 1);
  running = { writers, timer, began, gapMs: 0, stallMs: 0, latencies, stopping: false };
  if (rate === 0) for (const writer of writers) writer.send(depth, performance.now());
}

async function stop(): Promise<LoadStats> {
  const { writers, timer, began, latencies } = running!;
  running!.stopping = true;
  const seconds = (performance.now() - began) / 1000;
  const { gapMs, stallMs } = running!;
  const deadline = performance.now() + LATE_MS;
  while (writers.some((writer) => writer.inFlight > 0) && Writer.failure === null) {
    if (performance.now() > deadline) Writer.failure = `writes went unanswered for ${LATE_MS / 1000} s`;
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  clearInterval(timer);
  running = null;
  for (const writer of writers) writer.close();
  const { count, failure } = Writer;
  return {
    acknowledged: count,
    seconds,
    p99Ms: latencies.percentile(99),
    gapMs,
    stallMs,
    failure,
  };
}

/** Counts the keys that do not hold their last acknowledged value. */
async function verify(): Promise<number> {
  const socket = await open(keys.ports[Writer.owner]!);
  let wrong = 0;
  let at = 0;
  await new Promise<void>((resolve, reject) => {
    const total = acknowledged.length;
    let sent = 0;
    const more = () => {
      let text = '';
      for (; sent < total && sent - at < 2000; sent++) {
        text += command('GETRANGE', nameOf(sent), '0', '9');
      }
      if (text !== '') socket.write(text, 'latin1');
    };
    let length = true;
    lines(socket, (line) => {
      if (line.startsWith('-')) {
        reject(new Error(line));
        return;
      }
      // Lines alternate between a bulk string's length and its value.
      length = !length;
      if (!length) return;
      if (Number(line) !== acknowledged[at]) wrong++;
      at++;
      if (at === total) resolve();
      else if (sent - at < 1000) more();
    });
    more();
  });
  socket.destroy();
  return wrong;
}

async function handleOrder(order: Order): Promise<unknown> {
  switch (order.order) {
    case 'fill':
      keys = order;
      acknowledged = new Uint32Array(order.tags.length * order.perTag);
      padding = 'x'.repeat(order.valueBytes - 10);
      Writer.owner = 0;
      return fill();
    case 'start':
      return start(order.connections, order.depth, order.rate);
    case 'stop':
      return stop();
    case 'verify':
      return verify();
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  let answer: unknown;
  try {
    answer = { result: (await handleOrder(JSON.parse(line) as Order)) ?? null };
  } catch (error) {
    answer = { error: error instanceof Error ? error.message : String(error) };
  }
  process.stdout.write(`${JSON.stringify(answer)}\n`);
}
