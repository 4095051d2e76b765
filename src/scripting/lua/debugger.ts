/**
 * The script debugger: stops at lines and reads commands from its client. Commands and replies are Valkey's, so `valkey-cli
 * --ldb` works.
 */

import type { RespVersion } from '../../base/reply.js';
import type { ReplyValue } from '../../native/scripts.js';
import { CallFrames } from './call-frames.js';
import { replyText, valueText } from './debug-text.js';
import { messageOf, SCRIPT_NAME } from './engine.js';
import type { DebugFunctions } from './server-api.js';
import { LuaError, type LuaValue, ScriptStopped } from './value.js';

/** The client that controls the debugger. */
export interface DebugClient {
  /** Sends lines of text. */
  sendLines(lines: readonly string[]): void;
  /** Waits for the next command. Returns null if the client has disconnected, 'malformed' on a protocol error. */
  listen(): readonly string[] | 'malformed' | null;
}

/** The debugger's access to the script. */
export interface DebuggedScript {
  /** The source lines, including the `#!` line if there is one. */
  readonly lines: readonly string[];
  global(name: string): LuaValue;
  /** The protocol that the script has chosen. */
  readonly resp: RespVersion;
  call(argv: readonly string[]): ReplyValue;
  /** Throws a LuaError. */
  evaluate(source: string): LuaValue;
}

const MAX_BREAKPOINTS = 64;
const MIN_LENGTH = 60;
const CONTEXT = 5;
const UNKNOWN = '<error> Unknown debugger command or wrong number of arguments.';
const NO_BREAKPOINTS = "No breakpoints set. Use 'b <line>' to add one.";

const HELP = `\
LUA debugger help:
[h]elp               Show this help.
[s]tep               Run the current line and stop again.
[n]ext               The same as step.
[c]ontinue           Run until the next breakpoint.
[l]ist [line] [ctx]  Show the source around a line, or around the current one,
                     and [ctx] lines before and after it (5).
[w]hole              Show all of the source.
[p]rint [var]        Show the value of a local variable, KEYS or ARGV. Without
                     [var]: of all local variables.
[b]reak [line|-line] Add a breakpoint, or remove it (-line), or all (0). Without
                     an argument: show them.
[t]race              Show the call stack.
[e]val <code>        Run some Lua code, which sees globals only.
[v]alkey <cmd>       Run a command; also [r]edis and server.
[max]len [len]       Truncate values and replies to [len] characters (0: no
                     limit). Without [len]: show the current limit.
[a]bort              End the script. In sync mode its changes stay.

Functions that the script may call:
server.debug(...)    Show values.
server.breakpoint()  Stop at the next line.`.split('\n');

/** A debugger command. `run` returns true to resume the script. */
interface Command {
  readonly names: readonly string[];
  /** The minimum and maximum number of arguments. */
  readonly least: number;
  readonly most: number;
  readonly run: (args: readonly string[]) => boolean | undefined;
}

export class Debugger {
  readonly frames = new CallFrames(() => this.#atLine());
  readonly functions: DebugFunctions = {
    breakpoint: () => {
      this.#stopsNext = this.#client !== null;
      return this.#stopsNext;
    },
    debug: (...values: LuaValue[]) => {
      this.#log.push(`<debug> line ${this.#line}: ${values.map((value) => valueText(value)).join(', ')}`);
      return [];
    },
  };
  #log: string[] = [];
  /** Null after the client disconnects. The script then runs to its end. */
  #client: DebugClient | null;
  #isStepping = true;
  /** The script has called breakpoint(). */
  #stopsNext = false;
  readonly #breakpoints = new Set<number>();
  #longest = 256;
  #hasHinted = false;
  /** performance.now() when the script last resumed. */
  #since = performance.now();
  readonly #commands: readonly Command[];

  /** idleTimeoutMs: pauses a script that runs this long without a stop, since it may loop forever. 0 disables that. */
  constructor(
    private readonly script: DebuggedScript,
    client: DebugClient,
    private readonly idleTimeoutMs: number,
  ) {
    this.#client = client;
    const command = (names: string, least: number, most: number, run: Command['run']): Command => ({
      names: names.split(' '),
      least,
      most,
      run,
    });
    this.#commands = [
      command('h help', 0, 0, () => this.#respond(...HELP)),
      command('s step n next', 0, 0, () => {
        this.#isStepping = true;
        return true;
      }),
      command('c continue', 0, 0, () => true),
      command('l list', 0, 2, ([line, context]) =>
        this.#list(whole(line) || this.#line, whole(context) ?? CONTEXT),
      ),
      command('w whole', 0, 0, () => this.#list(1, script.lines.length)),
      command('p print', 0, 1, ([name]) => (name === undefined ? this.#printAll() : this.#print(name))),
      command('b break', 0, 1, ([line]) =>
        line === undefined ? this.#listBreakpoints() : this.#break(line),
      ),
      command('t trace', 0, 0, () => this.#trace()),
      command('e eval', 1, Number.POSITIVE_INFINITY, (args) => this.#evaluate(args.join(' '))),
      command('v valkey r redis server', 1, Number.POSITIVE_INFINITY, (args) => {
        this.#call(args);
        return undefined;
      }),
      command('max maxlen', 0, 1, ([length]) => this.#limit(length)),
      command('a abort', 0, 0, () => {
        throw this.#stopped('script aborted for user request');
      }),
    ];
  }

  /** Runs a command for the script, and logs it while stepping. */
  readonly call = (...argv: string[]): ReplyValue =>
    this.#isStepping ? this.#call(argv) : this.script.call(argv);

  /** The script has ended. */
  end(): void {
    this.#respond('<endsession>');
    this.#flush();
  }

  get #line(): number {
    return this.frames.innermost?.line ?? 0;
  }

  #respond(...lines: string[]): undefined {
    this.#log.push(...lines);
  }

  /** Logs a value, truncated if it is too long. */
  #show(text: string): undefined {
    if (this.#longest === 0 || text.length <= this.#longest) return this.#respond(text);
    this.#respond(`${text.slice(0, this.#longest)} ...`);
    if (!this.#hasHinted)
      this.#respond("<hint> The above reply was trimmed. Use 'maxlen 0' to disable trimming.");
    this.#hasHinted = true;
  }

  #flush(): void {
    this.#client?.sendLines(this.#log);
    this.#log = [];
  }

  #stopped(message: string): ScriptStopped {
    return new ScriptStopped(message, { chunkName: SCRIPT_NAME, line: this.#line });
  }

  #atLine(): void {
    const reason = this.#reason();
    if (reason === null || this.#client === null) return;
    this.#isStepping = false;
    this.#stopsNext = false;
    this.#respond(`* Stopped at ${this.#line}, stop reason = ${reason}`, this.#sourceLine(this.#line));
    this.#runCommandLoop(this.#client);
    this.#since = performance.now();
  }

  #reason(): string | null {
    if (this.#stopsNext) return 'server.breakpoint() called';
    const { line, last } = this.frames.innermost!;
    for (const at of this.#breakpoints) if (at >= line && at <= last) return 'break point';
    if (this.#isStepping) return 'step over';
    const isLong = this.idleTimeoutMs > 0 && performance.now() - this.#since > this.idleTimeoutMs;
    return isLong ? 'timeout reached, infinite loop?' : null;
  }

  /** Runs the client's commands until one resumes the script. */
  #runCommandLoop(client: DebugClient): void {
    for (;;) {
      this.#flush();
      const request = client.listen();
      if (request === null) {
        this.#client = null;
        return;
      }
      if (request === 'malformed') throw this.#stopped('protocol error');
      const [name = '', ...args] = request;
      const command = this.#commands.find(({ names }) => names.includes(name.toLowerCase()));
      if (command === undefined || args.length < command.least || args.length > command.most)
        this.#respond(UNKNOWN);
      else if (command.run(args)) return;
    }
  }

  #sourceLine(line: number): string {
    const marks = (line === this.#line ? '->' : '  ') + (this.#breakpoints.has(line) ? '#' : ' ');
    return `${marks}${`${line}`.padEnd(3)} ${this.script.lines[line - 1] ?? ''}`;
  }

  #list(surrounding: number, context: number): undefined {
    const last = Math.min(surrounding + context, this.script.lines.length);
    for (let line = Math.max(surrounding - context, 1); line <= last; line++)
      this.#respond(this.#sourceLine(line));
  }

  #printAll(): undefined {
    const variables = this.frames.innermost?.variables ?? [];
    if (variables.length === 0) this.#respond('No local variables in the current context.');
    for (const [name, value] of variables) this.#show(`<value> ${name} = ${valueText(value)}`);
  }

  /** Also searches the frames of the callers. */
  #print(name: string): undefined {
    for (const frame of this.frames.all) {
      const found = frame.variables.findLast((variable) => variable[0] === name);
      if (found !== undefined) return this.#show(`<value> ${valueText(found[1])}`);
    }
    if (name !== 'KEYS' && name !== 'ARGV') return this.#respond('No such variable.');
    return this.#show(`<value> ${valueText(this.script.global(name))}`);
  }

  #listBreakpoints(): undefined {
    const { size } = this.#breakpoints;
    this.#respond(size === 0 ? NO_BREAKPOINTS : `${size} breakpoints set:`);
    for (const line of this.#breakpoints) this.#respond(this.#sourceLine(line));
  }

  #break(argument: string): undefined {
    const line = whole(argument);
    if (line === undefined) return this.#respond(`Invalid argument:'${argument}'`);
    if (line === 0) {
      this.#breakpoints.clear();
      return this.#respond('All breakpoints removed.');
    }
    if (line < 0) {
      const isRemoved = this.#breakpoints.delete(-line);
      return this.#respond(isRemoved ? 'Breakpoint removed.' : 'No breakpoint in the specified line.');
    }
    if (line > this.script.lines.length || this.#breakpoints.has(line))
      return this.#respond('Wrong line number.');
    if (this.#breakpoints.size === MAX_BREAKPOINTS) return this.#respond('Too many breakpoints set.');
    this.#breakpoints.add(line);
    return this.#list(line, 1);
  }

  #trace(): undefined {
    for (const [i, frame] of this.frames.all.entries())
      this.#respond(`${i === 0 ? 'In' : 'From'} ${frame.name || 'top level'}:`, this.#sourceLine(frame.line));
  }

  #evaluate(source: string): undefined {
    try {
      this.#show(`<retval> ${valueText(this.script.evaluate(source))}`);
    } catch (error) {
      if (!(error instanceof LuaError)) throw error;
      this.#respond(`<error> ${messageOf(error)}`);
    }
  }

  #call(argv: readonly string[]): ReplyValue {
    this.#respond(`<command> ${argv.join(' ')}`);
    const reply = this.script.call(argv);
    this.#show(`<reply> ${replyText(reply, this.script.resp)}`);
    if (reply !== null && typeof reply === 'object' && 'err' in reply) this.#respond(`<error> ${reply.err}`);
    return reply;
  }

  #limit(argument: string | undefined): undefined {
    if (argument === undefined) return this.#respond(`Current maxlen is ${this.#longest}`);
    const length = whole(argument);
    if (length === undefined || length < 0) return this.#respond('<error> Invalid maxlen value.');
    this.#longest = length === 0 ? 0 : Math.max(length, MIN_LENGTH);
    // A client that sets maxlen does not need the hint.
    this.#hasHinted = true;
    return this.#respond(
      length === 0
        ? '<value> replies are not truncated.'
        : `<value> replies are truncated at ${this.#longest} bytes.`,
    );
  }
}

const whole = (text: string | undefined): number | undefined =>
  text !== undefined && /^-?\d{1,9}$/.test(text) ? Number(text) : undefined;
