/** Passwords in the environment. `KVASIR_X_FILE` names a file with the value of `KVASIR_X`, as for Docker's secrets. */
import { fromUtf8, trimBytes } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import { readTextFile } from '../base/text-file.js';
import { ToolError } from '../client/errors.js';

/** Also a no-break space, which comes with a password that was copied from a page. */
const OUTER_SPACE = /^\s|\s$/;

/** Latin1 bytes; undefined if it is unset or empty. @throws ToolError */
export function readSecret(name: string, warn: (text: string) => void): string | undefined {
  const value = process.env[name] || undefined;
  const file = name.startsWith('KVASIR_') ? process.env[`${name}_FILE`] : undefined;
  // Node has replaced the bytes that are not UTF-8, so many passwords would have become the same.
  if (value?.includes('\ufffd'))
    throw new ToolError(`${name} is not UTF-8. Convert it, or give the password in a file.`);
  if (!file) {
    if (value !== undefined && OUTER_SPACE.test(value))
      warn(`WARNING: ${name} begins or ends with a space, tab or line break. That is part of the password.`);
    return value && fromUtf8(value);
  }
  if (value !== undefined) throw new ToolError(`Set only one of ${name} and ${name}_FILE.`);
  let secret: string;
  try {
    secret = trimBytes(readTextFile(fromUtf8(file)), '\r\n');
  } catch (error) {
    throw new ToolError(`Cannot read ${file}, which ${name}_FILE names: ${strerror(error)}`);
  }
  if (trimBytes(secret, ' \t') === '' || /[\r\n]/.test(secret))
    throw new ToolError(`${file}, which ${name}_FILE names, must have one line with the password.`);
  if (OUTER_SPACE.test(Buffer.from(secret, 'latin1').toString()))
    warn(
      `WARNING: The line in ${file}, which ${name}_FILE names, begins or ends with a space or tab. That is part of the password.`,
    );
  return secret;
}
