/** --bigkeys and --memkeys: the largest key and the average size of each type, in valkey-cli's format. */
import { KEY_TYPES } from '../../../base/key-types.js';
import { ReplyError } from '../../../base/reply-reader.js';
import type { Argument, Connection } from '../../../client/connection.js';
import { NodeError } from '../../../client/errors.js';
import { quote } from '../../../config/quoting.js';
import { KeyScan, printLine, type ScanSettings } from './key-scan.js';
import type { Servers } from './servers.js';

export interface SizeSettings extends ScanSettings {
  readonly measure: 'elements' | 'memory';
  /** The SAMPLES of MEMORY USAGE; 0 for the server's default. */
  readonly samples: number;
}

/** The summary lists these even if there is no such key. */
const BASIC_TYPES = ['string', 'list', 'set', 'hash', 'zset', 'stream'];
/** A key of these types that has no elements was deleted after TYPE. */
const NEVER_EMPTY = ['list', 'set', 'hash', 'zset'];

class TypeTotals {
  keys = 0;
  size = 0;
  biggest: { readonly key: string; readonly size: number; readonly node: string } | null = null;
}

/** Returns false if a server failed. @throws ToolError */
export function findBigKeys(servers: Servers, settings: SizeSettings): Promise<boolean> {
  return new BigKeys(servers, settings).run();
}

class BigKeys {
  readonly #scan: KeyScan;
  readonly #types = new Map(BASIC_TYPES.map((type) => [type, new TypeTotals()]));
  #nameBytes = 0;

  constructor(
    private readonly servers: Servers,
    private readonly settings: SizeSettings,
  ) {
    this.#scan = new KeyScan(servers, settings);
  }

  async run(): Promise<boolean> {
    const complete = await this.#scan.run('the biggest key and the average size of each type', {
      // TYPE and MEMORY USAGE never touch a key.
      ...(this.settings.measure === 'elements' && { prepare: disableTouch }),
      visit: (connection, keys) => this.#measure(connection, keys),
    });
    this.#printSummary();
    return complete;
  }

  async #measure(connection: Connection, keys: readonly string[]): Promise<number> {
    const types = await this.#scan.askPerKey(
      connection,
      keys.map((key) => ['TYPE', key]),
    );
    const found = keys.flatMap((key, i) =>
      types[i] === null || types[i] === 'none' ? [] : [{ key, type: String(types[i]) }],
    );
    const sizes = await this.#scan.askPerKey(
      connection,
      found.map(({ key, type }) => this.#sizeRequest(key, type)),
    );
    let measured = 0;
    for (const [i, { key, type }] of found.entries()) {
      const size = sizes[i];
      if (typeof size !== 'number' || (size === 0 && NEVER_EMPTY.includes(type))) continue;
      this.#add(key, type, size, connection.name);
      measured++;
    }
    return measured;
  }

  /** A type without an element count, such as JSON, is measured with MEMORY USAGE. */
  #elementCount(type: string) {
    return this.settings.measure === 'elements' ? KEY_TYPES.get(type)?.elements : undefined;
  }

  #sizeRequest(key: string, type: string): Argument[] {
    const { samples } = this.settings;
    const command = this.#elementCount(type)?.command;
    if (command !== undefined) return [command, key];
    return ['MEMORY', 'USAGE', key, ...(samples > 0 ? ['SAMPLES', samples] : [])];
  }

  #withUnit(size: number, type: string): string {
    return `${size} ${this.#elementCount(type)?.unit ?? 'bytes'}`;
  }

  #add(key: string, type: string, size: number, node: string): void {
    const totals = this.#types.get(type) ?? new TypeTotals();
    this.#types.set(type, totals);
    totals.keys++;
    totals.size += size;
    this.#nameBytes += key.length;
    if (size <= (totals.biggest?.size ?? 0)) return;
    totals.biggest = { key, size, node };
    printLine(
      `${this.#scan.progress} Biggest ${type.padEnd(6)} found so far '${quote(key)}' with ${this.#withUnit(size, type)}${this.servers.locate(node)}`,
    );
  }

  #printSummary(): void {
    const { sampled } = this.#scan;
    const ratio = (total: number, keys: number) => (keys === 0 ? 0 : total / keys).toFixed(2);
    printLine(
      `Total key length in bytes is ${this.#nameBytes} (avg len ${ratio(this.#nameBytes, sampled)})\n`,
    );
    for (const [type, { biggest }] of this.#types) {
      if (biggest === null) continue;
      const { key, size, node } = biggest;
      printLine(
        `Biggest ${type.padStart(6)} found '${quote(key)}' has ${this.#withUnit(size, type)}${this.servers.locate(node)}`,
      );
    }
    printLine();
    for (const [type, { keys, size }] of this.#types) {
      const share = ratio(100 * keys, sampled).padStart(5, '0');
      printLine(
        `${keys} ${type}s with ${this.#withUnit(size, type)} (${share}% of keys, avg size ${ratio(size, keys)})`,
      );
    }
  }
}

/** Without this, the scan would make every key recently used, and eviction would pick the wrong ones. */
async function disableTouch(connection: Connection): Promise<void> {
  const reply = await connection.request(['CLIENT', 'NO-TOUCH', 'ON']);
  if (!(reply instanceof ReplyError)) return;
  if (reply.code !== 'NOPERM' && !/^ERR unknown/i.test(reply.message))
    throw new NodeError(connection.name, reply.message);
  const remedy = reply.code === 'NOPERM' ? 'Grant the user +client|no-touch, or use' : 'Use';
  throw new NodeError(
    connection.name,
    `--bigkeys needs CLIENT NO-TOUCH to leave idle times unchanged (${reply.message}). ${remedy} --memkeys.`,
  );
}
