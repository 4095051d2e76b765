/** Runs bench/search-peers.py, which writes the data sets and drives hnswlib and faiss. */
import { execFileSync, spawn } from 'node:child_process';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { isExecutable } from '../../../../scripts/peers.js';
import type { Contender, Dataset, GraphSettings } from './contest.js';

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
    const args = [...this.#command, folder, 'prepare', name, `${count}`];
    const output = execFileSync('taskset', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
    return { folder, ...JSON.parse(output) };
  }

  async start({ folder }: Dataset, library: 'hnswlib' | 'faiss', graph: GraphSettings): Promise<Contender> {
    const args = [...this.#command, folder, library, `${graph.links}`, `${graph.buildEffort}`];
    const child = spawn('taskset', args, { stdio: ['pipe', 'pipe', 'inherit'] });
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const reply = async () => {
      const line = await lines.next();
      if (line.done) throw new Error(`${library} has ended`);
      return JSON.parse(line.value);
    };
    const call = (...words: (string | number)[]) => {
      child.stdin.write(`${words.join(' ')}\n`);
      return reply();
    };
    return {
      name: await reply(),
      moveTo: (core) => void execFileSync('taskset', ['-a', '-cp', `${core}`, `${child.pid}`]),
      add: async (first, count) => (await call('add', first, count)).seconds,
      search: (effort) => call('search', effort),
      finish: async () => ({}),
      close: () => void child.kill(),
    };
  }
}
