/** Iterators for the generic `for`. Tables are traversed without a call or a look-up per key. */

import { keepHiddenClasses } from './hidden-classes.js';
import { callable } from './operations.js';
import { operationsFromHere } from './positions.js';
import { LuaTable } from './table.js';
import { all, type LuaFunction, type LuaResult, type LuaValue } from './value.js';

const endOfOperations = operationsFromHere();

export interface Iteration {
  /** The first two variables of the loop; valid after advance() has returned true. */
  key: LuaValue;
  value: LuaValue;
  advance(): boolean;
  /** Variable i of the loop, from 0. */
  variable(i: number): LuaValue;
}

/** The `next` and ipairs iterator functions, for recognizing the fast paths. Set by the base library. */
export const known: { next: LuaValue; inext: LuaValue } = { next: undefined, inext: undefined };

/** Starts a loop from its three values: iterator function, state and initial control value. */
export function iterate(iterator: LuaValue, state: LuaValue, control: LuaValue): Iteration {
  if (state instanceof LuaTable) {
    if (iterator === known.next && control === undefined) return new TableIteration(state);
    if (iterator === known.inext && control === 0) return new ArrayIteration(state);
  }
  return new CallIteration(typeof iterator === 'function' ? iterator : callable(iterator), state, control);
}

/** Like iterate(), for the results of one call. */
export function iterateResult(result: LuaResult): Iteration {
  const values = all(result);
  return iterate(values[0], values[1], values[2]);
}

export class TableIteration implements Iteration {
  key: LuaValue = undefined;
  value: LuaValue = undefined;
  #index = 0;
  #place = 1;
  /**
   * The table's sizes at the start of the loop. Entries appended later are skipped, because otherwise the
   * loop might never end.
   */
  readonly #indices: number;
  readonly #endPlace: number;

  constructor(private readonly table: LuaTable) {
    this.#indices = table.items.length;
    this.#endPlace = table.entries.length;
  }

  advance(): boolean {
    const { items } = this.table;
    while (this.#index < this.#indices && this.#index < items.length) {
      const value = items[this.#index++];
      if (value === undefined) continue;
      this.key = this.#index;
      this.value = value;
      return true;
    }
    const place = this.#place < this.#endPlace ? this.table.placeFrom(this.#place) : -1;
    if (place < 0 || place >= this.#endPlace) return false;
    const { entries } = this.table;
    this.#place = place + 2;
    this.key = entries[place - 1];
    this.value = entries[place];
    return true;
  }

  variable(i: number): LuaValue {
    return i === 0 ? this.key : i === 1 ? this.value : undefined;
  }
}

class ArrayIteration implements Iteration {
  key = 0;
  value: LuaValue = undefined;

  constructor(private readonly table: LuaTable) {}

  advance(): boolean {
    this.value = this.table.get(++this.key);
    return this.value !== undefined;
  }

  variable(i: number): LuaValue {
    return i === 0 ? this.key : i === 1 ? this.value : undefined;
  }
}

class CallIteration implements Iteration {
  key: LuaValue;
  value: LuaValue = undefined;
  #values: readonly LuaValue[] = [];

  constructor(
    private readonly iterator: LuaFunction,
    private readonly state: LuaValue,
    control: LuaValue,
  ) {
    this.key = control;
  }

  advance(): boolean {
    const { iterator } = this;
    const result = iterator(this.state, this.key);
    if (Array.isArray(result)) {
      this.#values = result;
      this.key = result[0];
      this.value = result[1];
    } else {
      this.#values = [];
      this.key = result as LuaValue;
      this.value = undefined;
    }
    return this.key !== undefined;
  }

  variable(i: number): LuaValue {
    return i === 0 ? this.key : this.#values[i];
  }
}

endOfOperations();

const empty = new LuaTable([]);
keepHiddenClasses(
  new TableIteration(empty),
  new ArrayIteration(empty),
  new CallIteration(() => undefined, undefined, undefined),
);
