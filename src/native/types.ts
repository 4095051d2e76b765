/**
 * Scalar types of the boundary. A plain `number` argument arrives as int64_t. A plain `string` holds bytes, one per
 * character (latin1), which crosses much faster than a Buffer.
 */

/** @cpp int */
export type Int = number;

/** @cpp uint64_t */
export type Uint64 = number;

/** @cpp double */
export type Double = number;

export type ClientId = Uint64;

/** Text that arrives as UTF-8. @cpp Utf8 */
export type Utf8 = string;

/** Crosses without conversion. @cpp Napi::Value */
export type Opaque<T> = T;

/** A method that assigns to a C++ variable, which is named relative to BindingContext. */
export type Setter<Value, _Variable extends string> = (value: Value) => void;
