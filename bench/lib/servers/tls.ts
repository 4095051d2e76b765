import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Writes a key and its self-signed certificate to one file. */
export function writeCertificate(pem: string): void {
  const about = ['-newkey', 'rsa:2048', '-nodes', '-days', '2', '-subj', '/CN=localhost'];
  execFileSync('openssl', ['req', '-x509', ...about, '-keyout', pem, '-out', pem], { stdio: 'ignore' });
}

/** Writes a configuration into `folder`, and returns the variables with which an OpenSSL client offers only this group. */
export function clientGroupEnvironment(folder: string, group: string): NodeJS.ProcessEnv {
  const file = join(folder, `${group}.cnf`);
  writeFileSync(
    file,
    `openssl_conf = init\n[init]\nssl_conf = ssl\n[ssl]\nsystem_default = client\n[client]\nGroups = ${group}\n`,
  );
  return { OPENSSL_CONF: file };
}

export function tlsArguments(port: number, pem: string): string[] {
  return [
    ...['--tls-port', `${port}`, '--tls-auth-clients', 'no'],
    ...['--tls-key-file', pem, '--tls-cert-file', pem, '--tls-ca-cert-file', pem],
  ];
}
