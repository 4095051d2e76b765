/** TLS configuration. */

/** File names and the key's password, as latin1 bytes; '' for none. */
export interface TlsIdentity {
  certificate: string;
  key: string;
  password: string;
}

/** native/addon/tls_contexts.h */
export interface TlsOptions {
  server: TlsIdentity;
  alternative: TlsIdentity;
  client: TlsIdentity;
  caFile: string;
  caDirectory: string;
  dhParameters: string;
  protocols: string;
  ciphers: string;
  ciphersuites: string;
  groups: string;
  preferServerCiphers: boolean;
  sessionCaching: boolean;
  sessionCacheSize: number;
  /** Seconds. */
  sessionCacheTimeout: number;
}

export type TlsAuthClients = 'yes' | 'no' | 'optional';
export type TlsAuthClientsUser = 'CN' | 'URI' | 'off';

export interface TlsBinding {
  /** Reloads the files. Returns '', or an error message if nothing was changed. */
  configure(options: TlsOptions): string;
  /** Returns the result that `configure` would give, but changes nothing. */
  check(options: TlsOptions): string;
  /**
   * The subject hash of a DER certificate: its file name, without the suffix, in an OpenSSL CA directory. ''
   * if the certificate is invalid.
   */
  subjectHash(certificate: string): string;
  /** Applies to the handshakes that end from now on. */
  setClientAuth(certificate: TlsAuthClients, user: TlsAuthClientsUser): void;
}
