/** Finds the chains in a store. It keeps only their summaries, because a busy server writes thousands in a week. */
import { nextIteration } from '../../base/timers.js';
import { BackupError, DeniedError, inParallel, type Store } from '../store/store.js';
import { groupByDeployment } from './deployments.js';
import { CHAIN_FILE, CHAIN_NAME, type ChainSummary, decodeSummary, MANIFEST } from './manifest.js';

/** With more failed requests, the fault is the store's and not that of some chains. */
const MAX_FAILED_READS = 16;
/** A directory is read synchronously, and uploads share the thread. */
const READS_PER_ITERATION = 64;

/** A chain without a readable manifest. It could be any deployment's. */
export interface UnreadableChain {
  readonly name: string;
  readonly problem: string;
  /** It is another user's, or the bucket has archived it. */
  readonly isDenied: boolean;
}

export interface Catalog {
  /** The chains of each deployment, oldest first. */
  readonly deployments: readonly (readonly ChainSummary[])[];
  readonly unreadable: readonly UnreadableChain[];
}

export interface CatalogOptions {
  /** Chains whose manifests need not be read again, by name. */
  readonly known?: ReadonlyMap<string, ChainSummary>;
  readonly withFlushes?: boolean;
}

/** @throws BackupError */
export async function readCatalog(
  store: Store,
  { known, withFlushes = true }: CatalogOptions = {},
): Promise<Catalog> {
  const chains: ChainSummary[] = [];
  const unreadable: UnreadableChain[] = [];
  const names = (await store.folders()).filter((name) => CHAIN_NAME.test(name));
  const peerLists = new Map<string, readonly string[]>();
  let reads = 0;
  let failedReads = 0;
  await inParallel(names, 8, async (name) => {
    if (known?.has(name)) return void chains.push(known.get(name)!);
    if (++reads % READS_PER_ITERATION === 0) await nextIteration();
    const path = `${store.location}/${name}/${MANIFEST}`;
    let bytes: Buffer | null | undefined;
    try {
      bytes = await store.read(`${name}/${MANIFEST}`);
      if (bytes === null) {
        if (await hasOnlyParts(store, name)) throw new BackupError(`${path} is missing.`);
        return;
      }
      const chain = decodeSummary(bytes, name, path);
      const peers = chain.peers.join();
      if (!peerLists.has(peers)) peerLists.set(peers, chain.peers);
      chains.push({ ...chain, peers: peerLists.get(peers)!, flushes: withFlushes ? chain.flushes : [] });
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      const isDenied = error instanceof DeniedError;
      if (bytes === undefined && !isDenied && ++failedReads > MAX_FAILED_READS) throw error;
      unreadable.push({ name, problem: error.message, isDenied });
    }
  });
  return { deployments: groupByDeployment(chains), unreadable };
}

/** That is damage: a manifest is written before the first part, and removed after the last. */
async function hasOnlyParts(store: Store, name: string): Promise<boolean> {
  const files = await store.files(name);
  return (
    !files.has(MANIFEST) && [...files.keys()].some((file) => CHAIN_FILE.test(file) && file.endsWith('.gz'))
  );
}
