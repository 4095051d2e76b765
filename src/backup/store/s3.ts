/**
 * A store in an S3 bucket. The AWS SDK finds the credentials, and retries throttling, server errors and lost
 * connections. No file is large enough to need a multipart upload.
 */
import { createHash } from 'node:crypto';
import type { Readable } from 'node:stream';
import { errorCode } from '../../base/errno.js';
import { loadSdk, missingSdk } from './sdk.js';
import { BackupError, type Store } from './store.js';

const CONNECT_TIMEOUT_MS = 5000;
const SILENCE_TIMEOUT_MS = 30_000;
/** For one operation with its retries. */
const OPERATION_TIMEOUT_MS = 300_000;

interface Listing {
  Contents?: { Key: string; Size: number }[];
  CommonPrefixes?: { Prefix: string }[];
  NextContinuationToken?: string;
}

type CallOptions = { abortSignal: AbortSignal };
type Call<Input, Output = unknown> = (
  input: { Bucket: string } & Input,
  options: CallOptions,
) => Promise<Output>;

/** What is used of the SDK's class S3. The package is optional, so its own types may be missing. */
interface Client {
  headObject: Call<{ Key: string }>;
  getObject: Call<{ Key: string }, { Body: Readable }>;
  putObject: Call<{ Key: string; Body: Buffer; ContentMD5: string }>;
  deleteObject: Call<{ Key: string }>;
  listObjectsV2: Call<{ Prefix: string; Delimiter: string; ContinuationToken: string | undefined }, Listing>;
}

export class S3Store implements Store {
  readonly location: string;
  readonly #client: Client;
  readonly #bucket: string;
  readonly #prefix: string;

  constructor(location: string) {
    const missing = missingSdk(location);
    if (missing !== undefined) throw new BackupError(missing);
    const [bucket, ...folders] = location.slice('s3://'.length).split('/').filter(Boolean);
    this.location = `s3://${[bucket, ...folders].join('/')}`;
    this.#bucket = bucket!;
    this.#prefix = folders.map((folder) => `${folder}/`).join('');
    const { env } = process;
    const { S3 } = loadSdk() as { S3: new (options: object) => Client };
    this.#client = new S3({
      region: env.AWS_REGION || env.AWS_DEFAULT_REGION || 'us-east-1',
      followRegionRedirects: true,
      // Other stores than Amazon's seldom have a host name for each bucket, or the newer checksums.
      forcePathStyle: Boolean(env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL),
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      requestHandler: { connectionTimeout: CONNECT_TIMEOUT_MS, socketTimeout: SILENCE_TIMEOUT_MS },
    });
  }

  async folders(): Promise<string[]> {
    const prefixes = (await this.#list('')).flatMap((page) => page.CommonPrefixes ?? []);
    return prefixes.map(({ Prefix }) => Prefix.slice(this.#prefix.length, -1));
  }

  async files(folder: string): Promise<Map<string, number>> {
    const objects = (await this.#list(`${folder}/`)).flatMap((page) => page.Contents ?? []);
    return new Map(objects.map(({ Key, Size }) => [Key.slice(Key.lastIndexOf('/') + 1), Size]));
  }

  has(path: string): Promise<boolean> {
    return this.#call('read', path, async (object, options) => {
      return (await this.#client.headObject(object, options).catch(nullIfMissing)) !== null;
    });
  }

  read(path: string): Promise<Buffer | null> {
    return this.#call('read', path, async (object, options) => {
      // The SDK does not retry a response whose body breaks off.
      for (let retries = 2; ; retries--) {
        const response = await this.#client.getObject(object, options).catch(nullIfMissing);
        try {
          return response && Buffer.concat(await response.Body.toArray());
        } catch (error) {
          if (retries === 0) throw error;
        }
      }
    });
  }

  async write(path: string, bytes: Buffer): Promise<void> {
    const contents = { Body: bytes, ContentMD5: createHash('md5').update(bytes).digest('base64') };
    await this.#call('write', path, (object, options) =>
      this.#client.putObject({ ...object, ...contents }, options),
    );
  }

  async remove(path: string): Promise<void> {
    await this.#call('remove', path, (object, options) =>
      this.#client.deleteObject(object, options).catch(nullIfMissing),
    );
  }

  async #list(path: string): Promise<Listing[]> {
    const pages: Listing[] = [];
    let token: string | undefined;
    do {
      const page = await this.#call('list', path, ({ Bucket, Key }, options) =>
        this.#client.listObjectsV2(
          { Bucket, Prefix: Key, Delimiter: '/', ContinuationToken: token },
          options,
        ),
      );
      pages.push(page);
      token = page.NextContinuationToken;
    } while (token);
    return pages;
  }

  async #call<Result>(
    verb: string,
    path: string,
    call: (object: { Bucket: string; Key: string }, options: CallOptions) => Promise<Result>,
  ): Promise<Result> {
    const attempts = new AbortController();
    const timer = setTimeout(() => attempts.abort(), OPERATION_TIMEOUT_MS);
    try {
      return await call({ Bucket: this.#bucket, Key: this.#prefix + path }, { abortSignal: attempts.signal });
    } catch (error) {
      throw new BackupError(`Cannot ${verb} ${this.location}/${path}: ${describeFailure(error as Error)}`);
    } finally {
      clearTimeout(timer);
      // An attempt that was refused early may still be sending its body.
      attempts.abort();
    }
  }
}

function nullIfMissing(error: Error): null {
  if (error.name === 'NoSuchKey' || error.name === 'NotFound') return null;
  throw error;
}

/** Leaves out the error's message, in which a store may repeat the access key or the signed request. */
function describeFailure(error: Error & { $metadata?: { httpStatusCode?: number } }): string {
  if (error.name === 'CredentialsProviderError')
    return 'found no credentials, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY';
  if (error.name === 'AbortError') return 'timed out';
  const status = error.$metadata?.httpStatusCode;
  return `${errorCode(error) ?? error.name}${status === undefined ? '' : ` (HTTP ${status})`}`;
}
