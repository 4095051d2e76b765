/** Turns the options of createServer() into a configuration, through the loader that reads valkey.conf. */
import { mkdirSync } from 'node:fs';
import { fromUtf8, toPath, toUtf8 } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import { type Config, findParameter } from '../config/config.js';
import { joinPath, type PrivateDirectory } from '../config/directory.js';
import { ConfigError, isDirective, loadDirectives, nearestDirective } from '../config/file.js';
import { isMultiple } from '../config/parameter.js';
import type { ParameterName } from '../config/parameters.js';
import { splitWords } from '../config/quoting.js';
import { configure, type ServerSetup } from '../server/configure.js';

/** A directive's name and its words, as latin1 bytes. */
export type DirectiveLine = readonly string[];

/** A server reads and keeps data files only if it is given one of these. */
export const FILE_OPTIONS: readonly ParameterName[] = [
  'dir',
  'dbfilename',
  'save',
  'appendonly',
  'cluster-config-file',
];

/** Parameters that act on the process, which an embedded server does not own. */
const PROCESS_OPTIONS: readonly ParameterName[] = [
  'always-show-logo',
  'bio-cpulist',
  'crash-log-enabled',
  'crash-memcheck-enabled',
  'daemonize',
  'disable-thp',
  'oom-score-adj',
  'oom-score-adj-values',
  'pidfile',
  'proc-title-template',
  'server-cpulist',
  'set-proc-title',
  'shutdown-on-sigint',
  'shutdown-on-sigterm',
  'supervised',
  'watchdog-period',
];

/** The names that client libraries have for these parameters. */
const CLIENT_NAMES = new Map([
  ['password', 'requirepass'],
  ['host', 'bind'],
]);

export interface EmbeddedSetup extends ServerSetup {
  /** The parameters that the options set, directly or in an included file. */
  readonly given: ReadonlySet<string>;
  readonly usesFiles: boolean;
}

export function invalidArgument(message: string): TypeError {
  return Object.assign(new TypeError(message), { code: 'ERR_INVALID_ARG_VALUE' });
}

/** Returns the options with `password` and `host` under the names of their parameters. */
export function checkOptions<T extends object>(options: T): T {
  if (typeof options !== 'object' || options === null)
    throw invalidArgument('The options must be an object.');
  const named: Record<string, unknown> = Object.create(null);
  for (const [name, value] of Object.entries(options)) {
    const parameter = CLIENT_NAMES.get(name) ?? name;
    if ((named[parameter] ?? null) !== null && (value ?? null) !== null)
      throw invalidArgument(`${parameter} is given twice, under two names.`);
    named[parameter] ??= value;
  }
  return named as T;
}

function unknownOption(name: string): TypeError {
  const meant =
    name.toLowerCase() === 'username'
      ? 'user'
      : nearestDirective(name, [...CLIENT_NAMES.keys(), 'worker', 'rest']);
  const hint = meant === undefined || meant === name ? '' : `. Did you mean '${meant}'?`;
  return invalidArgument(`There is no configuration parameter '${name}'${hint}`);
}

/** @throws TypeError for an unknown name or a value of the wrong type. */
export function toDirectiveLines(options: object): DirectiveLine[] {
  return Object.entries(options).flatMap(([name, value]: [string, unknown]) => {
    if (!isDirective(name)) throw unknownOption(name);
    if (value === undefined || value === null) return [];
    return linesOf(name, Array.isArray(value) ? value : [value]).map((words) => [name, ...words]);
  });
}

function linesOf(name: string, values: readonly unknown[]): string[][] {
  const toWord = (value: unknown): string => {
    if (typeof value === 'boolean') return value ? 'yes' : 'no';
    if (['string', 'number', 'bigint'].includes(typeof value)) return fromUtf8(String(value));
    throw invalidArgument(`${name}: expected a string, a number, a boolean or an array of them`);
  };
  const split = (text: string): string[] => {
    const words = text === '' ? [''] : splitWords(text);
    if (words === null) throw invalidArgument(`${name}: unbalanced quotes`);
    return words;
  };
  if (values.length > 0 && values.every(Array.isArray)) return values.map((line) => line.map(toWord));
  const words = values.map(toWord);
  const parameter = findParameter(name);
  if (parameter !== null) return [isMultiple(parameter) ? words.flatMap(split) : words];
  if (name === 'include') return words.map((path) => [path]);
  // Names of users and commands contain no spaces. So if the first element has a space, each element is a
  // whole line. Otherwise the elements are the words of one line.
  return words.length === 0 || words[0]!.includes(' ') ? words.map(split) : [words];
}

/** @throws TypeError for a directive that valkey.conf could not contain either. */
export function configureEmbedded(
  lines: readonly DirectiveLine[],
  directory: PrivateDirectory,
): EmbeddedSetup {
  createDir(lines, directory);
  let given: ReadonlySet<string> = new Set();
  let setup: ServerSetup;
  try {
    setup = configure(directory, (config, directives) => {
      given = loadDirectives(config, lines, directives);
    });
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const { place, reason, message } = error;
    throw invalidArgument(
      place !== null && isDirective(place.source) ? toUtf8(`${place.source}: ${reason}`) : message,
    );
  }
  const { config, log } = setup;
  const anyGiven = (...names: ParameterName[]): boolean => names.some((name) => given.has(name));
  const usesFiles = anyGiven(...FILE_OPTIONS);
  // The defaults that differ from valkey.conf.
  if (!anyGiven('bind')) config.assign('bind', '127.0.0.1');
  if (!anyGiven('port')) config.assign('port', '0');
  if (!anyGiven('loglevel', 'logfile')) config.assign('loglevel', 'warning');
  if (!anyGiven('save', 'dir', 'dbfilename')) config.assign('save', '');
  // A stalled replica must not hold close() beyond the time limit of a test hook.
  if (!anyGiven('shutdown-timeout')) config.assign('shutdown-timeout', '1');
  if (!usesFiles && !anyGiven('repl-diskless-load')) config.assign('repl-diskless-load', 'swapdb');
  config.onChange((names) => {
    const warning = describeInapplicable(config, new Set(names));
    if (warning !== null) log.warning(warning);
  });
  return { ...setup, given, usesFiles };
}

function createDir(lines: readonly DirectiveLine[], directory: PrivateDirectory): void {
  const [, path] = lines.find(([name]) => name!.toLowerCase() === 'dir') ?? [];
  if (!path) return;
  try {
    mkdirSync(toPath(joinPath(directory.path, path)), { recursive: true });
  } catch (error) {
    throw invalidArgument(`dir: cannot create '${toUtf8(path)}': ${strerror(error)}`);
  }
}

/** A warning about the parameters in `names` that enable something an embedded server cannot do, or null. */
export function describeInapplicable(config: Config, names: ReadonlySet<string>): string | null {
  const found = PROCESS_OPTIONS.filter(
    (name) => names.has(name) && !['', 'no', '0'].includes(config.text(name)),
  );
  if (found.length === 0) return null;
  return `An embedded Kvasir server does not control its process, so these options have no effect: ${found.join(', ')}.`;
}
