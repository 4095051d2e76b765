/** The IDs of nodes, shards and processes. */

/** Forty hexadecimal digits, as node and shard IDs have. */
export function randomId(world: { random(below: number): number }): string {
  let id = '';
  while (id.length < 40) id += world.random(0x10000).toString(16).padStart(4, '0');
  return id;
}

/** Forty characters of [0-9a-z]. */
export function isNodeId(text: string): boolean {
  return /^[0-9a-z]{40}$/.test(text);
}
