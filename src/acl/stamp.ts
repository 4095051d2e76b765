/**
 * The stamp in an ACL file's `user default` line names the `requirepass` that the line was written for. A start with another
 * `requirepass` thus knows of an edit. The stamp is two rules that cancel out, `#HASH !HASH`, so Valkey reads the line too.
 */

import { trimBytes } from '../base/bytes.js';
import { hashPassword } from './user.js';

const STAMP = / +#([0-9a-f]{64}) +!\1(?=\s|$)/;

export const stampOf = (requirepass: string): string => hashPassword(`requirepass ${requirepass}`);

/** Wherever it is: release 0.10.0 wrote it after the name, and a script may append rules. */
export const stampIn = (line: string): string | undefined => STAMP.exec(line)?.[1];

export const withoutStamp = (line: string): string => line.replace(STAMP, '');

/** At the end, because scripts recognise the line by its beginning. */
export function withStamp(line: string, requirepass: string): string {
  const stamp = stampOf(requirepass);
  return `${trimBytes(withoutStamp(line), ' \t\r')} #${stamp} !${stamp}`;
}
