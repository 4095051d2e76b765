import { bool, choice, INT_MAX, int, KB, SENSITIVE, text, VOLATILE } from '../parameter.js';

const tlsClientAuths = ['no', 'yes', 'optional'] as const;
const tlsUserFields = ['CN', 'URI', 'off'] as const;

export const tls = [
  int('tls-port', 0, 65535, 0, { description: 'TLS port; 0 for none.' }),
  text('tls-cert-file', null, { description: 'Certificate, in PEM format.', flags: VOLATILE }),
  text('tls-key-file', null, { description: 'Private key of the certificate.', flags: VOLATILE }),
  text('tls-key-file-pass', null, { description: 'Passphrase of that key.', flags: SENSITIVE }),
  text('tls-alt-cert-file', null, {
    description: 'A second certificate for `tls-port`, with another type of key. The handshake selects one.',
    flags: VOLATILE,
  }),
  text('tls-alt-key-file', null, { description: 'Private key of the second certificate.', flags: VOLATILE }),
  text('tls-alt-key-file-pass', null, { description: 'Passphrase of that key.', flags: SENSITIVE }),
  text('tls-client-cert-file', null, {
    description: 'A separate certificate for outgoing connections.',
    flags: VOLATILE,
  }),
  text('tls-client-key-file', null, { description: 'Private key of that certificate.', flags: VOLATILE }),
  text('tls-client-key-file-pass', null, { description: 'Passphrase of that key.', flags: SENSITIVE }),
  text('tls-ca-cert-file', null, { description: 'Certificates of the trusted CAs.', flags: VOLATILE }),
  text('tls-ca-cert-dir', null, {
    description: 'Folder of trusted CA certificates, linked by `openssl rehash`.',
    flags: VOLATILE,
  }),
  choice('tls-auth-clients', tlsClientAuths, 'yes', { description: 'Require client certificates.' }),
  choice('tls-auth-clients-user', tlsUserFields, 'off', {
    description: 'Certificate field that names the user to log in.',
  }),
  int('tls-auto-reload-interval', 0, INT_MAX, 0, {
    description: 'Seconds between checks for renewed certificates; 0 for none.',
  }),
  bool('tls-replication', false, { description: 'Use TLS towards the primary.' }),
  bool('tls-cluster', false, {
    description: 'Use TLS for the cluster bus and migrations.',
    variable: 'core.settings.tls_cluster',
  }),
  text('tls-protocols', null, { description: 'Allowed versions, such as `TLSv1.3`.' }),
  text('tls-ciphers', null, { description: 'Ciphers up to TLS 1.2.' }),
  text('tls-ciphersuites', null, { description: 'Cipher suites of TLS 1.3.' }),
  text('tls-groups', null, { description: 'Groups for the key exchange, such as `X25519:P-256`.' }),
  bool('tls-prefer-server-ciphers', false, { description: "Choose the cipher by the server's order." }),
  text('tls-dh-params-file', null, { description: 'Diffie-Hellman parameters.', flags: VOLATILE }),
  bool('tls-session-caching', true, { description: 'Let clients resume sessions.' }),
  int('tls-session-cache-size', 0, INT_MAX, 20 * KB, { description: 'Sessions cached.' }),
  int('tls-session-cache-timeout', 0, INT_MAX, 300, {
    description: 'Longest time in seconds that a session can be resumed.',
  }),
  int('max-new-tls-connections-per-cycle', 1, 1000, 1, {
    description: 'TLS connections accepted per loop iteration.',
    unsigned: true,
    variable: 'core.settings.max_new_tls_connections_per_cycle',
  }),
] as const;
