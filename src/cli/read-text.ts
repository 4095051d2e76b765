/** Reads the tools' text input as editors and shells on any system save it. */
import { fromUtf8, toUtf8 } from '../base/bytes.js';
import { readTextFile } from '../base/text-file.js';

export function readText(file: string): string {
  return toUtf8(readTextFile(fromUtf8(file)));
}
