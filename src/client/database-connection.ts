/** Holds one connection to a database of a server, and replaces it when it has closed. */
import { Connection, type Endpoint } from './connection.js';
import { type Selection, selectDatabase } from './select.js';

export class DatabaseConnection {
  /** Runs on each new connection before it is used. Throws a NodeError to refuse the server. */
  verify: (connection: Connection) => Promise<void> = async () => {};
  /** How the last connection has reached its database. */
  selection: Selection = 'implied';
  /** The last connection, which may have closed. */
  last: Connection | null = null;

  /** Without `database`, the login decides, and not always for database 0. */
  constructor(
    private readonly endpoint: Endpoint,
    public database?: number,
  ) {}

  get isOpen(): boolean {
    return this.last?.closed === false;
  }

  /** Returns the open connection, or a new one that has logged in and is in the database. @throws NodeError */
  async connect(): Promise<Connection> {
    if (this.isOpen) return this.last!;
    this.last = await Connection.open(this.endpoint.address, this.endpoint.access, async (connection) => {
      await this.verify(connection);
      this.selection = await selectDatabase(connection, this.database);
    });
    return this.last;
  }

  close(): void {
    this.last?.close();
  }
}
