/**
 * Compiles the addon of an installed package, unless a prebuilt or previously compiled one loads. Users run it
 * themselves: pnpm fails on a package with an install hook. In a checkout, `npm run build` builds the addon.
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
  // A project that runs this in its own hook must still install on a developer's laptop.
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
