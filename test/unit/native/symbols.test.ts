/** scripts/prebuild.mjs refuses a binary that needs more than glibc 2.28 and GCC 8. These calls are known to need more. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const native = join(import.meta.dirname, '../../../native');
const TOO_NEW =
  /\b([fl]?stat|fstatat|gettid|pthread_sigmask)\(|\b(current_exception|exception_ptr)\b|<future>/;
/** Calls fstat() only with musl. */
const EXEMPT = 'core/base/system/file_size.h';

test('the addon calls nothing that prebuilt binaries cannot have', () => {
  const offenders = readdirSync(native, { recursive: true, encoding: 'utf8' })
    .filter((file) => /^(core|addon)\/.*\.(h|cc)$/.test(file) && file !== EXEMPT)
    .filter((file) => TOO_NEW.test(readFileSync(join(native, file), 'utf8').replace(/\/\/.*/g, '')));
  expect(offenders).toEqual([]);
});
