/**
 * Fuzzes a server process with Lua sources. The server must not exit, hang, grow or leak JavaScript error text, and no script may
 * change the environment of other scripts.
 *
 *   npm run build && node scripts/run.mjs test/soak/lua-sources.ts [--seconds 1800] [--seed 1]
 *
 * A script that runs too long is stopped with SCRIPT KILL or, if it has written, with SHUTDOWN NOSAVE and a new server. The exit
 * code is 0 if all checks passed.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Random } from '../interop/differential/random.js';
import { Generator } from '../interop/lua/generator.js';
import { CallGenerator } from '../interop/lua/library-generator.js';
import { programs } from '../interop/lua/programs.js';
import { KvasirProcess } from '../support/kvasir-process.js';
import { infoField } from '../support/replication.js';
import { type RespClient, RespError, type RespValue } from '../support/resp-client.js';
import { SourceMutator } from './source-mutator.js';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '1800' },
    seed: { type: 'string', default: '1' },
  },
});
const seconds = Number(values.seconds);

/** In ms: the wait before SCRIPT KILL, and the time that a killed script may take to end. */
const KILL_WAIT_MS = 200;
const LAST = 15_000;
/** The number of scripts between two checks of the invariants. */
const ROUND = 2000;
/** Tolerated growth of resident memory: V8's heap size fluctuates. */
const GROWTH_BOUND = 64 * 1024 * 1024;
const OPTIONS = ['--busy-reply-threshold', '50', '--maxmemory', '64mb', '--enable-debug-command', 'no'];
/** Text that can only come from JavaScript, not from Lua. */
const JAVASCRIPT =
  /TypeError|ReferenceError|SyntaxError|RangeError|is not a function|is not iterable|Cannot (read|set|convert|mix)|native code|\[object |node:|file:\/\/|\bundefined\b/;

const API = [
  "return server.call('set',KEYS[1],ARGV[1])",
  "return redis.pcall('lpush',KEYS[1],1,2,3)",
  "return {server.call('hset','h','f',1),server.call('hgetall','h')}",
  "server.setresp(3) return server.call('hgetall','h')",
  "return server.pcall('nosuch')",
  "return server.error_reply('MY ERR')",
  "return {ok='fine'}",
  "return {err='bad'}",
  'return {map={a=1},set={b=true},double=1.5}',
  'return server.sha1hex(ARGV[1])',
  "return cjson.encode({1,2,{a='b'}})",
  "return cmsgpack.unpack(cmsgpack.pack({1,'a',{b=2.5}}))",
  "return struct.unpack('>I4',struct.pack('>I4',77))",
  "return string.rep('ab',10)",
  'local t={} for i=1,1000 do t[i]=i end return #t',
  "return string.gsub('hello world','(%w+)','%1 %1')",
  "return string.format('%5.2f %q %x',1.5,'a\\nb',255)",
  "return server.acl_check_cmd('get','k')",
  "server.log(server.LOG_DEBUG,'x')",
];

function text(reply: RespValue): string {
  if (reply instanceof RespError) return `error ${reply.message}`;
  if (Array.isArray(reply)) return `{${reply.map(text).join(',')}}`;
  if (reply instanceof Map) return `map${text([...reply].flat())}`;
  return `${typeof reply} ${reply}`;
}

const seed = Number(values.seed);
const random = new Random(seed);
const generator = new Generator(new Random(seed, 1));
const calls = new CallGenerator(new Random(seed, 2));
const sources = new SourceMutator(random, [...programs, ...API]);
const directory = mkdtempSync(join(tmpdir(), 'kvasir-lua-'));
const failures: string[] = [];

let server: KvasirProcess;
let runner: RespClient;
let watcher: RespClient;
async function begin(): Promise<void> {
  server = await KvasirProcess.start(directory, OPTIONS);
  runner = await server.connect({ timeoutMs: 2 * LAST });
  watcher = await server.connect({ timeoutMs: LAST });
}

const evaluate = (source: string): Promise<RespValue> =>
  runner.send('EVAL', Buffer.from(source, 'latin1'), 1, 'key', 'argument');

const count = { scripts: 0, killed: 0, unkillable: 0 };

/** Stops a long-running script. @returns whether the server had to be shut down */
async function stop(): Promise<boolean> {
  const answer = text(await watcher.send('SCRIPT', 'KILL'));
  if (!answer.includes('UNKILLABLE')) {
    count.killed++;
    return false;
  }
  count.unkillable++;
  watcher.write('SHUTDOWN NOSAVE\r\n');
  const late = setTimeout(() => server.kill('SIGABRT'), LAST);
  const code = await server.exited;
  clearTimeout(late);
  if (code !== 0) throw new Error(`SHUTDOWN NOSAVE: ended with ${server.signal ?? code}`);
  return true;
}

async function attempt(source: string): Promise<void> {
  count.scripts++;
  const reply = evaluate(source).then(text, (error: Error) => error);
  let timer: NodeJS.Timeout | undefined;
  const slow = new Promise<'slow'>((resolve) => {
    timer = setTimeout(resolve, KILL_WAIT_MS, 'slow');
  });
  let result = await Promise.race([reply, slow]);
  clearTimeout(timer);
  if (result === 'slow') {
    if (await stop()) {
      await reply;
      await begin();
      return;
    }
    result = await reply;
  }
  if (result instanceof Error) throw result;
  if (JAVASCRIPT.test(result) && !JAVASCRIPT.test(source))
    failures.push(`${result.slice(0, 300)}\n  of: ${source}`);
  sources.learn(source, result);
}

/** Runs the scripts and returns their results by source. */
async function sample(from: readonly string[]): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  for (const source of from) found.set(source, text(await evaluate(source)));
  return found;
}

async function settledMemory(): Promise<number> {
  await runner.pipeline([['SCRIPT', 'FLUSH', 'SYNC'], ['FLUSHALL'], ['SELECT', 0]]);
  return Number(await infoField(runner, 'used_memory_rss', 'memory'));
}

/** Memory growth: the minimum of the last third of the rounds, less that of the first third. */
class Growth {
  readonly #rounds: number[] = [];

  add(memory: number): void {
    this.#rounds.push(memory);
  }

  get bytes(): number {
    const third = Math.ceil(this.#rounds.length / 3);
    return Math.min(...this.#rounds.slice(-third)) - Math.min(...this.#rounds.slice(0, third));
  }
}

let source = '';
try {
  await begin();
  const first = await sample(programs);
  const again = await sample(programs);
  const stable = new Map([...first].filter(([program, result]) => again.get(program) === result));
  const end = Date.now() + seconds * 1000;
  let growth = new Growth();
  let said = Date.now();
  while (Date.now() < end && failures.length < 10) {
    const begun = server!;
    for (let i = 0; i < ROUND && Date.now() < end; i++) {
      const made = random.int(0, 9);
      source = made === 0 ? generator.program() : made === 1 ? calls.program() : sources.next();
      await attempt(source);
    }
    source = '';
    for (const [program, result] of await sample([...stable.keys()])) {
      if (result !== stable.get(program)) failures.push(`no longer what it was: ${program}\n  ${result}`);
    }
    const memory = await settledMemory();
    if (server! !== begun) growth = new Growth();
    growth.add(memory);
    if (growth.bytes > GROWTH_BOUND) failures.push(`resident memory has grown by ${growth.bytes >> 20} MB`);
    if (Date.now() - said >= 10_000) {
      said = Date.now();
      const left = Math.ceil((end - said) / 1000);
      console.log(`${left} s left, ${JSON.stringify(count)}, ${sources.results} results, ${memory >> 20} MB`);
    }
  }
} catch (error) {
  failures.push(`${error}\n  of: ${source}\n${server!.log.slice(-3000)}`);
}
await server!.kill();
rmSync(directory, { recursive: true, force: true });
console.log(`${JSON.stringify(count)}, ${sources.results} different results`);
for (const failure of failures) console.error(failure);
process.exitCode = failures.length > 0 ? 1 : 0;
