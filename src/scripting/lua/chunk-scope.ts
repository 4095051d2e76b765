/** The JavaScript around a chunk's functions: its imports, the places of its globals, and what it hoists. */

import type { DebugLines } from './debug-lines.js';
import { type Compiled, layOut, quote } from './layout.js';
import type { DeferredFunction } from './syntax.js';

/** The runtime functions and values that compiled code receives in its first argument. */
export const IMPORTS = [
  'LuaTable',
  'NOTHING',
  'index',
  'field',
  'setIndex',
  'setField',
  'callable',
  'add',
  'subtract',
  'multiply',
  'divide',
  'modulo',
  'power',
  'exponentiate',
  'globalPlace',
  'negate',
  'length',
  'concatenate',
  'equal',
  'less',
  'lessOrEqual',
  'forNumber',
  'iterate',
  'iterateResult',
  'append',
  'results',
  'oldVararg',
  'twinned',
  'driven',
  'trampolined',
  'trampolinedTwin',
  'checked',
  'countStep',
  'errorAt',
  'constructorSizes',
] as const;

export interface CompiledChunk extends Compiled {
  /** The functions that the parser has skipped. The code passes an index into this list to `defer`. */
  readonly deferred: readonly DeferredFunction[];
}

export function finish(chunk: Chunk, body: string): CompiledChunk {
  const globals = [...chunk.globals].map(
    ([name, variable]) => `const ${variable}=globalPlace(globals,${quote(name)});`,
  );
  // A false match inside a string only adds an unused import.
  const used: string[] = IMPORTS.filter((name) => name === 'globalPlace' || body.includes(name));
  if (chunk.lines !== undefined) used.push('enter');
  const { source, sites } = layOut(
    `'use strict';const {${used.join(',')}}=imports;const {isArray}=Array;const {floor,min,max}=Math;let steps=0;` +
      `${globals.join('')}${body}`,
  );
  return { source, sites, deferred: chunk.deferred };
}

export class Chunk {
  /** Names of globals and the variables that hold their places. */
  readonly globals = new Map<string, string>();
  /** Declarations of hoisted functions, and names of hoisted variables. */
  readonly functions: string[] = [];
  readonly variables: string[] = [];
  readonly deferred: DeferredFunction[] = [];
  #names = 0;

  constructor(
    readonly coroutines: boolean,
    readonly lines: DebugLines | undefined,
    readonly hoists: boolean,
  ) {}

  /**
   * Returns statements that declare the hoisted functions and variables, and then return the main function.
   */
  surrounding(main: string): string {
    const { functions, variables } = this;
    if (variables.length === 0) return `${functions.join('')}return (${main});`;
    const release = `main.release=()=>{${variables.map((name) => `${name}=undefined;`).join('')}};`;
    return `var ${variables.join(',')};${functions.join('')}const main=(${main});${release}return main;`;
  }

  global(name: string): string {
    let variable = this.globals.get(name);
    if (variable === undefined) {
      variable = `g${this.globals.size}`;
      this.globals.set(name, variable);
    }
    return variable;
  }

  unique(prefix: string): string {
    return prefix + ++this.#names;
  }
}
