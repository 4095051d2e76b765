/** The keys of the bus that a node has used and not dropped. The file lies beside nodes.conf, whose lock covers it. */

import { strerror } from '../base/errno.js';
import { normalizeText } from '../base/text-file.js';
import { NO_PASSWORD } from '../bus/bus-password.js';
import { LOCAL_DISK } from '../shard/disk.js';

const HEADER = 'kvasir-bus-keys 1';

const isKey = (line: string): boolean => line === NO_PASSWORD || /^[0-9a-f]{64}$/.test(line);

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
  read(): string[] | null {
    const path = this.#path;
    try {
      const text = path === null ? undefined : LOCAL_DISK.read(path)?.toString('latin1');
      if (text === undefined) return null;
      const [header, ...lines] = normalizeText(text).trim().split(/\s*\n/);
      if (header !== HEADER || !lines.every(isKey))
        this.warn(`${path} is damaged. Using the keys that can be read.`);
      this.#saved = `${path} ${text}`;
      return lines.filter(isKey);
    } catch (error) {
      this.warn(`Could not read ${path}: ${strerror(error)}`);
      return [];
    }
  }

  /** Removes the file if there are no keys. A failure only warns, and the next call tries again. */
  write(keys: readonly string[]): void {
    const path = this.#path;
    const text = `${[HEADER, ...keys].join('\n')}\n`;
    if (path === null || this.#saved === `${path} ${text}`) return;
    const failure = keys.length > 0 ? LOCAL_DISK.replace(path, Buffer.from(text), true) : remove(path);
    if (failure === null) this.#saved = `${path} ${text}`;
    else
      this.warn(
        `Could not ${failure.step} ${path}: ${failure.reason}. A restart with another password may cut this node off.`,
      );
  }
}

function remove(path: string): { step: string; reason: string } | null {
  try {
    LOCAL_DISK.remove(path);
    return null;
  } catch (error) {
    return { step: 'remove', reason: strerror(error) };
  }
}
