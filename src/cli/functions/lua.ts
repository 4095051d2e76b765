/** Reads a Lua library, which is loaded as it is. */
import { statSync } from 'node:fs';
import { basename, extname } from 'node:path';
import { fromUtf8 } from '../../base/bytes.js';
import { readTextFile } from '../../base/text-file.js';
import { ToolError } from '../../client/errors.js';

/** The library's name for a file that declares none. */
export const nameAfter = (file: string): string => basename(file, extname(file)).replace(/\W/g, '_');

/**
 * Returns the source for FUNCTION LOAD, or null if neither the file's name nor its shebang says Lua.
 * @param name if null, the name in the shebang, or else the file's name. @throws ToolError
 */
export function readLuaLibrary(file: string, name: string | null): { name: string; source: string } | null {
  // The bundler takes a directory for its index file.
  if (statSync(file).isDirectory()) return null;
  const text = readTextFile(fromUtf8(file));
  const shebang = /^#![^\r\n]*/.exec(text)?.[0];
  if (!/^#!lua\b/i.test(shebang ?? '')) {
    if (extname(file).toLowerCase() !== '.lua') return null;
    if (shebang !== undefined || /^[ \t]*#!lua\b/im.test(text))
      throw new ToolError(`${file}: "#!lua name=NAME" must be the very first line of a Lua library.`);
  }
  const declared = /\sname=(\S*)/i.exec(shebang ?? '');
  const chosen = name === null ? (declared?.[1] ?? nameAfter(file)) : fromUtf8(name);
  const options = (shebang ?? '#!lua').replace(declared?.[0] ?? '', '').trimEnd();
  const code = shebang === undefined ? `\n${text}` : text.slice(shebang.length).replace(/^\r/, '');
  return { name: chosen, source: `${options} name=${chosen}${code}` };
}
