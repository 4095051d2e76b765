/**
 * The small language the grammars are written in. A command is a list of parts; a part is a literal word or a
 * function that appends arguments. `entry` binds a pattern to a weight and to the rule that explains its
 * replies.
 *
 * The one constraint on every pattern: nothing may expire by accident. Relative times are invalid, not
 * positive, or at least 100,000 (a long time in both seconds and ms). No relative time is used twice, because
 * the result of GT or LT on equal times would depend on each server's clock. Absolute times are in the far
 * past or future.
 */
import { usesValkey92Syntax } from '../../valkey-commands.js';
import type { RuleName } from '../explained.js';
import type { Command, Mismatch, Pair, Sides } from '../pair.js';
import type { Random } from '../random.js';

/** The state available to a command generator. */
export interface Context {
  readonly random: Random;
  /** Commands both servers have, `container|subcommand` included, in lower case. */
  readonly commands: readonly CommandShape[];
  /** The next single command from the chosen grammars whose name is not in `except`. */
  anyCommand(except: ReadonlySet<string>): Command;
}

/** A command as COMMAND reports it. */
export interface CommandShape {
  readonly name: string;
  /** As in COMMAND INFO: the exact number of arguments including the command name, or the negated minimum. */
  readonly arity: number;
}

/**
 * A test sequence that does not fit in one pipeline. It sends its own commands to both servers and reports
 * the first difference.
 */
export interface Episode {
  readonly name: string;
  /** The commands that the episode uses. It is skipped if the server under test lacks one of them. */
  readonly needs: readonly string[];
  /** How many commands it counts as, if it is made of steps. */
  readonly size?: number;
  /** Its steps in readable form. */
  readonly lines?: readonly string[];
  /** Returns a copy of the episode without the steps [from, to). */
  without?(from: number, to: number): Episode;
  /** `note` is called for every command that was compared. */
  run(pair: Pair, sides: Sides, note?: Note): Promise<Mismatch | null>;
}

/** Receives a command and the type byte of its reply ('' if unknown). */
export type Note = (command: Command, type: string) => void;

export type Step = Command | Episode;
export const isEpisode = (step: Step): step is Episode => 'run' in step;

export type Appender = (context: Context, out: string[]) => void;
export type Part = string | Appender;

export interface Entry {
  readonly weight: number;
  readonly generate: (context: Context) => Step[];
}

/** The grammar of one command group. */
export interface Group {
  readonly name: string;
  /** The group's probability, relative to the other groups. */
  readonly weight: number;
  readonly entries: readonly Entry[];
}

export function build(context: Context, parts: readonly Part[], out: string[] = []): string[] {
  for (const part of parts) {
    if (typeof part === 'string') out.push(part);
    else part(context, out);
  }
  return out;
}

/**
 * Words that many commands can parse, used to damage commands. None is a positive integer under 100,000,
 * which could become a short TTL (see the top of this file).
 */
const ODD_WORDS = [
  ...[
    '',
    '0',
    '-1',
    'abc',
    '1.5',
    '9223372036854775807',
    '-9223372036854775808',
    '9223372036854775808',
    '\x00\xff',
  ],
  ...[
    'NX',
    'XX',
    'GET',
    'EX',
    'PX',
    'GT',
    'LT',
    'COUNT',
    'MATCH',
    'KEEPTTL',
    'PERSIST',
    'REPLACE',
    ' 1',
    '0x10',
    '+5',
  ],
];

const DAMAGE = 0.04;

/** Drops, adds or replaces an argument, so that every command gets arity and option errors. */
function damage({ random }: Context, args: string[]): void {
  const at = random.int(1, Math.max(1, args.length - 1));
  // AGGREGATE COUNT is valid in Kvasir and not in Valkey.
  const oddWord = (): string => {
    const word = random.pick(ODD_WORDS);
    return word === 'COUNT' && args.some((arg) => /^aggregate$/i.test(arg)) ? 'LIMIT' : word;
  };
  switch (random.int(0, 2)) {
    case 0:
      if (args.length > 1) args.splice(at, 1);
      break;
    case 1:
      args.splice(random.int(1, args.length), 0, oddWord());
      break;
    default:
      if (args.length > 1) args[at] = oddWord();
  }
}

const swapCase = (word: string): string =>
  word === word.toUpperCase()
    ? word.toLowerCase()
    : word.charAt(0).toLowerCase() + word.slice(1).toUpperCase();

export interface EntryOptions {
  readonly rule?: RuleName;
  /** Set to false if a damaged form of the command (see `damage`) would disturb the run. */
  readonly damage?: false;
  /** Returns the commands to send immediately after this one. */
  readonly follow?: (args: readonly string[]) => Command[];
}

export function entry(weight: number, parts: readonly Part[], options: EntryOptions = {}): Entry {
  return {
    weight,
    generate: (context) => {
      let args = build(context, parts);
      if (options.damage !== false && context.random.chance(DAMAGE)) {
        const damaged = [...args];
        damage(context, damaged);
        if (!usesValkey92Syntax(damaged)) args = damaged;
      }
      if (context.random.chance(0.1)) args[0] = swapCase(args[0]!);
      const command: Command = options.rule === undefined ? { args } : { args, rule: options.rule };
      return options.follow === undefined ? [command] : [command, ...options.follow(args)];
    },
  };
}

/** An entry that generates more than one independent command. */
export function steps(weight: number, generate: (context: Context) => Step[]): Entry {
  return { weight, generate };
}

export const oneOf =
  (...choices: readonly (Part | readonly Part[])[]): Appender =>
  (context, out) => {
    const choice = context.random.pick(choices);
    build(context, typeof choice === 'object' ? choice : [choice], out);
  };

export const maybe =
  (probability: number, ...parts: readonly Part[]): Appender =>
  (context, out) => {
    if (context.random.chance(probability)) build(context, parts, out);
  };

export const repeat =
  (low: number, high: number, ...parts: readonly Part[]): Appender =>
  (context, out) => {
    for (let n = context.random.int(low, high); n > 0; n--) build(context, parts, out);
  };

/**
 * Appends none, some or occasionally many of the options, in random order and letter case. They may conflict.
 */
export const options =
  (...choices: readonly (readonly Part[])[]): Appender =>
  (context, out) => {
    const { random } = context;
    const roll = random.unit();
    const count = roll < 0.35 ? 0 : roll < 0.75 ? 1 : roll < 0.92 ? 2 : random.int(3, 5);
    for (let n = 0; n < count; n++) {
      const from = out.length;
      build(context, random.pick(choices), out);
      if (random.chance(0.2)) out[from] = swapCase(out[from]!);
    }
  };
