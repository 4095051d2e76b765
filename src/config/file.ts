// Start-up configuration: the command line, standard input and valkey.conf become values of a Config.
//
// The three are one text, in the order file, standard input, command line, so the last mention of a parameter wins,
// and the line number of an error counts from the start of the file. A failure is a ConfigError; nothing is rolled
// back, since a server does not start from half a configuration.

import { closeSync, openSync, readFileSync } from 'node:fs';
import { asciiLower, cString, fromUtf8, toPath, toUtf8, trimBytes } from '../base/bytes.js';
import { errorCode, strerror } from '../base/errno.js';
import { nearestName } from '../base/nearest-name.js';
import { normalizeText, readTextFile } from '../base/text-file.js';
import { checkCompression } from './compression.js';
import { type Config, findParameter, isSensitive } from './config.js';
import {
  checkDatabaseLimits,
  checkDatabasePorts,
  checkProtectedDatabases,
  checkWholeDatabases,
} from './databases.js';
import { absolutePath, joinPath } from './directory.js';
import { checkGroup } from './group.js';
import { expandWildcard, isWildcard } from './include.js';
import { ARRAY_SETTINGS, findModule, moduleSettingRefusal, moduleSettings } from './modules.js';
import { isMultiple } from './parameter.js';
import { parameters } from './parameters.js';
import { quote, splitWords } from './quoting.js';
import { checkTier } from './tier.js';

const VERSION = '9.1.2';
export const COMMAND_LINE = 'the command line';
const OTHER_DIRECTIVES = ['include', 'loadmodule', 'rename-command', 'user', 'role'];

/** Far above any realistic nesting. It keeps a file that includes itself from overflowing the stack. */
const MAX_INCLUDE_DEPTH = 64;

/** Former parameters. They are accepted with one value and ignored, so that old files still start a server. */
const retired: ReadonlySet<string> = new Set([
  'list-max-ziplist-entries',
  'list-max-ziplist-value',
  'lua-replicate-commands',
  'io-threads-do-reads',
  'dynamic-hz',
  'events-per-io-thread',
  'sanitize-dump-payload',
]);

export interface ConfigErrorPlace {
  /** The file, "standard input" or "the command line". */
  source: string;
  line: number;
  text: string;
}

/**
 * Cuts a faulty line where a secret may begin. An unknown directive may be a misspelt `requirepass`, and an
 * option without a value consumes the next option as its value. The line is not split into words, because its
 * quotes may be the fault.
 */
function redactLine(line: string): string {
  let first = true;
  for (const { 0: word, index } of line.matchAll(/[\w.-]+/g)) {
    const name = asciiLower(word.replace(/^--/, ''));
    const hasSecrets = isSensitive(name) || ['user', 'role', 'rename-command', 'loadmodule'].includes(name);
    const hides = first ? hasSecrets || !isDirective(name) : hasSecrets && word.startsWith('--');
    const end = index + word.length;
    if (hides && end < line.length) return `${line.slice(0, end)} (redacted)`;
    first = false;
  }
  return line;
}

/** Why a server cannot start from this configuration. Texts are latin1 bytes. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly reason: string;
  /** Null: the error belongs to the configuration as a whole. */
  readonly place: ConfigErrorPlace | null;

  constructor(reason: string, place: ConfigErrorPlace | null = null) {
    const where = place === null ? '' : `${place.source}, line ${place.line}: `;
    super(toUtf8(`${where}${reason}`));
    this.reason = reason;
    this.place = place;
  }

  /** The report for standard error before the server exits: Valkey's text, then the faulty file. Latin1 bytes. */
  report(): string {
    const name = /^[\w.-]+/.exec(this.place?.text ?? '')?.[0];
    const meant = name === undefined || isDirective(asciiLower(name)) ? undefined : nearestDirective(name);
    if (meant !== undefined && this.place?.source === COMMAND_LINE)
      return `Unknown option '--${name}'. Did you mean '--${meant}'?\n`;
    const lines = ['', `*** FATAL CONFIG FILE ERROR (Version ${VERSION}) ***`];
    if (this.place !== null) {
      lines.push(
        `Reading the configuration file, at line ${this.place.line}`,
        `>>> '${redactLine(this.place.text)}'`,
      );
    }
    lines.push(this.reason);
    if (meant !== undefined) lines.push(`Did you mean '${meant}'?`);
    if (this.place !== null) lines.push(`(in ${this.place.source})`);
    return `${lines.join('\n')}\n`;
  }
}

export interface Arguments {
  /** As given; null: none. Latin1 bytes, as is `options`. */
  file: string | null;
  stdin: boolean;
  /** The options of the command line as lines of a configuration file. */
  options: string;
}

/**
 * Parses `[file] [--name value ...] [-]`, the arguments after the program's name. `-` comes first or last. An argument that
 * begins with `--` is a name only if the option before it has a value, so a value may begin with `--`; `--save` alone means `save
 * ""`.
 */
export function parseArguments(argv: readonly string[]): Arguments {
  const words = argv.map(fromUtf8);
  const file = words.length > 0 && !words[0]!.startsWith('-') ? words[0]! : null;
  let options = '';
  let stdin = false;
  let hasValue = true;
  for (let i = file === null ? 0 : 1; i < words.length; i++) {
    const word = words[i]!;
    const last = i === words.length - 1;
    if (word === '-' && (i === 0 || last)) {
      stdin = true;
    } else if (hasValue && word.startsWith('--')) {
      if (options !== '') options += '\n';
      options += `${word.slice(2)} `;
      // A single argument such as "--port 6379" includes its value.
      hasValue = splitWords(word)?.length !== 1;
      if (hasValue) continue;
      const bare = last || words[i + 1]!.startsWith('--');
      if (asciiLower(word) === '--save' && bare) {
        options += '""';
        hasValue = true;
      } else if (asciiLower(word) === '--sentinel' && bare) {
        hasValue = true;
      }
    } else {
      options += `${quote(word)} `;
      hasValue = true;
    }
  }
  return { file, stdin, options };
}

/** The directives that other parts of the server handle. Each returns an error message, or null. */
export interface Directives {
  /**
   * `to` empty: the command is removed. Valkey's reasons: "No such command in rename-command", "Target command name
   * already exists".
   */
  renameCommand(from: string, to: string): string | null;
  /** The words after `user`. Valkey's error: "Error in user declaration '<word>': <the ACL parser's error>". */
  user(words: readonly string[], source: string): string | null;
  /** The words after `role`. */
  role(words: readonly string[], source: string): string | null;
}

export interface Sources {
  arguments: Arguments;
  /** Everything on standard input, latin1; called at most once. */
  readStdin?: () => string;
}

/** Reads standard input to its end, blocking. */
export function readStandardInput(): string {
  return readFileSync(0, 'latin1');
}

/** Loads the file, standard input and the command line into `config`. Throws ConfigError. */
export function loadConfig(config: Config, sources: Sources, directives: Directives): void {
  const { file, stdin, options } = sources.arguments;
  if (file !== null) config.file = absolutePath(config.directory.path, file);
  const text = new SourceText();
  if (config.file !== null) text.addFiles(config, config.file);
  if (stdin) {
    config.log('notice', 'Reading config from stdin');
    text.add('standard input', normalizeText((sources.readStdin ?? readStandardInput)()));
  }
  text.add(COMMAND_LINE, `\n${options}`);
  new Loader(config, directives).load(text, 0);
  if (stdin || /^requirepass\s/im.test(options)) config.passwordArgument = config.str('requirepass');
}

/**
 * Applies directives that are already split into words, as if they were the lines of a file. Returns the names of the
 * parameters they set, included files too. Throws ConfigError, whose source is the directive's name or an included file.
 */
export function loadDirectives(
  config: Config,
  lines: readonly (readonly string[])[],
  directives: Directives,
): ReadonlySet<string> {
  const text = new SourceText();
  for (const words of lines) text.add(words[0]!, `${words.map(quote).join(' ')}\n`);
  const loader = new Loader(config, directives);
  loader.load(text, 0);
  return loader.given;
}

/** Whether a line of a configuration file may begin with this name. */
export function isDirective(name: string): boolean {
  return (
    findParameter(name) !== null ||
    retired.has(name) ||
    OTHER_DIRECTIVES.includes(name) ||
    ARRAY_SETTINGS.includes(name)
  );
}

/** The directive, or one of `others`, that an unknown name was probably meant to be. */
export function nearestDirective(name: string, others: readonly string[] = []): string | undefined {
  return nearestName(name, [
    ...parameters.map((parameter) => parameter.name),
    ...OTHER_DIRECTIVES,
    ...others,
  ]);
}

/** Concatenated texts, with the source of each line. */
class SourceText {
  #text = '';
  readonly #starts: { offset: number; source: string }[] = [];

  add(source: string, text: string): void {
    this.#starts.push({ offset: this.#text.length, source });
    // As in Valkey's C code, a NUL drops the rest of its line, including the line break.
    this.#text += text.replace(/\0[^\n]*\n?/g, '');
  }

  addFiles(config: Config, path: string): void {
    const { directory } = config;
    const paths = isWildcard(path) ? expandWildcard(path, directory.path) : [path];
    for (const each of paths) this.add(each, readConfigFile(joinPath(directory.path, each), each));
  }

  *lines(): Generator<ConfigErrorPlace> {
    if (this.#text === '') return;
    let offset = 0;
    let number = 0;
    for (const raw of this.#text.split('\n')) {
      number++;
      const start = this.#starts.findLast((each) => each.offset <= offset)!;
      // The line break before the options counts as part of the file, so that the file's last line is terminated.
      yield { source: start.source, line: number, text: trimBytes(raw, ' \t\r') };
      offset += raw.length + 1;
    }
  }
}

function readConfigFile(path: string, shown: string): string {
  try {
    return readTextFile(cString(path));
  } catch (error) {
    // In C, opening a directory succeeds and reads nothing.
    if (errorCode(error) === 'EISDIR') return '';
    throw new ConfigError(`Fatal error, can't open config file '${shown}': ${strerror(error)}`);
  }
}

class Loader {
  readonly given = new Set<string>();
  readonly #config: Config;
  readonly #directives: Directives;
  /** The first `save` replaces the default points; those after it add to it. */
  #saveMentioned = false;
  #reading = false;

  constructor(config: Config, directives: Directives) {
    this.#config = config;
    this.#directives = directives;
  }

  load(text: SourceText, depth: number): void {
    this.#reading = true;
    for (const place of text.lines()) {
      if (place.text === '' || place.text.startsWith('#')) continue;
      const words = splitWords(place.text);
      if (words === null) throw new ConfigError('Unbalanced quotes in configuration line', place);
      if (words.length === 0) continue;
      const [name, ...values] = [asciiLower(words[0]!), ...words.slice(1)] as [string, ...string[]];
      const reason = this.#directive(name, values, depth, place);
      if (reason !== null) throw new ConfigError(reason, place);
    }
    this.#finishFile();
    if (depth === 0) this.#checkCombinations();
    // As in Valkey, after an `include` has ended, a `save` line in the including file replaces the save
    // points instead of adding to them.
    this.#reading = false;
  }

  #directive(name: string, values: readonly string[], depth: number, place: ConfigErrorPlace): string | null {
    const parameter = findParameter(name);
    if (parameter !== null) {
      this.given.add(parameter.name);
      if (parameter.name === 'requirepass' && place.source === COMMAND_LINE)
        this.#config.passwordBeforeArgument ||= this.#config.str('requirepass');
      if (!isMultiple(parameter)) {
        if (values.length !== 1) return 'wrong number of arguments';
        return this.#config.load(parameter, values, false);
      }
      // One argument may hold all the values: save "900 1 300 10".
      const split = values.length === 1 && values[0] !== '' ? (splitWords(values[0]!) ?? []) : values;
      if (depth > 0 && parameter.name === 'noeviction-databases') {
        for (const number of split.join(' ').match(/\d+/g) ?? [])
          this.#config.protectedByIncludes.add(Number(number));
      }
      return this.#config.load(parameter, split, this.#appends(parameter.name));
    }
    if (retired.has(name) && values.length === 1) return null;
    if (name === 'include' && values.length === 1) return this.#include(values[0]!, depth, place);
    if (name === 'rename-command' && values.length === 2)
      return this.#directives.renameCommand(values[0]!, values[1]!);
    if ((name === 'user' || name === 'role') && values.length >= 1)
      return this.#directives[name](values, place.source);
    if (name === 'loadmodule' && values.length >= 1) return this.#loadModule(values[0]!, values.slice(1));
    if (ARRAY_SETTINGS.includes(name) && values.length === 1) {
      this.#config.log('notice', `The parameter '${name}' has no effect. Kvasir lacks Redis's arrays.`);
      return null;
    }
    const refusal = moduleSettingRefusal(name);
    if (refusal !== null) return refusal;
    if (name.includes('.')) {
      if (values.length === 0) return 'Module config specified without value';
      return 'Module Configuration detected without loadmodule directive or no ApplyConfig call: aborting';
    }
    if (name === 'sentinel') {
      return values.length === 0
        ? 'sentinel mode is not supported by this server'
        : 'sentinel directive while not in sentinel mode';
    }
    return 'Bad directive or wrong number of arguments';
  }

  #loadModule(path: string, words: readonly string[]): string | null {
    const config = this.#config;
    const module = findModule(path);
    if (typeof module === 'string') return module;
    config.log('notice', `${path} is not loaded, because Kvasir has ${module.feature} built in.`);
    const { settings, hasOthers } = moduleSettings(module, words);
    for (const [name, value] of settings) {
      // A parameter's own line wins, wherever it is.
      if (this.given.has(name)) continue;
      const reason =
        value === undefined ? 'the value is missing' : config.load(findParameter(name)!, [value], false);
      if (reason !== null) return `The module's argument for ${name} is invalid: ${reason}`;
    }
    // The others are not quoted, because one can be a password.
    const applied = [...settings.keys()].filter((name) => name !== 'module-dialect').join(', ');
    if (hasOthers)
      config.log(
        'warning',
        `The arguments of ${path} have no effect${applied && `, except those for ${applied}`}.`,
      );
    return null;
  }

  /** Whether the line adds to the parameter's earlier ones. */
  #appends(name: string): boolean {
    // Wherever a second line is, it takes no protection away. Only an empty value does.
    if (name === 'noeviction-databases') return true;
    if (name !== 'save' || !this.#reading) return false;
    const append = this.#saveMentioned;
    this.#saveMentioned = true;
    return append;
  }

  #include(path: string, depth: number, place: ConfigErrorPlace): string | null {
    if (depth >= MAX_INCLUDE_DEPTH) return `include is nested deeper than ${MAX_INCLUDE_DEPTH} files`;
    const text = new SourceText();
    try {
      text.addFiles(this.#config, path);
    } catch (error) {
      if (error instanceof ConfigError) throw new ConfigError(error.reason, place);
      throw error;
    }
    this.load(text, depth + 1);
    return null;
  }

  /** What Valkey checks at the end of each file, also of an included one. */
  #finishFile(): void {
    const config = this.#config;
    const logFile = config.str('logfile');
    if (logFile !== '') {
      try {
        closeSync(openSync(toPath(config.directory.resolve(logFile)), 'a'));
      } catch (error) {
        throw new ConfigError(`Can't open the log file: ${strerror(error)}`);
      }
    }
    if (config.bool('cluster-enabled') && config.value('replicaof') !== null)
      throw new ConfigError('replicaof directive not allowed in cluster mode');
    config.loaded();
  }

  /** Runs the checks that need the whole configuration, with the lines and options that follow an `include`. */
  #checkCombinations(): void {
    const config = this.#config;
    if (config.bool('cluster-enabled') && config.int('rest-port') !== 0)
      throw new ConfigError('rest-port cannot be combined with cluster-enabled');
    const problem =
      checkGroup(config) ??
      checkTier(config) ??
      checkCompression(config) ??
      checkWholeDatabases(config) ??
      checkDatabasePorts(config) ??
      checkProtectedDatabases(config) ??
      checkDatabaseLimits(config);
    if (problem !== null) throw new ConfigError(problem);
  }
}
