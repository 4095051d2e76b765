/**
 * npm's install hook. It compiles the addon, unless a prebuilt or previously compiled one loads. It does
 * nothing in a checkout, where `npm run build` (or `npm start`, `npm test`) builds the addon and shows
 * progress.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { compile, root, tryAddon } from './native.mjs';

const forced = process.env.npm_config_build_from_source === 'true';
const checkout = existsSync(join(root, 'src'));

const loadError = forced ? 'npm_config_build_from_source asks for it' : tryAddon();
if (loadError === '') {
  // The usual case: nothing to do or print.
} else if (process.platform !== 'linux') {
  // A project that depends on Kvasir must still install on a developer's laptop.
  console.log('kvasir: the server needs Linux, so the native addon is not compiled on this system.');
} else if (checkout) {
  console.log('kvasir: a checkout; "npm run build" compiles the addon.');
} else {
  console.log(`kvasir: compiling the native addon, because ${loadError}`);
  try {
    await compile();
    const remainingError = tryAddon();
    if (remainingError !== '') throw new Error(`The addon was compiled but does not load: ${remainingError}`);
  } catch (error) {
    console.error(`kvasir: no native addon for ${process.platform}-${process.arch}.\n${error.message}`);
    process.exitCode = 1;
  }
}
