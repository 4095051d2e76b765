/** Finds the AWS SDK's S3 client, which is an optional peer dependency. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { packageRoot } from '../../base/package-root.js';

const SDK = '@aws-sdk/client-s3';

const requirePeer = (): NodeJS.Require => createRequire(join(packageRoot, 'package.json'));

export const loadSdk = (): unknown => requirePeer()(SDK);

type Profile = Readonly<Record<string, string | undefined>>;

/** The settings of the AWS profile. Also renews the SDK's copy of its files, which it would otherwise keep for ever. */
export async function reloadProfile(): Promise<Profile> {
  const { parseKnownFiles, getProfileName } = createRequire(requirePeer().resolve(SDK))(
    '@smithy/core/config',
  ) as {
    parseKnownFiles(options: { ignoreCache: boolean }): Promise<Record<string, Profile>>;
    getProfileName(options: object): string;
  };
  return (await parseKnownFiles({ ignoreCache: true }))[getProfileName({})] ?? {};
}

/** Says how to install the SDK if `location` needs it and it is missing. Does not load it. */
export function missingSdk(location: string): string | undefined {
  try {
    if (location.startsWith('s3://')) requirePeer().resolve(SDK);
    return undefined;
  } catch {
    return `A backup in S3 needs the AWS SDK. Run "npm install ${SDK}" where Kvasir is installed.`;
  }
}
