/** The keys of the bus that a node has used and not dropped. The file lies beside nodes.conf, whose lock covers it. */

import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import { normalizeText } from '../base/text-file.js';
import { NO_PASSWORD } from '../bus/bus-password.js';
import { LOCAL_DISK } from '../shard/disk.js';

const HEADER = 'kvasir-bus-keys 1';

const isKey = (line: string): boolean => line === NO_PASSWORD || /^[0-9a-f]{64}$/.test(line);

/** Tells the file's directory from a copy of it. A rename, another mount and another host leave it unchanged. */
function directoryIdOf(path: string): string {
  const { ino, birthtimeNs } = statSync(toPath(dirname(path)), { bigint: true });
  return `${ino}:${birthtimeNs}`;
}

export interface FoundKeys {
  readonly keys: readonly string[];
  /** The file was written in another directory. */
  readonly isCopy: boolean;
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
  read(): FoundKeys | null {
    const path = this.#path;
    try {
      const text = path === null ? undefined : LOCAL_DISK.read(path)?.toString('latin1');
      if (text === undefined) return null;
      const [header, ...lines] = normalizeText(text).trim().split(/\s*\n/);
      const [, format, directory] = /^(.*?)(?: (\d+:-?\d+))?$/s.exec(header!)!;
      if (format !== HEADER || !lines.every(isKey))
        this.warn(`${path} is damaged. Using the keys that can be read.`);
      this.#saved = `${path} ${text}`;
      return {
        keys: lines.filter(isKey),
        isCopy: directory !== undefined && directory !== directoryIdOf(path!),
      };
    } catch (error) {
      this.warn(`Could not read ${path}: ${strerror(error)}`);
      return { keys: [], isCopy: false };
    }
  }

  /** Removes the file if there are no keys. A failure only warns, and the next call tries again. */
  write(keys: readonly string[]): void {
    const path = this.#path;
    if (path === null) return;
    const failure = this.#store(path, keys);
    if (failure !== null)
      this.warn(
        `Could not ${failure.step} ${path}: ${failure.reason}. A restart with another password may cut this node off.`,
      );
  }

  #store(path: string, keys: readonly string[]): { step: string; reason: string } | null {
    try {
      const text = keys.length === 0 ? '' : `${HEADER} ${directoryIdOf(path)}\n${keys.join('\n')}\n`;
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
