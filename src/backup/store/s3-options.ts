/** The options of the S3 client. The environment and the AWS profile decide; Kvasir only supplies defaults. */
import { readFileSync } from 'node:fs';
import { strerror } from '../../base/errno.js';
import { reloadProfile } from './sdk.js';
import { BackupError } from './store.js';

const CONNECT_TIMEOUT_MS = 5000;
const SILENCE_TIMEOUT_MS = 30_000;

/** @throws BackupError */
export async function readClientOptions(): Promise<object> {
  const { env } = process;
  const profile = await reloadProfile();
  const setting = (name: string): string | undefined =>
    env[`AWS_${name.replace('.', '_').toUpperCase()}`] || profile[name];
  // The AWS CLI has these two settings, but the SDK for JavaScript does not read them.
  const style = setting('s3.addressing_style') ?? 'auto';
  const caFile = setting('ca_bundle');
  if (!['auto', 'path', 'virtual'].includes(style))
    throw new BackupError(`The addressing style of S3 is '${style}', but must be auto, path or virtual.`);
  return {
    region: env.AWS_REGION || env.AWS_DEFAULT_REGION || profile.region || 'us-east-1',
    followRegionRedirects: true,
    // Other stores than Amazon's seldom have a host name for each bucket, or the newer checksums.
    forcePathStyle:
      style === 'auto' ? Boolean(env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL) : style === 'path',
    ...(!setting('request_checksum_calculation') && { requestChecksumCalculation: 'WHEN_REQUIRED' }),
    ...(!setting('response_checksum_validation') && { responseChecksumValidation: 'WHEN_REQUIRED' }),
    requestHandler: {
      connectionTimeout: CONNECT_TIMEOUT_MS,
      socketTimeout: SILENCE_TIMEOUT_MS,
      ...(caFile && { httpsAgent: { ca: readCertificates(caFile) } }),
    },
  };
}

function readCertificates(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    throw new BackupError(`Cannot read the CA bundle ${file}: ${strerror(error)}`);
  }
}
