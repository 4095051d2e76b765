/** Names what an undo cannot restore. */
import { ALL_SLOTS } from '../../backup/archive/manifest.js';
import { subtract } from '../../base/slots.js';
import type { Report } from '../cluster/screen.js';
import type { Deployment, Shard } from '../import/deployment.js';
import { readIndexes } from '../import/indexes.js';
import { libraryConflict, libraryName } from '../import/library.js';

const NAMED_OF_A_KIND = 20;

type Kind = 'keys in foreign slots' | 'unsupported items' | 'parts of values' | 'compaction rules';

export class Gaps {
  readonly #counts = new Map<string, number>();

  constructor(private readonly report: Report) {}

  add(sentence: string): void {
    this.report.warning(`The undo cannot restore this: ${sentence}`);
  }

  /** Prints only the first of a kind on each shard. Those name the file that also has the others. */
  addOneOf(kind: Kind, shard: Shard, sentence: string): void {
    const group = `${kind} on ${shard.name}`;
    const count = (this.#counts.get(group) ?? 0) + 1;
    this.#counts.set(group, count);
    if (count <= NAMED_OF_A_KIND) this.add(sentence);
  }

  /** Call it when all shards are saved. */
  async finish(target: Deployment): Promise<void> {
    for (const [group, count] of this.#counts)
      if (count > NAMED_OF_A_KIND) this.add(`Further ${group}: ${count - NAMED_OF_A_KIND}.`);
    if (target.clustered) await this.#addThoseOfCluster(target);
  }

  async #addThoseOfCluster(target: Deployment): Promise<void> {
    const owners = target.shards.filter((shard) => target.slotsOf(shard).length > 0);
    const saved = new Set((await Promise.all(owners.map((shard) => shard.libraries()))).flat());
    const uneven = [...saved].filter((library) => libraryConflict(library, saved) !== null);
    for (const name of new Set(uneven.map(libraryName)))
      this.add(`Function library '${name}' differs between the shards. All will get the same version.`);
    for (const library of await target.libraries())
      if (!saved.has(library))
        this.add(`Function library '${libraryName(library)}' as only a primary without slots has it.`);
    if (subtract(ALL_SLOTS, target.assignedSlots).length > 0 && (await readIndexes(owners[0]!))?.length)
      this.add('The search indexes, until every slot of the cluster is assigned.');
  }
}
