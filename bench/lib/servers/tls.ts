import { execFileSync } from 'node:child_process';

/** Writes a key and its self-signed certificate to one file. */
export function writeCertificate(pem: string): void {
  const about = ['-newkey', 'rsa:2048', '-nodes', '-days', '2', '-subj', '/CN=localhost'];
  execFileSync('openssl', ['req', '-x509', ...about, '-keyout', pem, '-out', pem], { stdio: 'ignore' });
}

export function tlsArguments(port: number, pem: string): string[] {
  return [
    ...['--tls-port', `${port}`, '--tls-auth-clients', 'no'],
    ...['--tls-key-file', pem, '--tls-cert-file', pem, '--tls-ca-cert-file', pem],
  ];
}
