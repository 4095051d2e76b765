/** Deletes the chains of a deployment that no kept time needs. */
import { BackupError, inParallel, type Store } from '../store/store.js';
import { readCatalog } from './catalog.js';
import { auditChain } from './chain-reader.js';
import { CHAIN_FILE, MANIFEST, type Manifest, startOfChain } from './manifest.js';
import { Timeline } from './timeline.js';

/** Another process may take this long to copy a base. */
const LONGEST_COPY_MS = 24 * 3600 * 1000;

export interface PruneRequest {
  /** Selects the deployment: that of the newest chain with this ID. */
  readonly id: string;
  readonly now: number;
  readonly retentionMs: number;
  /** The chains that this server is still writing. */
  readonly open: readonly string[];
}

/** Returns the names of the deleted chains. @throws BackupError */
export async function prune(store: Store, { id, now, retentionMs, open }: PruneRequest): Promise<string[]> {
  const { deployments } = await readCatalog(store);
  const own = deployments
    .flat()
    .filter((chain) => chain.id === id)
    .map(({ name }) => name)
    .sort()
    .at(-1);
  const chains = deployments.find((one) => one.some(({ name }) => name === own)) ?? [];
  const timeline = new Timeline(chains);
  const neededAt = (time: number): Manifest[] => {
    const plan = timeline.plan(time);
    return plan.kind === 'covered' ? plan.pieces.map(({ chain }) => chain) : [];
  };
  const horizon = Math.floor((now - retentionMs) / 1000) * 1000;
  const newest = new Set(neededAt(Infinity));
  const needed = new Set([...newest, ...neededAt(horizon)]);
  const expired = chains.filter((chain) => {
    if (needed.has(chain) || open.includes(chain.name)) return false;
    const end = chain.spans.at(-1)?.to;
    return end === undefined ? startOfChain(chain.name) < now - LONGEST_COPY_MS : end < horizon;
  });
  if (expired.some(({ spans }) => spans.length > 0)) {
    if (newest.size === 0)
      throw new BackupError('The newest backup cannot be restored. See "kvasir backup verify".');
    for (const chain of newest) await auditChain(store, chain);
  }
  for (const { name } of expired) await removeChain(store, name);
  return expired.map(({ name }) => name);
}

/** Removes the manifest last, so that an interrupted removal is taken up again. */
export async function removeChain(store: Store, name: string): Promise<void> {
  const files = [...(await store.files(name)).keys()].filter(
    (file) => CHAIN_FILE.test(file) && file !== MANIFEST,
  );
  await inParallel(files, 8, (file) => store.remove(`${name}/${file}`));
  await store.remove(`${name}/${MANIFEST}`);
}
