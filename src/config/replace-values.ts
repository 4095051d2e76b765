/** Changes single lines of the configuration file. Unlike CONFIG REWRITE, it overrides no edit, included file or argument. */

import { accessSync, constants, realpathSync } from 'node:fs';
import { asciiLower, toPath, trimBytes } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import { readTextFile } from '../base/text-file.js';
import { type Config, findParameter } from './config.js';
import { quote, splitWords } from './quoting.js';
import { writeConfigFile } from './rewrite.js';

export interface Replacement {
  /** A parameter that takes one word, and is empty by default. */
  readonly name: string;
  /** The value that the file must have; null for any. */
  readonly from: string | null;
  readonly to: string;
}

/** Makes all replacements or none. Returns why that failed, or null. */
export function replaceValues(config: Config, replacements: readonly Replacement[]): string | null {
  if (config.file === null) return 'there is no such file';
  try {
    // The rename would replace a link, and a file that is read-only.
    const path = realpathSync(toPath(config.file), 'latin1');
    const old = readTextFile(path);
    const lines = old.split('\n');
    for (const { name, from, to } of replacements) {
      const words = lines.map((line) => splitWords(trimBytes(line, ' \t\r')) ?? []);
      const at = words.findLastIndex(([first = '']) => findParameter(asciiLower(first))?.name === name);
      const value = words[at]?.[1] ?? '';
      if (value === to && (at >= 0 || from === null)) continue;
      if (from !== null && value !== from) return `an argument, an included file or an edit sets ${name}`;
      const line = `${name} ${quote(to)}`;
      if (at >= 0) lines[at] = line;
      else lines.splice(lines.at(-1) === '' ? -1 : lines.length, 1, line, '');
    }
    const text = lines.join('\n');
    if (text === old) return null;
    accessSync(toPath(path), constants.W_OK);
    return writeConfigFile(config, path, text);
  } catch (error) {
    return strerror(error);
  }
}
