/** One server process that takes load, and the benchmark's own connection to it. */
import { type Fields, parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { formatAddress } from '../../client/address.js';
import type { Connection, Endpoint } from '../../client/connection.js';
import { DatabaseConnection } from '../../client/database-connection.js';
import { NodeError, RefusalError } from '../../client/errors.js';
import { readInfo } from '../../client/info.js';
import { describeRefusal } from '../../client/permissions.js';

export interface Location extends Endpoint {
  /** Undefined for the database in which the user's connections begin. */
  readonly db: number | undefined;
}

export class Node {
  readonly name: string;
  readonly #link: DatabaseConnection;

  constructor(readonly location: Location) {
    this.name = formatAddress(location.address);
    this.#link = new DatabaseConnection(location, location.db);
  }

  /** The commands that make another connection like that of connect(). */
  get login(): string[][] {
    const { access, db } = this.location;
    const user = access.user === null ? [] : [access.user];
    return [
      ...(access.password === null ? [] : [['AUTH', ...user, access.password]]),
      ...(this.#link.selection === 'selected' ? [['SELECT', `${db}`]] : []),
    ];
  }

  /** Connects anew if need be: the server may close an idle connection during the other one's rounds. @throws NodeError */
  async connect(): Promise<Connection> {
    const connection = await this.#link.connect().catch((error: unknown) => {
      throw error instanceof RefusalError && error.reply.code === 'NOAUTH' ? this.#lacksPassword() : error;
    });
    if (this.#link.selection === 'needs-login') throw this.#lacksPassword();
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
    this.#link.close();
  }
}
