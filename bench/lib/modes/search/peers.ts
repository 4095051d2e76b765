/** Runs bench/search-peers.py, which writes the data sets and measures hnswlib and faiss. */
import { execFileSync } from 'node:child_process';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { isExecutable } from '../../../../scripts/peers.js';
import type { Curve } from './curve.js';

export interface Dataset {
  /** Holds base.f32, queries.f32 and truth.i32. */
  readonly folder: string;
  readonly count: number;
  readonly dimensions: number;
  readonly queries: number;
  /** The true nearest vectors that truth.i32 has for each query. */
  readonly neighbors: number;
}

/** What every server and library is measured with. */
export interface GraphSettings {
  readonly links: number;
  readonly buildEffort: number;
  readonly efforts: readonly number[];
  /** A curve ends at this recall. */
  readonly lastRecall: number;
  readonly rounds: number;
}

export class PythonPeers {
  readonly #command: string[];

  /** @throws if the Python environment is missing */
  constructor(root: string, core: number) {
    const prefix = resolve(process.env.SEARCH_PEERS || join(homedir(), '.cache/search-peers'));
    const python = join(prefix, 'bin/python');
    if (!isExecutable(python))
      throw new Error(
        `--search needs hnswlib and faiss. Set SEARCH_PEERS, or run: micromamba create -p ${prefix} --override-channels -c conda-forge hnswlib faiss-cpu 'libblas=*=*openblas'`,
      );
    this.#command = ['-c', `${core}`, python, join(root, 'bench/search-peers.py')];
  }

  /** Writes up to `count` vectors to the folder. */
  prepare(folder: string, name: string, count: number): Dataset {
    return { folder, ...this.#run<Omit<Dataset, 'folder'>>(folder, 'prepare', name, `${count}`) };
  }

  measure({ folder }: Dataset, library: 'hnswlib' | 'faiss', settings: GraphSettings): Curve {
    return this.#run(folder, library, JSON.stringify(settings));
  }

  #run<T>(...args: string[]): T {
    const stdio = ['ignore', 'pipe', 'inherit'] as ['ignore', 'pipe', 'inherit'];
    return JSON.parse(execFileSync('taskset', [...this.#command, ...args], { encoding: 'utf8', stdio }));
  }
}
