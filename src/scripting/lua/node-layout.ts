/**
 * Simulates which nodes the numeric keys of a table would occupy in the hash part of Lua 5.1: a chained
 * scatter table with Brent's variation. A key whose value is nil keeps its node until another key hashes to
 * it. So the layout decides when the hash part is full and the table is resized, and with that `#t`
 * (table-shape.ts). It stores no values.
 */
import { keepHiddenClasses } from './hidden-classes.js';
import type { LuaValue } from './value.js';

/**
 * The limits of the simulation, which reads the whole table at each resize. Beyond these limits, table.ts
 * only counts the free nodes, and that needs fewer resizes.
 */
export const MAX_LAYOUT_ENTRIES = 256;
export const MAX_LAYOUT_RESIZES = 64;

interface Node {
  key: number;
  /** The next position in the collision chain. */
  next: number | undefined;
}

const float = new Float64Array(1);
const halves = new Uint32Array(float.buffer);

export class NodeLayout {
  readonly #nodes: (Node | undefined)[];
  /** All positions from here on have been used. */
  #usedFrom: number;

  constructor(
    size: number,
    private readonly table: { get(key: number): LuaValue },
    readonly resizes: number,
  ) {
    this.#nodes = new Array(size);
    this.#usedFrom = size;
  }

  /** The keys that have a value, in the order in which a resize moves them. */
  liveKeys(): number[] {
    return this.#nodes
      .filter((node) => this.#isLive(node))
      .map((node) => node!.key)
      .reverse();
  }

  get freeNodes(): number {
    return this.#nodes.length - this.liveKeys().length;
  }

  /** Gives the key a node unless it has one. Returns false if the table must be resized first. */
  place(key: number): boolean {
    const nodes = this.#nodes;
    const home = this.#home(key);
    if (this.#search(home, (node) => node.key === key) !== undefined) return true;
    const occupant = nodes[home];
    if (occupant === undefined || !this.#isLive(occupant)) {
      nodes[home] = { key, next: occupant?.next };
      return true;
    }
    while (this.#usedFrom > 0 && nodes[this.#usedFrom - 1] !== undefined) this.#usedFrom--;
    const free = this.#usedFrom - 1;
    if (free < 0) return false;
    const predecessor = this.#search(this.#home(occupant.key), (node) => node.next === home);
    if (predecessor === undefined) {
      nodes[free] = { key, next: occupant.next };
      occupant.next = free;
    } else {
      // The occupant belongs to another collision chain, so it moves to the free node.
      predecessor.next = free;
      nodes[free] = occupant;
      nodes[home] = { key, next: undefined };
    }
    return true;
  }

  #search(from: number, matches: (node: Node) => boolean): Node | undefined {
    let node = this.#nodes[from];
    while (node !== undefined && !matches(node))
      node = node.next === undefined ? undefined : this.#nodes[node.next];
    return node;
  }

  #isLive(node: Node | undefined): boolean {
    return node !== undefined && this.table.get(node.key) !== undefined;
  }

  #home(key: number): number {
    // Adding 0 turns -0 into 0.
    float[0] = key + 0;
    return ((halves[0]! + halves[1]!) >>> 0) % ((this.#nodes.length - 1) | 1);
  }
}

keepHiddenClasses(new NodeLayout(1, { get: () => undefined }, 0));
