import type { ConnectionOptions, SecureContextOptions } from 'node:tls';

/** TLS options for accepting and opening connections to other servers. Every change creates a new object. */
export interface PeerTls {
  server: SecureContextOptions;
  /** One context for all connections: reading the certificates takes milliseconds. */
  client: Pick<ConnectionOptions, 'secureContext' | 'checkServerIdentity' | 'rejectUnauthorized'>;
}
