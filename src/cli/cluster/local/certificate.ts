/** Issues X.509 certificates (RFC 5280) with P-256 keys. Node can sign, but has no API that builds a certificate. */
import { generateKeyPairSync, type KeyObject, randomBytes, sign } from 'node:crypto';
import { isIPv4 } from 'node:net';

export interface Identity {
  readonly name: string;
  readonly key: KeyObject;
  /** PEM. */
  readonly certificate: string;
}

const DAY_MS = 86_400_000;
const VALID_DAYS = 3650;

/** One DER element. */
function der(tag: number, ...parts: Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  const { length } = body;
  const size =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...size]), body]);
}

const sequence = (...parts: Buffer[]): Buffer => der(0x30, ...parts);
const oid = (hex: string): Buffer => der(0x06, Buffer.from(hex, 'hex'));
const TRUE = der(0x01, Buffer.of(0xff));
const ECDSA_WITH_SHA256 = sequence(oid('2a8648ce3d040302'));
const COMMON_NAME = oid('550403');
const SUBJECT_KEY_ID = oid('551d0e');
const KEY_USAGE = oid('551d0f');
const SUBJECT_ALT_NAME = oid('551d11');
const BASIC_CONSTRAINTS = oid('551d13');
const AUTHORITY_KEY_ID = oid('551d23');

const distinguishedName = (name: string): Buffer =>
  sequence(der(0x31, sequence(COMMON_NAME, der(0x0c, Buffer.from(name)))));
/**
 * A key identifier: the start of the public point's x coordinate. Strict verifiers need one, but it may be
 * derived in any way.
 */
const keyId = (key: KeyObject): Buffer =>
  Buffer.from(key.export({ format: 'jwk' }).x!, 'base64url').subarray(0, 20);

function time(ms: number): Buffer {
  const digits = `${new Date(ms).toISOString().replace(/\D/g, '').slice(0, 14)}Z`;
  return digits < '2050' ? der(0x17, Buffer.from(digits.slice(2))) : der(0x18, Buffer.from(digits));
}

function ipBytes(ip: string): Buffer {
  if (isIPv4(ip)) return Buffer.from(ip.split('.').map(Number));
  // The URL class rewrites an embedded IPv4 address as hexadecimal groups.
  const canonical = new URL(`http://[${ip.replace(/%.*/, '')}]`).hostname.slice(1, -1);
  const [head = '', tail = ''] = canonical.split('::').map((part) =>
    part
      .split(':')
      .map((group) => group.padStart(4, '0'))
      .join(''),
  );
  return Buffer.from(head.padEnd(32 - tail.length, '0') + tail, 'hex');
}

export function createAuthority(name: string): Identity {
  return create(name, null, [
    sequence(BASIC_CONSTRAINTS, TRUE, der(0x04, sequence(TRUE))),
    // keyCertSign and cRLSign
    sequence(KEY_USAGE, TRUE, der(0x04, der(0x03, Buffer.of(1, 0x06)))),
  ]);
}

/**
 * Issues a certificate that is valid for both servers and clients.
 * @param ip if given, the certificate names this address and localhost
 */
export function issueCertificate(authority: Identity, name: string, ip?: string): Identity {
  const extensions = [sequence(AUTHORITY_KEY_ID, der(0x04, sequence(der(0x80, keyId(authority.key)))))];
  if (ip !== undefined) {
    const names = sequence(der(0x82, Buffer.from('localhost')), der(0x87, ipBytes(ip)));
    extensions.push(sequence(SUBJECT_ALT_NAME, der(0x04, names)));
  }
  return create(name, authority, extensions);
}

function create(name: string, issuer: Identity | null, extensions: readonly Buffer[]): Identity {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const now = Date.now();
  const body = sequence(
    der(0xa0, der(0x02, Buffer.of(2))), // version 3
    der(0x02, Buffer.of(1), randomBytes(15)), // a positive serial number
    ECDSA_WITH_SHA256,
    distinguishedName(issuer?.name ?? name),
    sequence(time(now - DAY_MS), time(now + VALID_DAYS * DAY_MS)),
    distinguishedName(name),
    publicKey.export({ type: 'spki', format: 'der' }),
    der(0xa3, sequence(sequence(SUBJECT_KEY_ID, der(0x04, der(0x04, keyId(publicKey)))), ...extensions)),
  );
  const signature = der(0x03, Buffer.of(0), sign('sha256', body, issuer?.key ?? privateKey));
  const lines = sequence(body, ECDSA_WITH_SHA256, signature)
    .toString('base64')
    .match(/.{1,64}/g)!;
  const certificate = ['-----BEGIN CERTIFICATE-----', ...lines, '-----END CERTIFICATE-----', ''].join('\n');
  return { name, key: privateKey, certificate };
}
