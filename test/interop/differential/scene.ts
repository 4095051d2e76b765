/**
 * Scenes: several clients at once, on both servers. A step is one pipeline of one client. All its effects (its replies, messages
 * and invalidations to others, replies to blocked clients, closed connections) are awaited and compared before the next step, byte
 * for byte and in order.
 * Counting replies does not work, because a step may block and a push looks like a reply in RESP2. Instead, CLIENT LIST shows each
 * client's input and output byte counts, whether it is blocked, and its progress. Once the server has read all bytes of the acting
 * client and has nothing left to run for it, a second CLIENT LIST in a later loop iteration is final: every byte that it counts has
 * been written.
 */
import { connect, type Socket } from 'node:net';
import { Connection, type Endpoint } from './connection.js';
import { clientLineFields, equalIgnoringProse, type RuleName, rules } from './explained.js';
import type { Episode } from './grammar/pattern.js';
import type { Command, Mismatch, Sides } from './pair.js';
import { encode, FrameScanner, formatBytes, formatCommand, parseReply, type Reply, text } from './resp.js';

export interface SceneStep {
  readonly client: number;
  readonly commands: readonly Command[];
  /** The step blocks briefly and times out by itself, so wait for its replies, not for the blocked state. */
  readonly brief?: true;
  /** Milliseconds to wait after the step, so that a key that it set expires. */
  readonly pause?: number;
}

export interface SceneOptions {
  readonly name: string;
  readonly clients: number;
  readonly steps: readonly SceneStep[];
  readonly needs: readonly string[];
  /** Keys that are deleted in the end, since they expire. */
  readonly expiring?: readonly string[];
}

const TIMEOUT_MS = 15_000;
const FIRST_SIZE = 1 << 14;
const DATABASES = 16;

/** An argument that stands for the id of a client of the scene, which differs from server to server. */
export const idOf = (client: number): string => `<the id of client ${client}>`;
const ID_ARGUMENT = /^<the id of client (\d+)>$/;

/** One client's connection to one server. Buffers the received bytes until they are taken. */
class SceneClient {
  private buffer: Buffer = Buffer.allocUnsafeSlow(FIRST_SIZE);
  private filled = 0;
  private looked = 0;
  private dropped = 0;
  private wake: (() => void) | null = null;
  id = '';
  /** Bytes sent. */
  sent = 0;
  closed = false;

  private constructor(private readonly socket: Socket) {}

  static async open(endpoint: Endpoint): Promise<SceneClient> {
    const socket = await new Promise<Socket>((resolve, reject) => {
      const opened = connect({ host: endpoint.host, port: endpoint.port, noDelay: true });
      opened.once('error', reject);
      opened.once('connect', () => {
        opened.off('error', reject);
        resolve(opened);
      });
    });
    const client = new SceneClient(socket);
    socket.on('error', () => {});
    socket.on('data', (chunk: Buffer) => client.receive(chunk));
    socket.on('close', () => {
      client.closed = true;
      client.wake?.();
    });
    client.write(encode(['CLIENT', 'ID']));
    await client.until(() => client.filled > 3 && client.buffer[client.filled - 1] === 10);
    client.id = text(parseReply(client.take()));
    return client;
  }

  private receive(chunk: Buffer): void {
    if (this.looked === this.filled) {
      this.dropped += this.filled;
      this.looked = this.filled = 0;
    }
    if (this.filled + chunk.length > this.buffer.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(this.buffer.length * 2, this.filled + chunk.length));
      this.buffer.copy(grown, 0, 0, this.filled);
      this.buffer = grown;
    }
    chunk.copy(this.buffer, this.filled);
    this.filled += chunk.length;
    this.wake?.();
  }

  write(bytes: string): void {
    this.sent += bytes.length;
    this.socket.write(bytes, 'latin1');
  }

  /** Bytes received since the beginning. */
  get received(): number {
    return this.dropped + this.filled;
  }

  async until(met: () => boolean): Promise<boolean> {
    if (met()) return true;
    const deadline = setTimeout(() => this.wake?.(), TIMEOUT_MS);
    const end = Date.now() + TIMEOUT_MS - 1;
    try {
      while (!met()) {
        if (Date.now() >= end) return false;
        await new Promise<void>((resolve) => {
          this.wake = resolve;
        });
      }
      return true;
    } finally {
      clearTimeout(deadline);
      this.wake = null;
    }
  }

  /** The bytes received since the last call; valid until more arrive. */
  take(): Buffer {
    const from = this.looked;
    this.looked = this.filled;
    return this.buffer.subarray(from, this.filled);
  }

  close(): void {
    this.socket.destroy();
  }
}

/** One side of a scene: all clients on one server, and the connection that queries their state. */
class Stage {
  readonly ids = new Map<string, number>();

  private constructor(
    readonly clients: readonly SceneClient[],
    private readonly control: Connection,
  ) {
    clients.forEach(({ id }, index) => {
      this.ids.set(id, index);
    });
  }

  static async open(endpoint: Endpoint, clients: number): Promise<Stage> {
    const control = await Connection.open(endpoint);
    const opened: SceneClient[] = [];
    // Connect one at a time, so that the ids are in order.
    for (let i = 0; i < clients; i++) opened.push(await SceneClient.open(endpoint));
    await control.call('DEBUG', 'SET-ACTIVE-EXPIRE', '0');
    return new Stage(opened, control);
  }

  /** The fields of every client that is still there, by its number in the scene. */
  async clientFields(): Promise<Map<number, Map<string, string>>> {
    const list = text(await this.control.call('CLIENT', 'LIST', 'ID', ...this.clients.map(({ id }) => id)));
    const seen = new Map<number, Map<string, string>>();
    for (const line of list.split('\n')) {
      if (line === '') continue;
      const fields = clientLineFields(line);
      const index = this.ids.get(fields.get('id')!);
      if (index !== undefined) seen.set(index, fields);
    }
    return seen;
  }

  /** Sends a step and waits until all its effects have happened. */
  async act(step: SceneStep): Promise<Map<number, Map<string, string>>> {
    const actor = this.clients[step.client]!;
    const expected = actor.received + 1;
    const before = step.commands.some(({ args }) => STRING_READ.test(args[0] ?? ''))
      ? (await this.clientFields()).get(step.client)
      : undefined;
    actor.write(step.commands.map(({ args }) => encode(this.arguments(args))).join(''));
    if (step.brief && !(await actor.until(() => actor.received >= expected || actor.closed))) {
      throw new Error('no reply to a command that waits for a moment');
    }
    const deadline = Date.now() + TIMEOUT_MS;
    for (;;) {
      const state = (await this.clientFields()).get(step.client);
      if (state === undefined) break;
      const read = Number(state.get('tot-net-in')) >= actor.sent;
      const blocked = state.get('flags')!.includes('b');
      const waitsForDisk = blocked && before !== undefined && hasNotBegun(step, before, state);
      if (read && !waitsForDisk && (blocked || Number(state.get('qbuf')) === 0)) break;
      if (Date.now() > deadline) throw new Error('a step is not read to its end');
    }
    if (step.pause !== undefined) await new Promise((resolve) => setTimeout(resolve, step.pause));
    const seen = await this.clientFields();
    await this.collect(seen);
    return seen;
  }

  /** Waits for the bytes that the server reports as sent, and for EOF on the connections that it has closed. */
  private async collect(seen: Map<number, Map<string, string>>): Promise<void> {
    for (let i = 0; i < this.clients.length; i++) {
      const client = this.clients[i]!;
      const state = seen.get(i);
      const due = state === undefined ? 0 : Number(state.get('tot-net-out'));
      const met = state === undefined ? () => client.closed : () => client.received >= due || client.closed;
      if (!(await client.until(met))) throw new Error(`client ${i} did not get what was sent to it`);
    }
  }

  private arguments(args: readonly string[]): string[] {
    return args.map((arg) => {
      const id = ID_ARGUMENT.exec(arg);
      return id === null ? arg : this.clients[Number(id[1])]!.id;
    });
  }

  async close(expiring: readonly string[]): Promise<void> {
    for (const client of this.clients) client.close();
    try {
      if (expiring.length > 0) {
        const commands = Array.from({ length: DATABASES }, (_, database) => [
          ['SELECT', String(database)],
          ['DEL', ...expiring],
        ]).flat();
        await this.control.exchange([commands.map(encode).join('')], commands.length);
      }
      await this.control.call('DEBUG', 'SET-ACTIVE-EXPIRE', '1');
    } finally {
      this.control.close();
    }
  }
}

function framesOf(bytes: Buffer): Buffer[] {
  const scanner = new FrameScanner();
  scanner.scan(bytes, bytes.length);
  const ends = [...scanner.ends, ...scanner.pushes.map(({ end }) => end)].sort((a, b) => a - b);
  const frames = ends.map((end, i) => bytes.subarray(i === 0 ? 0 : ends[i - 1]!, end));
  if (scanner.consumed < bytes.length) frames.push(bytes.subarray(scanner.consumed));
  return frames;
}

const PATTERN_MESSAGE = /^[*>]4\r\n\$8\r\npmessage\r\n\$(\d+)\r\n/;

/**
 * A client whose patterns match a message several times receives it once per pattern, in an order that
 * depends on the hash seed. Sorts each such run of frames.
 */
function sortedRuns(frames: Buffer[]): Buffer[] {
  // The part of a pmessage frame after the pattern: its channel and message.
  const rest = (frame: Buffer): string | null => {
    const match = PATTERN_MESSAGE.exec(frame.toString('latin1', 0, 40));
    return match === null ? null : frame.toString('latin1', match[0].length + Number(match[1]));
  };
  const sorted: Buffer[] = [];
  let run: Buffer[] = [];
  let common: string | null = null;
  for (const frame of frames) {
    const own = rest(frame);
    if (own === null || own !== common) {
      sorted.push(...run.sort(Buffer.compare));
      run = [];
      common = own;
    }
    run.push(frame);
  }
  return [...sorted, ...run.sort(Buffer.compare)];
}

/** Replaces client ids by their numbers in the scene, and removes time and address from MONITOR lines. */
function masked(reply: Reply, ids: ReadonlyMap<string, number>): Reply {
  if (Array.isArray(reply.value))
    return { type: reply.type, value: reply.value.map((item) => masked(item, ids)) };
  if (reply.value === null) return reply;
  if (reply.type === '$' && /^9\.\d\.\d$/.test(reply.value)) return { type: '$', value: 'a version' };
  if (reply.type === ':' && ids.has(reply.value))
    return { type: ':', value: `client ${ids.get(reply.value)}` };
  if (reply.type === '+') {
    const line = reply.value.replace(/^\d+\.\d{6} \[(\d+) [^\]]*\]/, '[$1]');
    const shown = (id: string): string => (ids.has(id) ? `client ${ids.get(id)}` : id);
    return { type: '+', value: line.replace(/"(\d+)"/g, (_, id: string) => `"${shown(id)}"`) };
  }
  return reply;
}

/**
 * Whether two frames count as equal. Frames are not matched to commands, so any of the step's rules
 * (explained.ts) may explain a difference.
 */
function alike(a: Buffer, b: Buffer, stages: PerSide<Stage>, allowed: ReadonlySet<RuleName>): boolean {
  if (a.equals(b) || equalIgnoringProse(a, b)) return true;
  // An argument in a MONITOR line may equal the id of a client on one server only.
  const withNumbers = (frame: Buffer): string => JSON.stringify(masked(parseReply(frame), new Map()));
  if (withNumbers(a) === withNumbers(b)) return true;
  const [x, y] = [masked(parseReply(a), stages.subject.ids), masked(parseReply(b), stages.reference.ids)];
  if (JSON.stringify(x) === JSON.stringify(y)) return true;
  for (const name of allowed) if (rules[name].same(x, y)) return true;
  return false;
}

const STRING_READ = /^(m?get|getrange|substr|getbit|bitcount|bitpos|bitfield_ro|lcs|dump)$/i;

/** A client that waits for a tier's disk shows as blocked, but none of the step's commands has become its last one. */
function hasNotBegun(step: SceneStep, before: Map<string, string>, now: Map<string, string>): boolean {
  if (
    before.get('flags')!.includes('b') ||
    ['cmd', 'tot-cmds'].some((field) => before.get(field) !== now.get(field))
  )
    return false;
  const first = step.commands[0]!.args[0]!.toLowerCase();
  return STRING_READ.test(first) || first !== now.get('cmd');
}

interface PerSide<T> {
  readonly subject: T;
  readonly reference: T;
}

/** Fields of CLIENT LIST that both servers must agree on. */
const COMPARED = [
  ...['name', 'flags', 'capa', 'db', 'sub', 'psub', 'ssub', 'multi', 'watch', 'cmd', 'user', 'resp'],
  ...['lib-name', 'lib-ver', 'tot-cmds'],
];

function compareStates(
  stages: PerSide<Stage>,
  seen: PerSide<Map<number, Map<string, string>>>,
): Mismatch | null {
  for (let i = 0; i < stages.subject.clients.length; i++) {
    const [a, b] = [seen.subject.get(i), seen.reference.get(i)];
    if (a === undefined || b === undefined) {
      if (a === b) continue;
      const shown = (state: unknown): string => `client ${i} is ${state === undefined ? 'closed' : 'open'}`;
      return { index: -1, subject: shown(a), reference: shown(b) };
    }
    for (const field of COMPARED) {
      if (a.get(field) === b.get(field)) continue;
      const shown = (state: Map<string, string>): string => `client ${i}: ${field}=${state.get(field)}`;
      return { index: -1, subject: shown(a), reference: shown(b) };
    }
    const target = (stage: Stage, state: Map<string, string>): string => {
      const id = state.get('redir')!;
      return stage.ids.has(id) ? `client ${stage.ids.get(id)}` : id;
    };
    const [x, y] = [target(stages.subject, a), target(stages.reference, b)];
    if (x !== y)
      return { index: -1, subject: `client ${i}: redir=${x}`, reference: `client ${i}: redir=${y}` };
  }
  return null;
}

const rulesOf = (steps: readonly SceneStep[]): RuleName[] =>
  steps.flatMap(({ commands }) => commands.flatMap(({ rule }) => (rule === undefined ? [] : [rule])));

/**
 * The rules that apply to step `i`. EXEC's reply contains the replies of the queued commands, so their rules
 * apply too.
 */
const rulesAt = (steps: readonly SceneStep[], i: number): ReadonlySet<RuleName> => {
  const step = steps[i]!;
  const executes = step.commands.some(({ args }) => args[0] === 'EXEC');
  return new Set(rulesOf(executes ? steps.slice(0, i + 1).filter((s) => s.client === step.client) : [step]));
};

function compareBytes(stages: PerSide<Stage>, allowed: ReadonlySet<RuleName>): Mismatch | null {
  for (let i = 0; i < stages.subject.clients.length; i++) {
    const [a, b] = [stages.subject.clients[i]!.take(), stages.reference.clients[i]!.take()];
    if (a.equals(b)) continue;
    const [ours, theirs] = [sortedRuns(framesOf(a)), sortedRuns(framesOf(b))];
    for (let k = 0; k < Math.max(ours.length, theirs.length); k++) {
      const [x, y] = [ours[k], theirs[k]];
      if (x !== undefined && y !== undefined && alike(x, y, stages, allowed)) continue;
      const shown = (frame: Buffer | undefined): string =>
        `client ${i} gets ${frame === undefined ? 'nothing' : formatBytes(frame)}`;
      return { index: -1, subject: shown(x), reference: shown(y) };
    }
  }
  return null;
}

const shownStep = ({ client, commands, pause }: SceneStep): string => {
  const words = commands.map(({ args }) => formatCommand(args));
  return `(${client}) ${words.join(' ; ')}${pause === undefined ? '' : ` ; wait ${pause} ms`}`;
};

export function scene(options: SceneOptions): Episode {
  const { name, clients, steps, needs, expiring = [] } = options;
  return {
    name,
    needs,
    size: steps.length,
    lines: steps.map(shownStep),
    without: (from, to) => scene({ ...options, steps: [...steps.slice(0, from), ...steps.slice(to)] }),
    run: async (_pair, sides: Sides, note): Promise<Mismatch | null> => {
      const [subject, reference] = await Promise.all([
        Stage.open(sides.subject, clients),
        Stage.open(sides.reference, clients),
      ]);
      const stages = { subject, reference };
      try {
        let state: Map<number, Map<string, string>> | null = null;
        for (let i = 0; i < steps.length; i++) {
          const step = steps[i]!;
          // Skip the step if its client is blocked or closed. Both servers are known to agree on the client's
          // state.
          const actor = state?.get(step.client);
          if (state !== null && (actor === undefined || actor.get('flags')!.includes('b'))) continue;
          const [a, b] = await Promise.all([subject.act(step), reference.act(step)]);
          const mismatch =
            compareBytes(stages, rulesAt(steps, i)) ?? compareStates(stages, { subject: a, reference: b });
          if (mismatch !== null) {
            return {
              index: -1,
              step: i,
              subject: `after ${shownStep(step)}: ${mismatch.subject}`,
              reference: mismatch.reference,
            };
          }
          for (const command of step.commands) note?.(command, '');
          state = a;
        }
        return null;
      } finally {
        await Promise.all([subject.close(expiring), reference.close(expiring)]);
      }
    },
  };
}
