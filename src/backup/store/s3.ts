/**
 * A store in an S3 bucket. The AWS SDK finds the credentials, and retries throttling, server errors and lost
 * connections. No file is large enough to need a multipart upload.
 */

import { createHash } from 'node:crypto';
import type { Readable } from 'node:stream';
import { monotonicMs } from '../../base/clock.js';
import { errorCode } from '../../base/errno.js';
import { readClientOptions } from './s3-options.js';
import { loadSdk, missingSdk } from './sdk.js';
import { BackupError, DeniedError, type Store } from './store.js';

/** After a failure, a client of this age is replaced, so that rotated credentials and certificates are read. */
const RENEWAL_MS = 2000;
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
  destroy(): void;
}

interface Session {
  readonly client: Promise<Client>;
  readonly startedAt: number;
  runningCalls: number;
}

type SdkError = Error & { $metadata?: { httpStatusCode?: number } };

export class S3Store implements Store {
  readonly location: string;
  readonly #S3: new (
    options: object,
  ) => Client;
  #session: Session | null = null;
  readonly #bucket: string;
  readonly #prefix: string;

  constructor(location: string) {
    const missing = missingSdk(location);
    if (missing !== undefined) throw new BackupError(missing);
    const [bucket, ...folders] = location.slice('s3://'.length).split('/').filter(Boolean);
    this.location = `s3://${[bucket, ...folders].join('/')}`;
    this.#bucket = bucket!;
    this.#prefix = folders.map((folder) => `${folder}/`).join('');
    this.#S3 = (loadSdk() as { S3: new (options: object) => Client }).S3;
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
    return this.#call('read', path, async (client, object, options) => {
      return (await client.headObject(object, options).catch(nullIfMissing)) !== null;
    });
  }

  read(path: string): Promise<Buffer | null> {
    return this.#call('read', path, async (client, object, options) => {
      // The SDK does not retry a response whose body breaks off.
      for (let retries = 2; ; retries--) {
        const response = await client.getObject(object, options).catch(nullIfMissing);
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
    await this.#call('write', path, (client, object, options) =>
      client.putObject({ ...object, ...contents }, options),
    );
  }

  async remove(path: string): Promise<void> {
    await this.#call('remove', path, (client, object, options) =>
      client.deleteObject(object, options).catch(nullIfMissing),
    );
  }

  async #list(path: string): Promise<Listing[]> {
    const pages: Listing[] = [];
    let token: string | undefined;
    do {
      const page = await this.#call('list', path, (client, { Bucket, Key }, options) =>
        client.listObjectsV2({ Bucket, Prefix: Key, Delimiter: '/', ContinuationToken: token }, options),
      );
      pages.push(page);
      token = page.NextContinuationToken;
    } while (token);
    return pages;
  }

  async #call<Result>(
    verb: string,
    path: string,
    call: (client: Client, object: { Bucket: string; Key: string }, options: CallOptions) => Promise<Result>,
  ): Promise<Result> {
    this.#session ??= {
      client: readClientOptions().then((options) => new this.#S3(options)),
      startedAt: monotonicMs(),
      runningCalls: 0,
    };
    const session = this.#session;
    session.runningCalls++;
    let client: Client | undefined;
    const attempts = new AbortController();
    const timer = setTimeout(() => attempts.abort(), OPERATION_TIMEOUT_MS);
    try {
      client = await session.client;
      return await call(
        client,
        { Bucket: this.#bucket, Key: this.#prefix + path },
        { abortSignal: attempts.signal },
      );
    } catch (error) {
      if (this.#session === session && monotonicMs() - session.startedAt >= RENEWAL_MS) this.#session = null;
      if (error instanceof BackupError) throw error;
      const message = `Cannot ${verb} ${this.location}/${path}: ${describeFailure(error as SdkError)}`;
      throw isDenial(error as SdkError) ? new DeniedError(message) : new BackupError(message);
    } finally {
      clearTimeout(timer);
      // An attempt that was refused early may still be sending its body.
      attempts.abort();
      if (--session.runningCalls === 0 && this.#session !== session) client?.destroy();
    }
  }
}

const isDenial = ({ name, $metadata }: SdkError): boolean =>
  $metadata?.httpStatusCode === 403 || name.startsWith('KMS.');

function nullIfMissing(error: Error): null {
  if (error.name === 'NoSuchKey' || error.name === 'NotFound') return null;
  throw error;
}

/** Leaves out the error's message, in which a store may repeat the access key or the signed request. */
function describeFailure(error: SdkError): string {
  if (error.name === 'CredentialsProviderError')
    return 'found no credentials, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY';
  if (error.name === 'AbortError') return 'timed out';
  const status = error.$metadata?.httpStatusCode;
  return `${errorCode(error) ?? error.name}${status === undefined ? '' : ` (HTTP ${status})`}`;
}
