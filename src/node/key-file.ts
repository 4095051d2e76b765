/** The keys of the bus that a node has used and not dropped. The file lies beside nodes.conf, whose lock covers it. */

import { strerror } from '../base/errno.js';
import { normalizeText } from '../base/text-file.js';
import { NO_PASSWORD } from '../bus/bus-password.js';
import { LOCAL_DISK } from '../shard/disk.js';
import { NOWHERE, type Place } from './place.js';

const HEADER = 'kvasir-bus-keys 2';
/** Format 1 has no place. Release 0.10.0 put the inode and birth time of the directory after it. */
const HEADERS = /^kvasir-bus-keys (?:1(?: \d+:-?\d+)?|2 (\d+)((?: \S+)*))$/;

const isKey = (line: string): boolean => line === NO_PASSWORD || /^[0-9a-f]{64}$/.test(line);

export interface StoredKeys {
  readonly keys: readonly string[];
  /** Where the node ran when it stored them. */
  readonly place: Place;
}

export class KeyFile {
  /** The path and the text that it is known to have. */
  #saved = '';

  /** `nodesConf` returns the current path of nodes.conf, or null on a server that keeps no files. */
  constructor(
    private readonly nodesConf: () => string | null,
    private readonly warn: (text: string) => void,
  ) {}

  get #path(): string | null {
    const path = this.nodesConf();
    return path === null ? null : `${path}.keys`;
  }

  /** Null if there is no file. One that cannot be read has no keys. */
  read(): StoredKeys | null {
    const path = this.#path;
    try {
      const text = path === null ? undefined : LOCAL_DISK.read(path)?.toString('latin1');
      if (text === undefined) return null;
      const [header, ...lines] = normalizeText(text).trim().split(/\s*\n/);
      const [format, port = 0, names = ''] = HEADERS.exec(header!) ?? [];
      if (format === undefined || !lines.every(isKey))
        this.warn(`${path} is damaged. Using the keys that can be read.`);
      this.#saved = `${path} ${text}`;
      return { keys: lines.filter(isKey), place: { port: Number(port), names: names.split(' ').slice(1) } };
    } catch (error) {
      this.warn(`Could not read ${path}: ${strerror(error)}`);
      return { keys: [], place: NOWHERE };
    }
  }

  /** Removes the file if there are no keys. A failure only warns, and the next call tries again. */
  write(stored: StoredKeys): void {
    const path = this.#path;
    if (path === null) return;
    const failure = this.#store(path, stored);
    if (failure !== null)
      this.warn(
        `Could not ${failure.step} ${path}: ${failure.reason}. A restart with another password may cut this node off.`,
      );
  }

  #store(path: string, { keys, place }: StoredKeys): { step: string; reason: string } | null {
    try {
      const header = [HEADER, place.port, ...place.names].join(' ');
      const text = keys.length === 0 ? '' : `${[header, ...keys].join('\n')}\n`;
      if (this.#saved === `${path} ${text}`) return null;
      if (text === '') LOCAL_DISK.remove(path);
      const failure = text === '' ? null : LOCAL_DISK.replace(path, Buffer.from(text), true);
      if (failure === null) this.#saved = `${path} ${text}`;
      return failure;
    } catch (error) {
      return { step: keys.length === 0 ? 'remove' : 'write', reason: strerror(error) };
    }
  }
}
