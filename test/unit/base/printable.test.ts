import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { fromUtf8 } from '../../../src/base/bytes.js';
import { printable, shellWord, withoutControls } from '../../../src/base/printable.js';

test('a name cannot add a line or control the terminal', () => {
  expect(printable(`${fromUtf8('é\u009b\u202e')}\x1b[31m\n[OK]\xff`)).toBe(
    'é\\xc2\\x9b\\xe2\\x80\\xae\\x1b[31m\\n[OK]\\xff',
  );
});

test('a message keeps its lines and its text', () => {
  expect(withoutControls('é\\\n\t\r\x1b\u009b')).toBe('é\\\n\t\\x0d\\x1b\\x9b');
});

test.each(['a/b.crt', '', 'my cluster', "it's $HOME `id` *", "é\n\x1b\\'1"])(
  'a shell reads %j back',
  (word) => {
    expect(shellWord(word)).not.toMatch(/\p{Cc}/u);
    expect(execFileSync('bash', ['-c', `printf %s ${shellWord(word)}`], { encoding: 'utf8' })).toBe(word);
  },
);
