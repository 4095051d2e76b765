/** Builds RDB files and DUMP payloads by hand, for versions that no installed server writes. Strings are latin1. */

function crc64(bytes: string): string {
  let crc = 0n;
  for (const byte of Buffer.from(bytes, 'latin1')) {
    crc ^= BigInt(byte);
    for (let i = 0; i < 8; i++) crc = (crc >> 1n) ^ (crc & 1n ? 0x95ac9329ac4bc9b5n : 0n);
  }
  const sum = Buffer.alloc(8);
  sum.writeBigUInt64LE(crc);
  return sum.toString('latin1');
}

export const byte = String.fromCharCode;
/** An RDB string of less than 64 bytes. */
export const string = (text: string): string => byte(text.length) + text;

/** Encodes a listpack as an RDB string. The numbers must be below 128. */
export function listpack(...items: (string | number)[]): string {
  const body = items
    .map((item) =>
      typeof item === 'number' ? byte(item, 1) : byte(0x80 | item.length) + item + byte(item.length + 1),
    )
    .join('');
  return string(`${byte(body.length + 7, 0, 0, 0, items.length, 0)}${body}\xff`);
}

const sealed = (bytes: string): Buffer => Buffer.from(bytes + crc64(bytes), 'latin1');
export const dumpPayload = (version: number, value: string): Buffer => sealed(value + byte(version, 0));
export const rdbFile = (magic: string, records: string): Buffer => sealed(`${magic}${records}\xff`);
