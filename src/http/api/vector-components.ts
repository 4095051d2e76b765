/** Converts between numbers and the bytes of a vector field. */

interface Codec {
  readonly bytes: number;
  read(from: Buffer, at: number): number;
  write(to: Buffer, at: number, value: number): void;
}

/** A float of 16 bits with this many bits of mantissa. Indexed vectors are finite. */
function shortFloat(mantissaBits: number): Codec {
  const one = 2 ** mantissaBits;
  const bias = 2 ** (14 - mantissaBits) - 1;
  return {
    bytes: 2,
    read(from, at) {
      const bits = from.readUInt16LE(at);
      const exponent = (bits & 0x7fff) >> mantissaBits;
      const size = ((bits % one) / one + Math.min(exponent, 1)) * 2 ** (Math.max(exponent, 1) - bias);
      return bits >= 0x8000 ? -size : size;
    },
    write(to, at, value) {
      const exponent = Math.max(Math.floor(Math.log2(Math.abs(value))) + bias, 1);
      const bits = (exponent - 1) * one + Math.round((Math.abs(value) / 2 ** (exponent - bias)) * one);
      to.writeUInt16LE(bits | (value < 0 ? 0x8000 : 0), at);
    },
  };
}

const CODECS = {
  FLOAT64: { bytes: 8, read: (b, at) => b.readDoubleLE(at), write: (b, at, x) => b.writeDoubleLE(x, at) },
  FLOAT32: { bytes: 4, read: (b, at) => b.readFloatLE(at), write: (b, at, x) => b.writeFloatLE(x, at) },
  FLOAT16: shortFloat(10),
  BFLOAT16: shortFloat(7),
  INT8: { bytes: 1, read: (b, at) => b.readInt8(at), write: (b, at, x) => b.writeInt8(Math.round(x), at) },
  UINT8: { bytes: 1, read: (b, at) => b.readUInt8(at), write: (b, at, x) => b.writeUInt8(Math.round(x), at) },
} satisfies Record<string, Codec>;

export type ComponentType = keyof typeof CODECS;

export const componentBytes = (type: ComponentType): number => CODECS[type].bytes;

export function decodeVector(type: ComponentType, latin1: string): number[] {
  const { bytes, read } = CODECS[type];
  const buffer = Buffer.from(latin1, 'latin1');
  return Array.from({ length: Math.floor(buffer.length / bytes) }, (_, i) => read(buffer, i * bytes));
}

export function encodeVector(type: ComponentType, components: readonly number[]): string {
  const { bytes, write } = CODECS[type];
  const buffer = Buffer.alloc(components.length * bytes);
  for (const [i, value] of components.entries()) write(buffer, i * bytes, value);
  return buffer.toString('latin1');
}
