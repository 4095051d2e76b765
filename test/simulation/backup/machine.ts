/** The fake clocks, store and upload thread of the simulated year. */
import { BackupError, type Store } from '../../../src/backup/store/store.js';

export class MemoryStore implements Store {
  readonly location = 'memory';
  readonly chains = new Map<string, Map<string, Buffer>>();
  requests = 0;
  fails = (_path: string, _isWrite: boolean): boolean => false;

  async folders() {
    this.#request('');
    return [...this.chains.keys()];
  }

  async files(folder: string) {
    return new Map([...this.#request(folder).files].map(([name, bytes]) => [name, bytes.length]));
  }

  async has(path: string) {
    const { files, name } = this.#request(path);
    return files.has(name);
  }

  async read(path: string) {
    const { files, name } = this.#request(path);
    return files.has(name) ? Buffer.from(files.get(name)!) : null;
  }

  async write(path: string, bytes: Buffer) {
    const { folder, files, name } = this.#request(path, true);
    this.chains.set(folder, files.set(name, Buffer.from(bytes)));
  }

  async remove(path: string) {
    const { folder, files, name } = this.#request(path);
    files.delete(name);
    if (files.size === 0) this.chains.delete(folder);
  }

  #request(path: string, isWrite = false) {
    this.requests++;
    if (this.fails(path, isWrite)) throw new BackupError(`Cannot reach ${path}`);
    const [folder = '', name = ''] = path.split('/');
    return { folder, name, files: this.chains.get(folder) ?? new Map<string, Buffer>() };
  }
}

export const START = Date.parse('2030-01-01T00:00:00Z');

/** Nodes take turns, so one set of clocks serves them all. */
export const machine = {
  monotonicMs: 0,
  /** Of the node whose turn it is. */
  clockErrorMs: 0,
  store: new MemoryStore(),
  uploads: [] as Promise<unknown>[],
  wallMs: (): number => START + machine.monotonicMs + machine.clockErrorMs,
};
