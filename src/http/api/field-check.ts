/**
 * Tells whether an index takes the value that a document has now, which FT.INFO does not say. The rules are those of
 * native/core/search/index/field_values.cc.
 */
import { ReplyError } from '../../base/reply-reader.js';
import type { Connection, Value } from '../../client/connection.js';
import type { Bytes } from './contract.js';
import { type ComponentType, componentBytes, decodeVector } from './vector-components.js';

/** An entry of `attributes` in FT.INFO. */
export type Attribute = Readonly<Record<string, Value>>;

const NUMBER = /^[+-]?(inf(inity)?|(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?)$/i;
const MAX_LATITUDE = 85.05112878;

function isPoint(text: string): boolean {
  const parts = text.trim().split(text.includes(',') ? ',' : / +/);
  if (parts.length !== 2 || !parts.every((part) => NUMBER.test(part.trim()))) return false;
  return Math.abs(Number(parts[0])) <= 180 && Math.abs(Number(parts[1])) <= MAX_LATITUDE;
}

function takesText({ type, data_type, dim }: Attribute, text: Bytes): boolean {
  if (type === 'NUMERIC') return NUMBER.test(text);
  if (type === 'GEO') return isPoint(text);
  if (type !== 'VECTOR') return true;
  const component = data_type as ComponentType;
  return (
    text.length === Number(dim) * componentBytes(component) &&
    decodeVector(component, text).every(Number.isFinite)
  );
}

function takesJson(field: Attribute, value: unknown): boolean {
  if (value === null) return true;
  if (field.type === 'VECTOR')
    return Array.isArray(value) && value.length === Number(field.dim) && value.every(Number.isFinite);
  return [value].flat().every((item) => {
    if (item === null) return true;
    if (field.type === 'NUMERIC') return typeof item === 'number';
    return typeof item === 'string'
      ? takesText(field, item)
      : typeof item === 'boolean' && field.type === 'TAG';
  });
}

export type FieldVerdict = 'valid' | 'unknown' | { readonly invalid: Bytes };

/** A document without the field is valid. Returns 'unknown' if the user may not read it. */
export async function checkField(
  node: Connection,
  key: Bytes,
  isJson: boolean,
  field: Attribute,
): Promise<FieldVerdict> {
  const reply = await node.request([isJson ? 'JSON.GET' : 'HGET', key, String(field.identifier)]);
  if (reply instanceof ReplyError) return 'unknown';
  if (typeof reply !== 'string') return 'valid';
  if (!isJson) return takesText(field, reply) ? 'valid' : { invalid: reply };
  // A path that starts with `$` returns an array of its matches.
  const matches: unknown[] = String(field.identifier).startsWith('$')
    ? JSON.parse(reply)
    : [JSON.parse(reply)];
  if (matches.every((match) => takesJson(field, match))) return 'valid';
  const isWrapped = matches.length === 1 && String(field.identifier).startsWith('$');
  return { invalid: isWrapped ? reply.slice(1, -1) : reply };
}
