// The configuration of one server: a value for every parameter of the table, and the rules by which it changes.
//
// Invariants: a value in the store has passed its parameter's checks. CONFIG SET is all or nothing: when a value is
// refused, or a hook that applies one fails, every parameter of the call has its old value again, and the hooks that
// belong to the call have run once more on the old values. onChange listeners are told only of successful changes.

import { asciiLower, cString, oneLine, trimBytes } from '../base/bytes.js';
import { globMatch, hasWildcard } from '../base/glob.js';
import { ProcessDirectory, type WorkingDirectory } from './directory.js';
import {
  DENY_LOADING,
  HIDDEN,
  IMMUTABLE,
  type IntParameter,
  isMultiple,
  type Parameter,
  type Parsed,
  PROTECTED,
  SENSITIVE,
  type ValidationContext,
  VOLATILE,
} from './parameter.js';
import { withoutEffect } from './parameters/without-effect.js';
import {
  type BoolName,
  type ChoiceName,
  type ChoiceValue,
  type FlagName,
  type FlagSetName,
  type IntName,
  type ParameterName,
  parameters,
  type SpecialName,
  type SpecialValue,
  type TextName,
} from './parameters.js';
import { expandTitle } from './validate.js';
import { defaultValue, formatValue, parseValue, type Value } from './values.js';

export type LogLevel = 'debug' | 'verbose' | 'notice' | 'warning';
export type Log = (level: LogLevel, message: string) => void;

/**
 * Applies a new value. Returns an error message (empty: no reason given), or undefined on success. An exception counts as a
 * failure with its message.
 */
export type ApplyHook = () => string | undefined;

export type ChangeListener = (names: readonly ParameterName[]) => void;

export interface ConfigOptions {
  /** Defaults to the process's working directory. */
  directory?: WorkingDirectory;
  log?: Log;
}

/** The facts that decide whether a client may change a parameter now. */
export interface SetContext {
  /** A data set is being loaded. */
  loading: boolean;
  /** The client is on this machine: a unix socket or the loopback interface. */
  local: boolean;
}

interface ParameterEntry {
  /** The name as it was requested: the parameter's own name or its alias. */
  readonly name: string;
  readonly parameter: Parameter;
}

const known: ReadonlyMap<string, ParameterEntry> = new Map(
  parameters.flatMap((parameter: Parameter) =>
    [parameter.name, parameter.alias]
      .filter((name) => name !== null)
      .map((name): [string, ParameterEntry] => [name, { name, parameter }]),
  ),
);

/** The names and aliases that patterns match, in the order of CONFIG GET. */
const listed = [...known.values()].filter(({ parameter }) => (parameter.flags & HIDDEN) === 0).sort(byName);

let families: readonly string[] | undefined;

/**
 * The first words of our own parameters with which none of Valkey's starts. A pattern that starts with one also matches
 * hidden parameters. Every reply that Valkey would give, such as the one to `CONFIG GET *`, stays the same.
 */
export function ownFamilies(): readonly string[] {
  if (families !== undefined) return families;
  const valkey = [...known.values()].filter(({ parameter }) => parameter.origin === 'valkey');
  const words = parameters.flatMap(({ name, origin }) => (origin === 'valkey' ? [] : name.split(/[-.]/, 1)));
  families = [...new Set(words)].filter((word) => !valkey.some(({ name }) => name.startsWith(word))).sort();
  return families;
}

function byName(a: ParameterEntry, b: ParameterEntry): number {
  return a.name < b.name ? -1 : 1;
}

function matching(bytes: string): readonly ParameterEntry[] {
  const pattern = cString(bytes);
  if (pattern === '*') return listed;
  if (hasWildcard(pattern)) {
    const start = asciiLower(pattern);
    const candidates = ownFamilies().some((word) => start.startsWith(word))
      ? [...known.values()].sort(byName)
      : listed;
    const [literal] = /^[a-z-]*/.exec(pattern)!;
    return candidates.filter(
      ({ name }) => name.startsWith(literal) && globMatch(pattern, name, { ignoreCase: true }),
    );
  }
  const parameter = findParameter(bytes);
  return parameter === null ? [] : [{ name: pattern, parameter }];
}

/** A name that several patterns match keeps its first spelling. */
export function matchParameters(patterns: readonly string[]): ParameterEntry[] {
  const found = new Map<string, ParameterEntry>();
  for (const pattern of new Set(patterns)) {
    for (const match of matching(pattern)) {
      const name = match.name.toLowerCase();
      if (!found.has(name)) found.set(name, match);
    }
  }
  return [...found.values()].sort(byName);
}

const LOADING = 'LOADING Valkey is loading the dataset in memory';

/** Makes an error message a single line, whatever client input it quotes. */
function errorLine(text: string): string {
  return oneLine(trimBytes(text, '\r\n'));
}

function setFailed(name: string, reason: string): string {
  const text = `CONFIG SET failed (possibly related to argument '${cString(name)}')`;
  return errorLine(`ERR ${text}${reason === '' ? '' : ` - ${reason}`}`);
}

function failureOf(hook: ApplyHook): string | null {
  try {
    return hook() ?? null;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** The parameter of a name or alias, in any case. */
export function findParameter(name: string): Parameter | null {
  return known.get(asciiLower(name))?.parameter ?? null;
}

/** Whether the value after this name must not appear in MONITOR and logs. */
export function isSensitive(name: string): boolean {
  return ((findParameter(name)?.flags ?? 0) & SENSITIVE) !== 0;
}

export class Config implements ValidationContext {
  readonly directory: WorkingDirectory;
  readonly log: Log;
  /** Absolute path of the file the server was started with; null: none. Latin1 bytes. */
  file: string | null = null;

  readonly #values = new Map<string, Value>();
  #revision = 0;
  readonly #loadedNames = new Set<string>();
  /** The parameters for which the entry point has its own default. CONFIG REWRITE writes them whatever their value. */
  readonly presets = new Set<string>();
  /** The numbers that included files gave to `noeviction-databases` at start-up. */
  readonly protectedByIncludes = new Set<number>();
  /** The texts of the values from derive(). */
  readonly #derived = new Map<string, string>();
  readonly #setNames = new Set<string>();
  readonly #hooks = new Map<string, ApplyHook[]>();
  readonly #listeners = new Set<ChangeListener>();
  /** Names changed by the call in progress; null outside of one. */
  #changing: Set<ParameterName> | null = null;

  constructor(options: ConfigOptions = {}) {
    this.directory = options.directory ?? new ProcessDirectory();
    this.log = options.log ?? (() => {});
    for (const parameter of parameters) this.#put(parameter.name, defaultValue(parameter));
    for (const parameter of parameters as readonly Parameter[]) {
      if (parameter.type !== 'int' || parameter.clamp === null) continue;
      this.onApply(parameter.name as IntName, () => {
        this.#clamp(parameter);
        return undefined;
      });
    }
    this.onApply('rdma-port', () => 'No RDMA building support.');
    this.onApply('rdma-bind', () => 'No RDMA building support.');
  }

  /** Grows whenever a value is stored. */
  get revision(): number {
    return this.#revision;
  }

  #put(name: string, value: Value): void {
    this.#values.set(name, value);
    this.#revision++;
  }

  bool(name: BoolName): boolean {
    return this.#values.get(name) as boolean;
  }

  /**
   * An integer in the parameter's base unit (bytes, seconds, ...). A percentage is negative: -20 is 20%. Above 2^53 the
   * nearest double; see bigint() for the exact value.
   */
  int(name: IntName): number {
    const value = Number(this.#values.get(name));
    return value >= 0 ? value : Number(this.bigint(name));
  }

  bigint(name: IntName): bigint {
    const value = this.#values.get(name) as bigint;
    const { parameter } = known.get(name)!;
    return parameter.type === 'int' && parameter.unsigned ? BigInt.asUintN(64, value) : value;
  }

  /** Latin1 bytes; the empty string where nothing is set. */
  str(name: TextName): string {
    return (this.#values.get(name) as string | null) ?? '';
  }

  choice<N extends ChoiceName>(name: N): ChoiceValue<N> {
    return this.#values.get(name) as ChoiceValue<N>;
  }

  /** The words that are set, in table order. The value "default" gives an empty list. */
  flags<N extends FlagSetName>(name: N): readonly FlagName<N>[] {
    return this.#values.get(name) as readonly FlagName<N>[];
  }

  value<N extends SpecialName>(name: N): SpecialValue<N> {
    return this.#value(name) as SpecialValue<N>;
  }

  /** The value as CONFIG GET prints it. */
  text(name: ParameterName): string {
    const { parameter } = known.get(name)!;
    return formatValue(parameter, this.#value(name));
  }

  /** The stored value, for CONFIG REWRITE. */
  raw(parameter: Parameter): Value {
    return this.#value(parameter.name);
  }

  /**
   * Names and values for CONFIG GET, sorted. A plain name is returned as it was spelled in the request; a pattern matches names
   * and aliases, but no hidden parameters outside OWN_FAMILY.
   */
  get(patterns: readonly string[]): Map<string, string> {
    const found = patterns.length === 1 ? matching(patterns[0]!) : matchParameters(patterns);
    const values = new Map<string, string>();
    for (const { name, parameter } of found)
      values.set(name, formatValue(parameter, this.#value(parameter.name)));
    return values;
  }

  /** CONFIG SET. Returns the error reply without its leading '-', or null. */
  set(pairs: readonly (readonly [name: string, value: string])[], context: SetContext): string | null {
    const targets: ParameterEntry[] = [];
    for (const [given] of pairs) {
      const target = known.get(asciiLower(given));
      if (target === undefined)
        return errorLine(`ERR Unknown option or number of arguments for CONFIG SET - '${cString(given)}'`);
      const { flags } = target.parameter;
      if (flags & IMMUTABLE) return setFailed(given, "can't set immutable config");
      if (flags & PROTECTED && !this.#allowsProtected(context))
        return setFailed(given, "can't set protected config");
      if (flags & DENY_LOADING && context.loading) return LOADING;
      // A name and its alias may both be given; the later one wins.
      if (targets.includes(target)) return setFailed(given, 'duplicate parameter');
      targets.push(target);
    }
    const previous = targets.map(({ parameter }) => this.#value(parameter.name));
    return this.#change((changed) => {
      const hooks = new Map<ApplyHook, string>();
      for (const [i, target] of targets.entries()) {
        const { parameter } = target;
        const given = pairs[i]![1];
        const words = isMultiple(parameter) ? (given === '' ? [] : given.split(' ')) : [given];
        const parsed = this.#parse(parameter, words, false);
        if ('error' in parsed) {
          this.#restore(targets, previous);
          return setFailed(target.name, parsed.error);
        }
        if (!this.#store(parameter, parsed)) continue;
        changed.add(parameter.name as ParameterName);
        for (const hook of this.#hooks.get(parameter.name) ?? []) {
          if (!hooks.has(hook)) hooks.set(hook, target.name);
        }
      }
      const error = this.#apply(hooks, () => this.#restore(targets, previous));
      if (error !== null) return error;
      const names = targets.map(({ parameter }) => parameter.name);
      for (const name of names) this.#setNames.add(name);
      for (const name of names) this.#derived.delete(name);
      this.logNotApplicable(names);
      return null;
    });
  }

  /** `requirepass`, if the command line has set it, or standard input may have. */
  passwordArgument: string | null = null;
  /** The `requirepass` of the files, if the command line has replaced it. */
  passwordBeforeArgument = '';

  /** Replaces `primaryuser` and `primaryauth` while users are shared. */
  nodeLogin: { readonly user: string; readonly password: string } | null = null;

  /** Whether the start-up configuration has given the parameter a value. */
  wasLoaded(name: ParameterName): boolean {
    return this.#loadedNames.has(name);
  }

  /** As assign(), for a value that the entry point computes at every start. CONFIG REWRITE omits it until it is changed. */
  derive(name: ParameterName, ...words: string[]): void {
    this.assign(name, ...words);
    this.markDerived(name);
  }

  /** As derive(), for the present value. */
  markDerived(name: ParameterName): void {
    this.#derived.set(name, this.text(name));
  }

  /** Makes a derived value an ordinary one, which CONFIG REWRITE writes. */
  retain(name: ParameterName): void {
    this.#derived.delete(name);
  }

  isDerived(parameter: Parameter): boolean {
    return this.#derived.get(parameter.name) === formatValue(parameter, this.raw(parameter));
  }

  /** Whether CONFIG SET has given the parameter a value. */
  wasSet(parameter: Parameter): boolean {
    return this.#setNames.has(parameter.name);
  }

  /**
   * Applies a line of the configuration file; `words` follow the name. Returns an error message, or null. `append`: see
   * ParseContext.
   */
  load(parameter: Parameter, words: readonly string[], append: boolean): string | null {
    const parsed = this.#parse(parameter, words, append);
    if ('error' in parsed) return parsed.error;
    this.#loadedNames.add(parameter.name);
    this.#store(parameter, parsed);
    return null;
  }

  /** Logs a notice for each of the parameters that has no effect; by default, of those given at start-up. */
  logNotApplicable(names: readonly string[] = [...this.#loadedNames]): void {
    for (const { name, description } of withoutEffect)
      if (names.includes(name)) this.log('notice', `The parameter '${name}' has no effect. ${description}`);
    const codec = this.choice('rdbcompression');
    if (names.includes('rdbcompression') && (codec === 'lz4' || codec === 'zstd'))
      this.log(
        'notice',
        `'rdbcompression ${codec}' acts as 'yes'. Kvasir reads such files, but writes LZF strings.`,
      );
  }

  /**
   * Sets a value on the server's own behalf (REPLICAOF, a system limit), without hooks or permission checks. Throws on an invalid
   * value.
   */
  assign(name: ParameterName, ...words: string[]): void {
    const { parameter } = known.get(name)!;
    this.#change((changed) => {
      const parsed = this.#parse(parameter, words, false);
      if ('error' in parsed) throw new RangeError(`${name}: ${parsed.error}`);
      if (this.#store(parameter, parsed)) changed.add(name);
      return null;
    });
  }

  /**
   * Registers a hook that applies parameters after CONFIG SET. A hook that is registered for several names runs once per call.
   * Hooks run in the order in which the call names their parameters.
   */
  onApply(names: ParameterName | readonly ParameterName[], hook: ApplyHook): void {
    for (const name of typeof names === 'string' ? [names] : names) {
      const hooks = this.#hooks.get(name);
      if (hooks) hooks.push(hook);
      else this.#hooks.set(name, [hook]);
    }
  }

  /** Calls `listener` with the changed names after each complete change. Returns a function that unsubscribes it. */
  onChange(listener: ChangeListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** To be called when the configuration has been read. */
  loaded(): void {
    for (const parameter of parameters as readonly Parameter[]) {
      if (parameter.type === 'int' && parameter.clamp?.atLoad) this.#clamp(parameter);
    }
  }

  titleVariables(title: string): Readonly<Record<string, string>> {
    const port = this.int('port');
    const tlsPort = this.int('tls-port');
    const listen = `${this.value('bind')[0] ?? '*'}:${port !== 0 ? port : tlsPort}`;
    return {
      title,
      'listen-addr': port !== 0 || tlsPort !== 0 ? listen : `unixsocket:${this.str('unixsocket')}`,
      'server-mode': this.bool('cluster-enabled') ? '[cluster]' : '',
      'config-file': this.file ?? '-',
      port: String(port),
      'tls-port': String(tlsPort),
      unixsocket: this.str('unixsocket'),
    };
  }

  /** The process title from proc-title-template. `title` and the result are latin1 bytes. */
  processTitle(title: string): string {
    return expandTitle(this.str('proc-title-template'), this.titleVariables(title)) ?? title;
  }

  #clamp({ name, clamp }: IntParameter): void {
    if (clamp === null) return;
    const value = this.#values.get(name) as bigint;
    if (value < clamp.min) this.#put(name, clamp.min);
    else if (value > clamp.max) this.#put(name, clamp.max);
  }

  #value(name: string): Value {
    return name === 'dir' ? (this.directory.scratch ?? this.directory.path) : this.#values.get(name);
  }

  #allowsProtected(context: SetContext): boolean {
    const allowed = this.choice('enable-protected-configs');
    return allowed === 'yes' || (allowed === 'local' && context.local);
  }

  #parse(parameter: Parameter, words: readonly string[], append: boolean): Parsed<Value> {
    return parseValue(parameter, words, this.#value(parameter.name), {
      append,
      directory: this.directory,
      warn: (message) => this.log('warning', message),
      titleVariables: (title) => this.titleVariables(title),
    });
  }

  /** Returns whether the value needs applying. A special parameter counts as changed unless its parser sets `unchanged`. */
  #store(parameter: Parameter, parsed: { value: Value; unchanged?: boolean }): boolean {
    const { name } = parameter;
    const same =
      parameter.type === 'special'
        ? parsed.unchanged === true
        : parameter.type === 'flags'
          ? String(this.#values.get(name)) === String(parsed.value)
          : this.#values.get(name) === parsed.value;
    this.#put(name, parsed.value);
    return !same || (parameter.flags & VOLATILE) !== 0;
  }

  #restore(targets: readonly ParameterEntry[], values: readonly Value[]): void {
    for (const [i, { name, parameter }] of targets.entries()) {
      const value = values[i];
      this.#put(parameter.name, value);
      if (parameter.name !== 'dir') continue;
      const error = this.directory.change(value as string);
      if (error !== null)
        this.log(
          'warning',
          `Failed restoring failed CONFIG SET command. Error setting ${name} to '${value}': ${error}`,
        );
    }
  }

  #apply(hooks: ReadonlyMap<ApplyHook, string>, restore: () => void): string | null {
    for (const [hook, name] of hooks) {
      const error = failureOf(hook);
      if (error === null) continue;
      this.log(
        'warning',
        `Failed applying new configuration. Possibly related to new ${name} setting. Restoring previous settings.`,
      );
      restore();
      for (const again of hooks.keys()) {
        const failure = failureOf(again);
        if (failure !== null)
          this.log('warning', `Failed applying restored failed CONFIG SET command: ${failure}`);
      }
      return setFailed(name, error);
    }
    return null;
  }

  /** Runs a change and notifies the listeners if it succeeds. A nested change is part of the outer one. */
  #change(run: (changed: Set<ParameterName>) => string | null): string | null {
    if (this.#changing !== null) return run(this.#changing);
    const changed = new Set<ParameterName>();
    this.#changing = changed;
    let error: string | null;
    try {
      error = run(changed);
    } finally {
      this.#changing = null;
    }
    if (error === null && changed.size > 0) {
      for (const listener of this.#listeners) listener([...changed]);
    }
    return error;
  }
}
