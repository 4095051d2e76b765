import { setFlagsFromString } from 'node:v8';
import { compileFunction } from 'node:vm';

/** Node 20 caches only a vm.Script, and changing a flag slows its next compilation. */
const CACHES_FUNCTIONS = !process.versions.node.startsWith('20.');

/** compileFunction() without V8's compilation cache, which would keep the source and the code after a script is gone. */
export const compileUncached: typeof compileFunction = (source, parameters, options) => {
  if (!CACHES_FUNCTIONS) return compileFunction(source, parameters, options);
  setFlagsFromString('--no-compilation-cache');
  try {
    return compileFunction(source, parameters, options);
  } finally {
    setFlagsFromString('--compilation-cache');
  }
};
