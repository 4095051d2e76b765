/** `kvasir cluster import`: `kvasir import --no-follow`, with the arguments of `valkey-cli --cluster import`. */

import { type Address, formatAddress } from '../../client/address.js';
import { ClusterView } from '../../client/cluster/view.js';
import { RefusalError, ToolError } from '../../client/errors.js';
import { requireDataServer } from '../../client/info.js';
import { runImport } from '../../transfer/import.js';
import { Deployment } from '../../transfer/server/deployment.js';
import { ServerSource } from '../../transfer/sources/server-source.js';
import { Transfer } from '../../transfer/transfer.js';
import {
  type AccessOptions,
  accessOf,
  optionsOfSide,
  withAskedPassword,
  withoutCredentials,
} from '../access.js';
import { stopSignal } from '../interruption.js';
import { checkUndoOptions, policyOf, type TransferOptions } from '../transfer-options.js';
import { requireHealthy } from './command-check.js';
import type { Context } from './context.js';

export interface ImportOptions extends AccessOptions, TransferOptions {
  readonly from: Address;
  readonly copy?: boolean;
  readonly scan?: boolean;
  readonly migrateTimeout: number;
}

export const IMPORT_HELP = `
Unlike valkey-cli's, this import copies: the source keeps its keys, with or without --copy.
\`kvasir import\` does the same, and then follows the source's changes.
`;

export async function runClusterImport(
  context: Context,
  seed: Address,
  options: ImportOptions,
): Promise<boolean> {
  const { report } = context;
  checkUndoOptions(options);
  // The source shares the cluster's TLS options, but never gets its password.
  const own = await withAskedPassword(optionsOfSide(options, 'from'), 'Password of the source: ');
  const access = accessOf({ ...withoutCredentials(options), ...own, host: options.from.host }, 'from');
  const timeoutMs = options.migrateTimeout;
  const copy = async (server: Deployment): Promise<void> => {
    requireDataServer(formatAddress(options.from), server.info);
    await ClusterView.use(seed, context.access, async (view) => requireHealthy(context, view));
    if (!options.copy) report.line(`This copies the keys. ${formatAddress(options.from)} keeps them.`);
    await Deployment.use({ address: seed, access: { ...context.access, timeoutMs } }, async (target) => {
      const policy = policyOf(options);
      const transfer = await Transfer.check(new ServerSource(server, !options.scan), target, policy, report);
      if (!context.dryRun)
        await runImport(
          transfer,
          { target, policy, report },
          { stop: stopSignal(), patienceMs: context.waitMs },
        );
    });
  };
  await Deployment.use({ address: options.from, access: { ...access, timeoutMs } }, copy).catch(
    (error: unknown) => {
      const needsPassword =
        error instanceof RefusalError &&
        error.code === 'NOAUTH' &&
        error.node === formatAddress(options.from);
      throw needsPassword
        ? new ToolError(`${error.message}\nGive the source's password with --from-password.`)
        : error;
    },
  );
  return true;
}
