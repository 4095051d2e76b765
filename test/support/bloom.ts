/** Serialized Bloom filters, as byte strings. */

export const fromHex = (hex: string): string =>
  Buffer.from(hex.replaceAll(' ', ''), 'hex').toString('latin1');

export function bitmapWith(bytes: number, positions: readonly number[]): string {
  const bitmap = Buffer.alloc(bytes);
  for (const bit of positions) bitmap[bit >> 3]! |= 1 << (bit % 8);
  return bitmap.toString('latin1');
}

/**
 * A filter that holds "item", with default settings and the fixed seed. The bits come from valkey-bloom's
 * hash library; the framing here and below is assembled from the format's description.
 */
export const VALKEY_BITMAP =
  fromHex('01 7800000000000000 07000000 590ff522ea7811daa714d8093b3e7bd91d898a733e988887307f97cd28073383') +
  bitmapWith(120, [8, 213, 429, 461, 677, 701, 925]);

export const VALKEY_BLOB =
  fromHex('01 02000000 7b14ae47e17a843f 000000000000e03f 00 0100000000000000 a500000000000000') +
  VALKEY_BITMAP +
  fromHex('0100000000000000 6400000000000000');

/** RedisBloom's first piece of BF.SCANDUMP for an empty default filter. */
export const REDIS_HEADER =
  fromHex('000000000000000001000000050000000200000090000000000000008004000000000000') +
  fromHex('00000000000000007b14ae47e17a743fe9862fb2350e264008000000640000000000000000');
