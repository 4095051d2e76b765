// What a configuration parameter is: its type, the values it admits, its default, and its traits. The constructors
// here make the entries of the table in parameters/; literal types are kept, so that `config.int('maxclients')` is
// checked when the program is compiled.
//
// Integers are signed 64-bit BigInts, as in Valkey's own storage: an unsigned parameter above 2^63 is held as its
// two's complement, and percentages and "-1 means off" are negative numbers.

import type { WorkingDirectory } from './directory.js';

/** Only at start-up. */
export const IMMUTABLE = 1;
/** Its value is redacted in MONITOR, the command log and the ACL log. */
export const SENSITIVE = 2;
/** Included in the crash report. */
export const DEBUG = 4;
/** CONFIG GET shows it only when asked by its full name. */
export const HIDDEN = 8;
/** CONFIG SET needs enable-protected-configs. */
export const PROTECTED = 16;
/** CONFIG SET is refused while a data set is being loaded. */
export const DENY_LOADING = 32;
/** Setting the same value applies it again, for example because it names a file. */
export const VOLATILE = 64;

export const KB = 1024;
export const MB = 1024 * KB;
export const GB = 1024 * MB;
export const INT_MIN = -(2 ** 31);
export const INT_MAX = 2 ** 31 - 1;
export const UINT_MAX = 2 ** 32 - 1;
export const INT64_MAX = (1n << 63n) - 1n;
export const UINT64_MAX = (1n << 64n) - 1n;

/** Null if the value is valid; otherwise the error message for the client. */
export type Verdict = string | null;

/** The information that a validator may use besides the value. */
export interface ValidationContext {
  titleVariables(title: string): Readonly<Record<string, string>>;
}

/** `module` is one of Valkey's modules. */
export type Origin = 'valkey' | 'module' | 'kvasir';

interface Common<N extends string> {
  readonly name: N;
  readonly alias: string | null;
  readonly flags: number;
  readonly origin: Origin;
  readonly description: string;
  readonly variable: string | null;
}

export interface BoolParameter<N extends string = string> extends Common<N> {
  readonly type: 'bool';
  readonly default: boolean;
  readonly valid: ((value: boolean) => Verdict) | null;
}

export interface ChoiceParameter<N extends string = string, V extends string = string> extends Common<N> {
  readonly type: 'choice';
  /** In the order of the error text. */
  readonly values: readonly V[];
  /** Values that are other spellings of an earlier one. */
  readonly synonyms: Readonly<Record<string, V>>;
  readonly default: V;
}

/** A set of flag words. The first word of `values` means the empty set. */
export interface FlagSetParameter<N extends string = string, V extends string = string> extends Common<N> {
  readonly type: 'flags';
  readonly values: readonly V[];
  readonly valid: ((value: readonly string[]) => Verdict) | null;
}

export interface TextParameter<N extends string = string> extends Common<N> {
  readonly type: 'text';
  /** Keeps NUL bytes; otherwise the value ends at the first one. */
  readonly binary: boolean;
  /** Null: the empty string means "not set". */
  readonly default: string | null;
  readonly valid: ((value: string, environment: ValidationContext) => Verdict) | null;
}

export type Unit = 'none' | 'memory' | 'memory-or-percent' | 'memory-or-negative' | 'octal';

export interface IntParameter<N extends string = string> extends Common<N> {
  readonly type: 'int';
  readonly min: bigint;
  readonly max: bigint;
  readonly default: bigint;
  readonly unit: Unit;
  readonly unsigned: boolean;
  readonly clamp: Clamp | null;
  /** Also takes the word `auto`, which is stored as AUTO. `min` must be above that. */
  readonly auto: boolean;
}

export const AUTO = 0n;

/** Values outside this range are accepted, but clamped by CONFIG SET, and also at load time if `atLoad`. */
export interface Clamp {
  readonly min: bigint;
  readonly max: bigint;
  readonly atLoad: boolean;
}

/** The context for parsing a special parameter. */
export interface ParseContext {
  /** The configuration is being read and the parameter was mentioned before: the words add to its value. */
  readonly append: boolean;
  readonly directory: WorkingDirectory;
  warn(message: string): void;
}

export interface RewrittenLine {
  readonly text: string;
  /** Write it even where the file did not mention the parameter. */
  readonly force: boolean;
}

export type Parsed<V> = { readonly value: V; readonly unchanged?: boolean } | { readonly error: string };

export interface SpecialParameter<N extends string = string, V = unknown> extends Common<N> {
  readonly type: 'special';
  /** Takes any number of words. */
  readonly multiple: boolean;
  readonly default: V;
  parse(words: readonly string[], previous: V, context: ParseContext): Parsed<V>;
  format(value: V): string;
  /** The file lines for this value. Null: keep the file's lines; empty: remove them. */
  rewrite(name: string, value: V): readonly RewrittenLine[] | null;
}

export type Parameter =
  | BoolParameter
  | ChoiceParameter
  | FlagSetParameter
  | TextParameter
  | IntParameter
  // biome-ignore lint/suspicious/noExplicitAny: the value type is the parameter's own and never leaves its functions
  | SpecialParameter<string, any>;

interface Details<A extends string> {
  /** Markdown for docs/reference/configuration.md. */
  description: string;
  /** `valkey` by default. Any other implies HIDDEN, so that `CONFIG GET *` gives Valkey's reply. */
  origin?: Origin;
  flags?: number;
  alias?: A;
}

interface ScalarDetails<A extends string> extends Details<A> {
  /** The C++ variable that follows the value, below `core` or `engine`. `npm run bindings` generates its setter. */
  variable?: string;
}

/** Keeps the literal type of an alias, for the options of an embedded server. */
type Aliased<P, A extends string> = P & { readonly alias: NoInfer<A> | null };

function common<N extends string, A extends string>(
  name: N,
  details: ScalarDetails<A>,
): Aliased<Common<N>, A> {
  const { description, origin = 'valkey', flags = 0, alias = null, variable = null } = details;
  return { name, alias, flags: origin === 'valkey' ? flags : flags | HIDDEN, origin, description, variable };
}

export function bool<const N extends string, const A extends string = never>(
  name: N,
  initial: boolean,
  details: ScalarDetails<A> & { valid?: (value: boolean) => Verdict },
): Aliased<BoolParameter<N>, A> {
  return {
    type: 'bool',
    ...common(name, details),
    default: initial,
    valid: details.valid ?? null,
  };
}

export function choice<const N extends string, const V extends string, const A extends string = never>(
  name: N,
  values: readonly V[],
  initial: NoInfer<V>,
  details: Details<A> & { synonyms?: Readonly<Record<string, NoInfer<V>>> },
): Aliased<ChoiceParameter<N, V>, A> {
  return {
    type: 'choice',
    ...common(name, details),
    values,
    synonyms: details.synonyms ?? {},
    default: initial,
  };
}

export function flagSet<const N extends string, const V extends string, const A extends string = never>(
  name: N,
  values: readonly V[],
  details: Details<A> & { valid?: (value: readonly string[]) => Verdict },
): Aliased<FlagSetParameter<N, V>, A> {
  return { type: 'flags', ...common(name, details), values, valid: details.valid ?? null };
}

type TextDetails<A extends string> = ScalarDetails<A> & {
  valid?: (value: string, environment: ValidationContext) => Verdict;
};

export function text<const N extends string, const A extends string = never>(
  name: N,
  initial: string | null,
  details: TextDetails<A>,
): Aliased<TextParameter<N>, A> {
  return {
    type: 'text',
    ...common(name, details),
    binary: false,
    default: initial,
    valid: details.valid ?? null,
  };
}

export function bytes<const N extends string, const A extends string = never>(
  name: N,
  initial: string | null,
  details: TextDetails<A>,
): Aliased<TextParameter<N>, A> {
  return { ...text(name, initial, details), binary: true };
}

export function int<const N extends string, const A extends string = never>(
  name: N,
  min: number | bigint,
  max: number | bigint,
  initial: number,
  details: ScalarDetails<A> & { unit?: Unit; unsigned?: boolean; clamp?: Clamp; auto?: boolean },
): Aliased<IntParameter<N>, A> {
  return {
    type: 'int',
    ...common(name, details),
    min: BigInt(min),
    max: BigInt(max),
    default: BigInt(initial),
    unit: details.unit ?? 'none',
    unsigned: details.unsigned ?? false,
    clamp: details.clamp ?? null,
    auto: details.auto ?? false,
  };
}

export interface Codec<V> {
  readonly multiple: boolean;
  readonly default: V;
  parse(words: readonly string[], previous: V, context: ParseContext): Parsed<V>;
  format(value: V): string;
  rewrite(name: string, value: V): readonly RewrittenLine[] | null;
}

export function special<const N extends string, V, const A extends string = never>(
  name: N,
  codec: Codec<V>,
  details: Details<A>,
): Aliased<SpecialParameter<N, V>, A> {
  return { type: 'special', ...common(name, details), ...codec };
}

/** Takes several words after its name. */
export function isMultiple(parameter: Parameter): boolean {
  return parameter.type === 'flags' || (parameter.type === 'special' && parameter.multiple);
}
