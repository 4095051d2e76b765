/** Function libraries (FUNCTION LOAD, FCALL). The core keeps their sources and writes them to RDB and AOF files. */
import { oneLine } from '../base/bytes.js';
import type { Log } from '../base/log.js';
import type { CommandTable } from '../commands/registry.js';
import type { NativeServer } from '../native/addon.js';
import type { Execution, LoadCause } from './execution.js';
import { programFlags, TEXT } from './flags.js';
import {
  type CompiledLibrary,
  type FunctionEngine,
  LibraryError,
  NOT_PORTABLE,
  type RegisteredFunction,
} from './program.js';
import type { ProgramTable } from './program-table.js';
import type { CodeSize, RetainedMemory } from './retained-memory.js';
import { readShebang } from './shebang.js';

export interface Library {
  readonly name: string;
  readonly engine: FunctionEngine;
  readonly source: string;
  readonly size: CodeSize;
  readonly functions: readonly RegisteredFunction[];
  readonly errorInValkey?: string | null | undefined;
  readonly usesValkeyNames?: boolean | undefined;
  readonly loadAgain?: CompiledLibrary['loadAgain'];
  /** Why a library from a file or from our primary has no functions here. */
  readonly loadError?: string;
}

/** How FUNCTION RESTORE treats existing libraries. */
export type RestorePolicy = 'flush' | 'append' | 'replace';

const NAME = /^\w+$/;
/** The pause before failed libraries are loaded again doubles within this range. */
const RETRY_MS = { first: 1000, last: 60_000 };
/** The pause is also this many times the last attempt, during which no client was served. */
const RETRY_PAUSE_FACTOR = 100;

const bytesOf = (libraries: readonly Library[]): number =>
  libraries.reduce((sum, { size }) => sum + size.source + size.compiled, 0);

/** A library that does not run. Its source is kept for files and replicas. */
function withoutFunctions(name: string, engine: FunctionEngine, source: string): Library {
  return { name, engine, source, functions: [], size: { source: 2 * source.length, compiled: 0 } };
}

function lastOfEachName(libraries: readonly Library[]): Library[] {
  const byName = new Map<string, Library>();
  for (const library of libraries) {
    byName.delete(library.name);
    byName.set(library.name, library);
  }
  return [...byName.values()];
}

interface Entry {
  /** The function's index in the ProgramTable. */
  readonly number: number;
  readonly library: Library;
}

export class Functions {
  readonly #libraries = new Map<string, Library>();
  /** By lower-case name: function names are case-insensitive. */
  readonly #functions = new Map<string, Entry>();
  /** Null unless a library may have a `loadError`. */
  #retry: { readonly at: number; readonly pauseMs: number } | null = null;

  constructor(
    private readonly native: NativeServer,
    private readonly log: Log,
    private readonly commands: CommandTable,
    private readonly table: ProgramTable,
    private readonly execution: Execution,
    private readonly retained: RetainedMemory,
    readonly engines: readonly FunctionEngine[],
  ) {}

  get libraries(): readonly Library[] {
    return [...this.#libraries.values()];
  }

  get count(): number {
    return this.#functions.size;
  }

  /** Returns the library's name. On failure, throws a LibraryError and changes nothing. */
  load(source: string, replace: boolean): string {
    const library = this.#admit([source], false)[0]!;
    // Refuse only new libraries that Valkey cannot load. Those from files, from the primary and from FUNCTION
    // RESTORE are accepted.
    if (library.errorInValkey && !this.native.scripts.isReplaying())
      throw new LibraryError(`Error compiling function: ${library.errorInValkey}. ${NOT_PORTABLE}`);
    const present = this.#libraries.get(library.name);
    if (present !== undefined && !replace) throw new LibraryError(`Library '${library.name}' already exists`);
    this.#exchange(present === undefined ? [] : [present], [library]);
    return library.name;
  }

  /** False: there is no such library. */
  delete(name: string): boolean {
    const library = this.#libraries.get(name);
    if (library === undefined) return false;
    this.#exchange([library], []);
    return true;
  }

  flush(): void {
    this.#exchange(this.libraries, []);
  }

  /** Throws a LibraryError, and changes nothing, if any library fails to load. */
  restore(sources: readonly string[], policy: RestorePolicy): void {
    const added = this.#admit(sources, policy === 'flush');
    const names = new Set<string>();
    for (const { name } of added) {
      // A replayed payload was accepted by an earlier release. As after loading a file, its later library wins.
      if (names.has(name) && !this.native.scripts.isReplaying())
        throw new LibraryError(`Library '${name}' already exists`);
      names.add(name);
    }
    const present = [...names].map((name) => this.#libraries.get(name)).filter((one) => one !== undefined);
    if (policy === 'append' && present.length > 0) {
      throw new LibraryError(`Library ${present[0]!.name} already exists`);
    }
    this.#exchange(policy === 'flush' ? this.libraries : present, lastOfEachName(added));
  }

  /** Returns why libraries from a file do not compile, or null. Changes nothing. */
  check(sources: readonly string[]): string | null {
    try {
      for (const source of sources) this.#compile(source, 'replay');
      return null;
    } catch (error) {
      if (!(error instanceof LibraryError)) throw error;
      return error.message;
    }
  }

  /** Compiles and registers the libraries that the core has loaded from a file. Returns an error message, or null. */
  adopt(): string | null {
    const sources = this.native.scripts.libraries();
    const present = this.libraries;
    if (sources.length === present.length && sources.every((source, i) => source === present[i]!.source)) {
      return null;
    }
    try {
      // Merging a file into the existing data may leave two libraries with the same name. The later one wins.
      this.#exchange(present, lastOfEachName(sources.map((source) => this.#compile(source, 'replay'))), true);
      return null;
    } catch (error) {
      if (!(error instanceof LibraryError)) throw error;
      return error.message;
    }
  }

  /** Loads the libraries again that have failed, when that is due. They may have lacked only memory or time. */
  retryFailed(): void {
    const began = performance.now();
    if (this.#retry === null || began < this.#retry.at || this.execution.running !== null) return;
    const left = this.libraries.filter(
      (library) => library.loadError !== undefined && !this.#reload(library),
    );
    const pauseMs = Math.min(2 * this.#retry.pauseMs, RETRY_MS.last);
    const at = began + Math.max(pauseMs, RETRY_PAUSE_FACTOR * (performance.now() - began));
    this.#retry = left.length === 0 ? null : { at, pauseMs };
  }

  /** Leaves the core's sources alone: they do not change, and a file may be loading into them. */
  #reload(failed: Library): boolean {
    let library: Library;
    try {
      library = this.#compile(failed.source, 'retry');
    } catch (error) {
      if (error instanceof LibraryError) return false;
      throw error;
    }
    if (library.loadError !== undefined) return false;
    this.retained.remove('function', failed.size);
    // A library that has taken a name meanwhile keeps it.
    this.#add({
      ...library,
      functions: library.functions.filter(({ name }) => !this.#functions.has(name.toLowerCase())),
    });
    this.log.warning(`Function library '${library.name}' has now loaded.`);
    return true;
  }

  /**
   * Replaces `removed` with `added`. Throws if an added function's name is taken by another library, unless the server
   * that accepted both may not have run one of them as we do. The later library then gets the name, as it did there.
   */
  #exchange(
    removed: readonly Library[],
    added: readonly Library[],
    isReplayed = this.native.scripts.isReplaying(),
  ): void {
    const gone = new Set(removed);
    const owners = new Map<string, Library>();
    for (const library of added) {
      for (const { name } of library.functions) {
        const lower = name.toLowerCase();
        const present = this.#functions.get(lower)?.library;
        const owner = owners.get(lower) ?? (present !== undefined && !gone.has(present) ? present : library);
        if (owner !== library) {
          if (!isReplayed || !(owner.engine.mayLoadDifferently || library.engine.mayLoadDifferently))
            throw new LibraryError(`Function ${name} already exists`);
          this.log.warning(`Function ${name} of library '${library.name}' hides that of '${owner.name}'.`);
        }
        owners.set(lower, library);
      }
    }
    if (removed.length === this.#libraries.size) this.native.scripts.clearLibraries();
    else for (const { source } of removed) this.native.scripts.removeLibrary(source);
    for (const library of removed) this.#remove(library);
    for (const { source } of added) this.native.scripts.addLibrary(source);
    for (const library of added) this.#add(library);
  }

  #remove(library: Library): void {
    this.#libraries.delete(library.name);
    this.retained.remove('function', library.size);
    for (const { name } of library.functions)
      if (this.#functions.get(name.toLowerCase())?.library === library) this.#removeFunction(name);
  }

  #removeFunction(name: string): void {
    const lower = name.toLowerCase();
    const entry = this.#functions.get(lower);
    if (entry !== undefined) this.table.remove(entry.number);
    this.#functions.delete(lower);
  }

  #add(library: Library): void {
    this.#libraries.set(library.name, library);
    this.retained.add('function', library.size);
    if (library.errorInValkey)
      this.log.warning(`Function library '${library.name}': ${library.errorInValkey}. ${NOT_PORTABLE}`);
    if (library.engine.disabled !== undefined && library.functions.length === 0)
      this.log.warning(
        `Function library '${library.name}' is kept without functions. ${library.engine.disabled}.`,
      );
    if (library.loadError !== undefined) {
      this.#retry = { at: performance.now() + RETRY_MS.first, pauseMs: RETRY_MS.first };
      const advice =
        'It is kept without functions until a retry succeeds, or FUNCTION LOAD REPLACE replaces it.';
      this.log.warning(
        `Function library '${library.name}' failed to load: ${oneLine(library.loadError)}. ${advice}`,
      );
    }
    for (const fn of library.functions) {
      // Of two names in a library that differ only in case, the later one wins.
      this.#removeFunction(fn.name);
      const flags = (programFlags(fn.flags) as number) | (library.engine.isText ? TEXT : 0);
      const number = this.table.add(
        { kind: 'function', name: fn.name, program: fn, isText: library.engine.isText },
        flags,
      );
      this.#functions.set(fn.name.toLowerCase(), { number, library });
    }
  }

  /**
   * Compiles the libraries of a command, and checks that there is memory for them once the libraries that
   * they replace are freed.
   */
  #admit(sources: readonly string[], replacesAll: boolean): Library[] {
    if (this.native.scripts.isReplaying()) return sources.map((source) => this.#compile(source, 'replay'));
    let room = this.retained.roomFor('function') + (replacesAll ? bytesOf(this.libraries) : 0);
    return sources.map((source) => {
      const library = this.#compile(source, 'command');
      const replaced = replacesAll ? undefined : this.#libraries.get(library.name);
      room += bytesOf(replaced === undefined ? [] : [replaced]) - bytesOf([library]);
      this.retained.sample();
      if (room < 0 || this.retained.isHeapFull()) {
        throw new LibraryError(
          'not enough memory for the library. FUNCTION DELETE or FUNCTION FLUSH frees some.',
        );
      }
      return library;
    });
  }

  /** Whether the caller may run ACL SETUSER, and so can grant itself every other permission anyway. */
  #isAdministrator(): boolean {
    const acl = this.commands.currentName('acl');
    return acl !== undefined && this.native.scripts.mayRun([acl, 'SETUSER', 'default']) === true;
  }

  #compile(source: string, cause: LoadCause): Library {
    const isReplayed = cause !== 'command';
    const shebang = readShebang(source);
    if (shebang === null) throw new LibraryError('Missing library metadata');
    if (shebang === 'unfinished') throw new LibraryError('Invalid library metadata');
    const engine = this.engines.find((one) => one.name.toLowerCase() === shebang.engine);
    let name: string | undefined;
    for (const option of shebang.options) {
      if (!/^name=/i.test(option)) throw new LibraryError(`Invalid metadata value given: ${option}`);
      if (name !== undefined) {
        throw new LibraryError('Invalid metadata value, name argument was given multiple times');
      }
      name = option.slice('name='.length);
    }
    if (name === undefined) throw new LibraryError('Library name was not given');
    if (!NAME.test(name)) {
      throw new LibraryError(
        'Library names can only contain letters, numbers, or underscores(_) and must be at least one character long',
      );
    }
    if (engine === undefined) throw new LibraryError(`Engine '${shebang.engine}' not found`);
    if (engine.disabled !== undefined) {
      if (!isReplayed) throw new LibraryError(engine.disabled);
      return withoutFunctions(name, engine, source);
    }
    if (engine.needsAdministrator && !isReplayed && !this.#isAdministrator())
      throw new LibraryError(
        'only users who may run ACL SETUSER can load JavaScript libraries (js-functions-enabled is admin)',
      );
    const present = this.#libraries.get(name);
    const load =
      (present?.source === source && present.loadAgain) || (() => engine.loadLibrary(shebang.body, name));
    let compiled: CompiledLibrary;
    try {
      // A library that always loads the same way has met the limits before.
      compiled =
        isReplayed && !engine.mayLoadDifferently
          ? this.execution.watch(load)
          : this.execution.compile('function', load, cause);
    } catch (error) {
      if (!(error instanceof LibraryError && isReplayed && engine.mayLoadDifferently)) throw error;
      // A refusal would make the keys of its file unreadable, or drop it from a replica.
      return { ...withoutFunctions(name, engine, source), loadError: error.message };
    }
    const { functions, compiledBytes, errorInValkey, usesValkeyNames, loadAgain } = compiled;
    if (functions.length === 0) throw new LibraryError('No functions registered');
    // The core has a second copy of the source.
    const size = { source: 2 * source.length, compiled: compiledBytes };
    const headerError = source.slice(0, -shebang.body.length).includes('\0')
      ? 'the first line has a zero byte'
      : null;
    return {
      name,
      engine,
      source,
      functions,
      size,
      usesValkeyNames,
      loadAgain,
      errorInValkey: errorInValkey ?? headerError,
    };
  }
}
