/** Whether the databases of one server stay within `database-maxmemory` when an import or a slot move adds keys. */
import { type Fields, infoRows, parseInfo, protectedDatabases } from '../base/info-text.js';
import { type DatabaseLimits, limitOf, parseDatabaseLimits } from '../config/database-limits.js';
import { type AskedServer, megabytes } from './room.js';

export const LIMITS = 'database-maxmemory';

/** A database counts as near its limit from this share on. deploy/prometheus/databases.rules.yaml has it too. */
const NEAR = 0.9;

export interface Excess {
  readonly text: string;
  /** The database cannot evict, so its clients' writes would get OOM. */
  readonly refusesWrites: boolean;
}

export class DatabaseRoom {
  readonly #rows: ReadonlyMap<string, Fields>;

  /** @param limits null for a user without CONFIG GET, who sees only the limits of the databases in use */
  private constructor(
    readonly name: string,
    readonly info: Fields,
    private readonly limits: DatabaseLimits | null,
  ) {
    this.#rows = new Map([...infoRows(info, 'db'), ...infoRows(info, 'dbstats_')]);
  }

  /** @throws NodeError */
  static async read(server: AskedServer): Promise<DatabaseRoom> {
    const ask = async (...sections: string[]) => parseInfo(String(await server.ask(['INFO', ...sections])));
    // Older servers take only one section at a time.
    const info = { ...(await ask('server')), ...(await ask('keyspace')) };
    if (info.kvasir_version === undefined) return new DatabaseRoom(server.name, info, null);
    const stats = await ask('memory', 'dbstats');
    const reply = await server.request(['CONFIG', 'GET', LIMITS]);
    const limits = Array.isArray(reply) ? parseDatabaseLimits(String(reply[1] ?? '')) : null;
    return new DatabaseRoom(server.name, { ...info, ...stats }, limits);
  }

  /** The databases that have keys. */
  get occupied(): number[] {
    return [...this.#rows].flatMap(([db, { keys }]) => (Number(keys) > 0 ? Number(db) : []));
  }

  /** 0 for none. */
  limit(db: number): number {
    return this.limits === null ? Number(this.#rows.get(`${db}`)?.maxmemory ?? 0) : limitOf(this.limits, db);
  }

  /** Null if the server does not measure its databases. */
  size(db: number): number | null {
    const { bytes } = this.#rows.get(`${db}`) ?? { bytes: 0 };
    return bytes === undefined ? null : Number(bytes);
  }

  /** Null if a database of this size is within its limit. */
  excess(db: number, bytes: number): Excess | null {
    const limit = this.limit(db);
    if (limit === 0 || bytes <= limit) return null;
    const text =
      `Database ${db} would have about ${describeFill(bytes, limit)} on ${this.name}, so its clients' writes would ${this.#outcome(db)}. ` +
      `Raise its ${LIMITS}.`;
    return { text, refusesWrites: this.#neverEvicts(db) };
  }

  /** A sentence for each database that is above its limit, or near it. */
  warnings(): string[] {
    return this.occupied.flatMap((db) => {
      const [bytes, limit] = [this.size(db) ?? 0, this.limit(db)];
      if (limit === 0 || bytes < NEAR * limit) return [];
      return `Database ${db} has ${describeFill(bytes, limit)} on ${this.name}. Above that limit, its writes ${this.#outcome(db)}.`;
    });
  }

  #outcome(db: number): string {
    return this.#neverEvicts(db) ? 'get OOM' : 'evict its keys';
  }

  #neverEvicts(db: number): boolean {
    const policy = this.info.maxmemory_policy ?? '';
    if (protectedDatabases(this.info).includes(db) || policy === 'noeviction') return true;
    return policy.startsWith('volatile') && !/expires=[1-9]/.test(this.info[`db${db}`] ?? 'expires=1');
  }
}

const describeFill = (bytes: number, limit: number): string =>
  `${Math.floor((100 * bytes) / limit)} % of its limit of ${megabytes(limit)}`;
