import { X509Certificate } from 'node:crypto';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createAuthority, issueCertificate } from '../../../src/cli/cluster/local/certificate.js';
import { prepareCertificates } from '../../../src/cli/cluster/local/tls.js';
import { temporaryDirectory } from '../../support/tool-process.js';

test("generated certificates do not overwrite the user's own", async () => {
  const root = temporaryDirectory();
  mkdirSync(join(root, 'tls'));
  writeFileSync(join(root, 'tls/ca.key'), 'mine');
  await expect(prepareCertificates(root, '127.0.0.1', [])).rejects.toThrow(/would overwrite .*ca\.key/);
  expect(readdirSync(join(root, 'tls'))).toEqual(['ca.key']);
});

test.each(['10.1.2.3', '::1', 'fd00:1::', 'fd00::2:3', '1:2:3:4:5:6:7:8'])('a certificate for %s', (ip) => {
  const authority = createAuthority('authority');
  const { key, certificate } = issueCertificate(authority, 'node', ip);
  const [ca, node] = [new X509Certificate(authority.certificate), new X509Certificate(certificate)];
  expect([ca.ca, node.ca]).toEqual([true, false]);
  expect([node.checkIssued(ca), node.verify(ca.publicKey), node.checkPrivateKey(key)]).toEqual([
    true,
    true,
    true,
  ]);
  expect([node.checkIP(ip), node.checkHost('localhost'), node.checkIP('10.0.0.9')]).toEqual([
    ip,
    'localhost',
    undefined,
  ]);
});
