/** One server process that takes load, and the benchmark's own connection to it. */
import { type Fields, parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { formatAddress } from '../../client/address.js';
import { Connection, type Endpoint } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { readInfo } from '../../client/info.js';
import { describeRefusal } from '../../client/permissions.js';
import { selectDatabase } from '../../client/select.js';

export interface Location extends Endpoint {
  /** Undefined for the database in which the user's connections begin. */
  readonly db: number | undefined;
}

export class Node {
  readonly name: string;
  #connection: Connection | null = null;
  #selects = false;

  constructor(readonly location: Location) {
    this.name = formatAddress(location.address);
  }

  /** The commands that make another connection like that of connect(). */
  get login(): string[][] {
    const { access, db } = this.location;
    const user = access.user === null ? [] : [access.user];
    return [
      ...(access.password === null ? [] : [['AUTH', ...user, access.password]]),
      ...(this.#selects ? [['SELECT', `${db}`]] : []),
    ];
  }

  /** Connects anew if need be: the server may close an idle connection during the other one's rounds. @throws NodeError */
  async connect(): Promise<Connection> {
    if (this.#connection?.closed === false) return this.#connection;
    const { address, access, db } = this.location;
    const connection = await Connection.open(address, access);
    try {
      const reply = db === undefined ? null : await connection.request(['SELECT', db]);
      this.#selects = reply === 'OK';
      if (reply instanceof ReplyError && reply.code === 'NOAUTH') throw this.#lacksPassword();
      // This decides whether the refusal matters.
      if (db !== undefined && !this.#selects) await selectDatabase(connection, db);
    } catch (error) {
      connection.close();
      throw error;
    }
    this.#connection = connection;
    return connection;
  }

  /** The default sections of INFO, and Kvasir's figures of each database. @throws NodeError */
  async info(): Promise<Fields> {
    const connection = await this.connect();
    const reply = await connection.request(['INFO']);
    if (reply instanceof ReplyError) {
      if (reply.code === 'NOAUTH') throw this.#lacksPassword();
      const refusal = describeRefusal(['INFO'], reply);
      throw new NodeError(this.name, refusal ? `cannot watch its memory without ${refusal}.` : reply.message);
    }
    const info = parseInfo(String(reply));
    return info.kvasir_version === undefined ? info : { ...info, ...(await readInfo(connection, 'dbstats')) };
  }

  #lacksPassword(): NodeError {
    return new NodeError(
      this.name,
      'it needs a password (NOAUTH). Give it with --askpass, in KVASIR_PASSWORD, with -a, or as valkey://:PASSWORD@HOST:PORT.',
    );
  }

  close(): void {
    this.#connection?.close();
  }
}
