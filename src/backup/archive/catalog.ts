/** Finds the chains in a store, and the deployments that wrote them. */
import { BackupError, DeniedError, inParallel, type Store } from '../store/store.js';
import { CHAIN_FILE, CHAIN_NAME, decodeManifest, MANIFEST, type Manifest } from './manifest.js';

export interface Catalog {
  /** The chains of each deployment, oldest first. */
  readonly deployments: readonly (readonly Manifest[])[];
  /** Chains without a readable manifest. They could be any deployment's. A private one is another user's. */
  readonly unreadable: readonly {
    readonly name: string;
    readonly problem: string;
    readonly isPrivate?: boolean;
  }[];
}

/** @throws BackupError */
export async function readCatalog(store: Store): Promise<Catalog> {
  const chains: Manifest[] = [];
  const unreadable: Catalog['unreadable'][number][] = [];
  const names = (await store.folders()).filter((name) => CHAIN_NAME.test(name));
  await inParallel(names, 8, async (name) => {
    const path = `${name}/${MANIFEST}`;
    const bytes = await store.read(path).catch((error: unknown) => {
      if (error instanceof DeniedError) return error;
      throw error;
    });
    if (bytes instanceof DeniedError) {
      unreadable.push({ name, problem: bytes.message, isPrivate: true });
      return;
    }
    if (bytes === null) {
      // A manifest is written before the first part, and removed after the last.
      const files = await store.files(name);
      const hasParts = [...files.keys()].some((file) => CHAIN_FILE.test(file) && file.endsWith('.gz'));
      if (hasParts && !files.has(MANIFEST))
        unreadable.push({ name, problem: `${store.location}/${path} is missing.` });
      return;
    }
    try {
      chains.push(decodeManifest(bytes, name, `${store.location}/${path}`));
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      unreadable.push({ name, problem: error.message });
    }
  });
  return { deployments: groupByDeployment(chains), unreadable };
}

export function groupByDeployment(chains: readonly Manifest[]): Manifest[][] {
  const byName = (a: Manifest, b: Manifest): number => (a.name < b.name ? -1 : 1);
  let deployments: Manifest[][] = [];
  for (const chain of chains.toSorted(byName)) {
    const related = deployments.filter((earlier) => earlier.some((other) => areRelated(other, chain)));
    deployments = [...deployments.filter((one) => !related.includes(one)), [...related.flat(), chain]];
  }
  return deployments.map((one) => one.sort(byName)).sort((a, b) => byName(a[0]!, b[0]!));
}

/**
 * A gossip cluster has no ID, so two nodes belong together if each has known the other. A node's own ID is not enough,
 * because CLUSTER RESET SOFT lets it take that ID to another cluster.
 */
function areRelated(earlier: Manifest, later: Manifest): boolean {
  if (earlier.id !== later.id) return earlier.peers.includes(later.id) && later.peers.includes(earlier.id);
  if (earlier.run === later.run || earlier.peers.length === 0) return true;
  return earlier.peers.some((peer) => later.peers.includes(peer));
}
