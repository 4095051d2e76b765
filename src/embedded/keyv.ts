/** `kvasir/keyv`: a store for Keyv 5 and 6, and so for cache-manager and NestJS. It does not import Keyv. */
import { EventEmitter } from 'node:events';
import { STORE_CALL, type StoreHost } from './calls/store.js';
import type { CommandArgument } from './types.js';

const SCAN_COUNT = 1000;

/** A server or a group. */
export interface CommandTarget {
  call<Reply>(command: string, ...args: CommandArgument[]): Promise<Reply>;
}

/**
 * Keeps each entry as the string `keyv:<namespace>:<key>`, so clear() leaves all other keys alone. The application opens and
 * closes the server.
 */
export class KeyvKvasir extends EventEmitter {
  /** Keyv sets it. */
  namespace: string | undefined = undefined;
  /** Keyv 5 offers iterator() only for the dialects that it knows. */
  readonly opts = { dialect: 'valkey', url: '' };
  readonly #server: StoreHost;
  #isKeyv6 = false;

  constructor(server: CommandTarget) {
    super();
    // A cluster has call() too, but clear() and iterator() would see one shard.
    if (typeof server !== 'object' || server === null || !(STORE_CALL in server))
      throw new TypeError('KeyvKvasir takes the result of createServer() or createGroup().');
    this.#server = server as StoreHost;
  }

  /** Only Keyv 6 reads this. Without capabilities, it passes times to live as Keyv 5 does. */
  get capabilities(): undefined {
    this.#isKeyv6 = true;
    return undefined;
  }

  async get<Value = string>(key: string): Promise<Value | undefined> {
    return (await this.#call<Value | null>('GET', this.#prefix + key)) ?? undefined;
  }

  async getMany<Value = string>(keys: string[]): Promise<(Value | undefined)[]> {
    return Promise.all(keys.map((key) => this.get<Value>(key)));
  }

  /** `ttl` is in milliseconds. As in Keyv, 0 means no expiry. */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    if (ttl !== undefined && ttl < 0) {
      await this.delete(key);
    } else {
      const expiry = ttl && ttl <= Number.MAX_SAFE_INTEGER ? ['PX', Math.ceil(ttl)] : [];
      await this.#call('SET', this.#prefix + key, value as CommandArgument, ...expiry);
    }
    return true;
  }

  // biome-ignore lint/suspicious/noExplicitAny: Keyv 5 declares no result, but returns this one to its caller
  async setMany(entries: { key: string; value: unknown; ttl?: number | undefined }[]): Promise<any> {
    return Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  async has(key: string): Promise<boolean> {
    return (await this.#call('EXISTS', this.#prefix + key)) === 1;
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.has(key)));
  }

  async delete(key: string): Promise<boolean> {
    return (await this.#call('UNLINK', this.#prefix + key)) === 1;
  }

  /** Resolves to whether each key existed; for Keyv 5, to whether any did. */
  // biome-ignore lint/suspicious/noExplicitAny: the two versions declare different results
  async deleteMany(keys: string[]): Promise<any> {
    const existed = await Promise.all(keys.map((key) => this.delete(key)));
    return this.#isKeyv6 ? existed : existed.includes(true);
  }

  async clear(): Promise<void> {
    for await (const names of this.#scan(this.#prefix)) await this.#call('UNLINK', ...names);
  }

  async *iterator<Value = string>(): AsyncGenerator<[string, Awaited<Value>], void> {
    const prefix = this.#prefix;
    // SCAN may repeat a key.
    const seen = new Set<string>();
    for await (const names of this.#scan(prefix)) {
      const values = await this.#call<(Awaited<Value> | null)[]>('MGET', ...names);
      for (const [i, name] of names.entries()) {
        if (values[i] === null || seen.has(name)) continue;
        seen.add(name);
        yield [name.slice(prefix.length), values[i]!];
      }
    }
  }

  #call<Reply>(command: string, ...args: CommandArgument[]): Promise<Reply> {
    return this.#server[STORE_CALL](command, args) as Promise<Reply>;
  }

  /** No prefix begins with another, and none has a special character of a glob pattern. */
  get #prefix(): string {
    const escaped = (this.namespace ?? '').replace(/[%:*?[\]\\]/g, (c) => `%${c.charCodeAt(0).toString(16)}`);
    return `keyv:${escaped}:`;
  }

  async *#scan(prefix: string): AsyncGenerator<string[], void> {
    let cursor = '0';
    do {
      const options = ['MATCH', `${prefix}*`, 'COUNT', SCAN_COUNT];
      const [next, names] = await this.#call<[string, string[]]>('SCAN', cursor, ...options);
      if (names.length > 0) yield names;
      cursor = next;
    } while (cursor !== '0');
  }
}

export default KeyvKvasir;
