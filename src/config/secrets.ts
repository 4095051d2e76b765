/** Finds secrets in text that is about to be written to a file. */
import { isSensitive } from './config.js';
import { splitWords } from './quoting.js';

/**
 * Whether ACL rules contain a password hash. It counts as a secret: the hashes are unsalted, so a reader can
 * guess the passwords offline.
 */
export function hasPasswordHash(rules: string): boolean {
  return / #[0-9a-f]{64}/.test(rules);
}

export function configHasSecret(text: string): boolean {
  return text.split('\n').some((line) => {
    const [name = '', value = ''] = splitWords(line) ?? [];
    return name === 'user' ? hasPasswordHash(line) : isSensitive(name) && value !== '';
  });
}
