import { setFlagsFromString } from 'node:v8';
import { compileFunction } from 'node:vm';

/** compileFunction() without V8's compilation cache, which would keep the source and the code after a script is gone. */
export const compileUncached: typeof compileFunction = (source, parameters, options) => {
  setFlagsFromString('--no-compilation-cache');
  try {
    return compileFunction(source, parameters, options);
  } finally {
    setFlagsFromString('--compilation-cache');
  }
};
