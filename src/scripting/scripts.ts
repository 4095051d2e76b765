/** Scripts that clients send with EVAL or SCRIPT LOAD, by their SHA-1. */
import { hash } from 'node:crypto';
import { detach } from '../native/joined.js';
import { programFlags, SILENT } from './flags.js';
import { type CompiledScript, LibraryError, type NamedProgram } from './program.js';
import type { ProgramTable } from './program-table.js';
import type { CodeSize, RetainedMemory } from './retained-memory.js';
import { readShebang } from './shebang.js';

interface Script extends NamedProgram {
  readonly source: string;
  readonly size: CodeSize;
  /** It came with EVAL, and goes when there are too many of those. */
  evaluated: boolean;
}

/** Of scripts that came with EVAL; the ones that have not been used for longest go first. */
const MOST_EVALUATED = 500;
const CACHE_FULL = 'not enough memory in the script cache. SCRIPT FLUSH empties it.';

const NON_ASCII = /[\x80-\uffff]/;

export const digestOf = (source: string): string =>
  hash('sha1', NON_ASCII.test(source) ? Buffer.from(source, 'latin1') : source);

export class Scripts {
  /**
   * The maps hold numbers of the table. V8 keeps the deleted entries of a long-lived Map reachable until a full collection, so every
   * evicted script would be copied to the old generation.
   */
  readonly #byDigest = new Map<string, number>();
  /** Those that came with EVAL, the least recently used first. */
  readonly #evaluated = new Set<string>();
  /** EVAL with a source that was sent before need not hash it again. */
  readonly #bySource = new Map<string, number>();
  evicted = 0;

  constructor(
    private readonly table: ProgramTable,
    private readonly retained: RetainedMemory,
    private readonly compile: (source: string) => CompiledScript,
  ) {}

  get size(): number {
    return this.#byDigest.size;
  }

  has(digest: string): boolean {
    return this.#byDigest.has(digest.toLowerCase());
  }

  source(digest: string): string | undefined {
    const number = this.#byDigest.get(digest.toLowerCase());
    return number === undefined ? undefined : this.#at(number).source;
  }

  /** It has been called: others will go before it. */
  use(digest: string): void {
    if (!this.#evaluated.delete(digest)) return;
    this.#evaluated.add(digest);
  }

  /** Returns the digest. Throws a LibraryError if it is no program. */
  load(source: string): string {
    const script = this.#at(this.#add(source, false));
    if (script.evaluated) {
      if (this.retained.roomFor('script') < 0) throw new LibraryError(CACHE_FULL);
      script.evaluated = false;
      this.#evaluated.delete(script.name);
    }
    return script.name;
  }

  /** For EVAL: what a source is, which is compiled if it is new. Throws a LibraryError. */
  evaluate(source: string): NamedProgram {
    let number = this.#bySource.get(source);
    if (number === undefined) {
      number = this.#add(source, true);
      this.#bySource.set(this.#at(number).source, number);
    }
    return this.#at(number);
  }

  #at(number: number): Script {
    return this.table.at(number) as Script;
  }

  #add(argument: string, evaluated: boolean): number {
    const name = digestOf(argument);
    const present = this.#byDigest.get(name);
    if (present !== undefined) return present;
    const source = detach(argument);
    const { body, flags } = header(source);
    const program = this.compile(body);
    const size = { source: source.length, compiled: program.compiledBytes };
    const fits = () => size.source + size.compiled <= this.retained.roomFor('script');
    while (!fits() && this.#evaluated.size > 0) this.#evict();
    // EVAL works even with a full cache. Its script stays until the next one arrives.
    if (!fits() && !evaluated) throw new LibraryError(CACHE_FULL);
    const script: Script = { kind: 'script', name, program, source, size, evaluated };
    const number = this.table.add(script, flags ?? SILENT);
    this.#byDigest.set(name, number);
    this.retained.add('script', size);
    if (evaluated) {
      this.#evaluated.add(name);
      if (this.#evaluated.size > MOST_EVALUATED) this.#evict();
    }
    return number;
  }

  #evict(): void {
    const [oldest] = this.#evaluated;
    this.#remove(oldest!);
    this.evicted++;
  }

  #remove(digest: string): void {
    const number = this.#byDigest.get(digest)!;
    const script = this.#at(number);
    const { source } = script;
    this.#byDigest.delete(digest);
    this.#evaluated.delete(digest);
    this.#bySource.delete(source);
    this.retained.remove('script', script.size);
    this.table.remove(number);
  }

  flush(): void {
    for (const digest of [...this.#byDigest.keys()]) this.#remove(digest);
  }
}

/**
 * What the first line says, and what is to be compiled. flags: null if it says nothing. Throws a LibraryError if it says what it
 * must not.
 */
export function header(source: string): { body: string; flags: number | null } {
  const shebang = readShebang(source);
  if (shebang === null) return { body: source, flags: null };
  if (shebang === 'unfinished') throw new LibraryError('Invalid script shebang');
  const { engine, options, body } = shebang;
  if (engine !== 'lua') throw new LibraryError(`Could not find scripting engine '${engine}'`);
  let flags = 0;
  for (const option of options) {
    if (!option.startsWith('flags=')) throw new LibraryError(`Unknown lua shebang option: ${option}`);
    const names = option.slice('flags='.length);
    const bits = programFlags(names === '' ? [] : names.split(','));
    if (typeof bits !== 'number')
      throw new LibraryError(`Unexpected flag in script shebang: ${bits.unknown}`);
    flags |= bits;
  }
  return { body, flags };
}
