/** The IDs of nodes, shards and processes. */

/** Forty hexadecimal digits, as node and shard IDs have. */
export function randomId(world: { random(below: number): number }): string {
  let id = '';
  while (id.length < 40) id += world.random(0x10000).toString(16).padStart(4, '0');
  return id;
}

const IS_ID_CHARACTER = Uint8Array.from({ length: 128 }, (_, code) =>
  Number(/[0-9a-z]/.test(String.fromCharCode(code))),
);

/** Forty characters of [0-9a-z]. A regular expression would mispredict a branch at every other one. */
export function isNodeId(text: string): boolean {
  if (text.length !== 40) return false;
  let isValid = 1;
  for (let i = 0; i < 40; i++) isValid &= IS_ID_CHARACTER[text.charCodeAt(i)] ?? 0;
  return isValid === 1;
}
