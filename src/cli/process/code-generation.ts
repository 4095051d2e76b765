/**
 * Removes `eval` and the function constructors from the standalone server's own context. If a JavaScript library ever
 * got hold of one of the server's objects, it could otherwise compile code with access to Node, through
 * `object.constructor.constructor`.
 *
 * V8's flag for this is read only when Node starts. The Lua compiler uses node:vm, which no object leads to.
 */

/** Not an arrow function, so that `new Function()` gets the same error. */
function refusing(name: string): () => never {
  function refuse(): never {
    throw new EvalError('Code generation from strings disallowed for this context');
  }
  return Object.defineProperty(refuse, 'name', { value: name });
}

export function disableCodeGeneration(): void {
  const samples = [() => {}, async () => {}, function* () {}, async function* () {}];
  for (const prototype of samples.map(Object.getPrototypeOf)) {
    // With the original prototype, `instanceof Function` keeps working.
    const replacement = Object.assign(refusing(prototype.constructor.name), { prototype });
    Object.defineProperty(prototype, 'constructor', { value: replacement });
  }
  Object.assign(globalThis, { Function: Function.prototype.constructor, eval: refusing('eval') });
}
