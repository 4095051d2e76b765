/** The settings of cjson, shared by its encoder and decoder. */
export interface JsonSettings {
  encodeMaxDepth: number;
  decodeMaxDepth: number;
  /** Significant digits of numbers. */
  precision: number;
  /** What becomes of NaN and infinities: an error, C's words for them, null. */
  encodeInvalidNumbers: 'off' | 'on' | 'null';
  /** Whether hexadecimal numbers, NaN and infinities are read. */
  decodeInvalidNumbers: 'off' | 'on';
  /** Arrays with few values become objects, instead of an error. */
  sparseConvert: 'off' | 'on';
  /** An array has few values if it is longer than this many times their number. 0: none has. */
  sparseRatio: number;
  /** So short an array never has too few. */
  sparseSafe: number;
  /** Only remembered: nothing here has a buffer to keep. */
  keepBuffer: 'off' | 'on';
}
