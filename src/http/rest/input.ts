/** Reads commands from a URL and a body. All strings that it returns are bytes in latin1. */
import { isAscii, isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { fromUtf8 } from '../../base/bytes.js';
import { HttpError } from '../errors.js';
import { checkShape } from './body-shape.js';
import { type HeldBytes, MAX_BODY_MB, MB, overloaded, SMALL_BYTES } from './limits.js';

export type Words = readonly string[];

export interface RestUrl {
  readonly path: Words;
  /** The names and values of the query in turn, without `_token`. */
  readonly query: Words;
  readonly token: string | undefined;
}

/** May match a number whose text JSON.parse() does not keep. */
const INEXACT_NUMBER = /[[,\s](?:-0|-?\d{16}|-?\d{1,15}[.eE])/;

export const badRequest = (reason: string): HttpError => new HttpError(400, `ERR ${reason}`);

function percentDecode(text: string): string {
  return text.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
}

export function parseUrl(url: string): RestUrl {
  if (!url.startsWith('/')) throw badRequest('The request target must be a path.');
  const mark = url.indexOf('?');
  const path = url.slice(1, mark < 0 ? undefined : mark);
  const query: string[] = [];
  let token: string | undefined;
  for (const field of mark < 0 ? [] : url.slice(mark + 1).split('&')) {
    if (field === '') continue;
    const words = field.replaceAll('+', ' ').split(/=(.*)/, 2).map(percentDecode);
    if (words[0] === '_token') token = words[1] || undefined;
    else query.push(...words);
  }
  return { path: path === '' ? [] : path.replace(/\/$/, '').split('/').map(percentDecode), query, token };
}

export async function readBody(request: IncomingMessage, held: HeldBytes): Promise<Buffer> {
  // Lets the parser finish its input, which usually includes the body.
  await null;
  if (!request.complete || request.readableLength > SMALL_BYTES) return streamBody(request, held);
  // Without a size, read() returns only the first chunk.
  return request.read(request.readableLength) ?? Buffer.alloc(0);
}

/** After a refusal the rest of the body is discarded, so that the client gets to read the response. */
function streamBody(request: IncomingMessage, held: HeldBytes): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let size = 0;
    const refuse = (error: HttpError): void => {
      chunks.length = 0;
      request.off('data', keep);
      reject(error);
    };
    const keep = (chunk: Buffer): void => {
      size += chunk.length;
      if (size > MAX_BODY_MB * MB)
        refuse(new HttpError(413, `ERR The body is larger than ${MAX_BODY_MB} MB.`));
      else if (held.add(chunk.length)) chunks.push(chunk);
      else refuse(overloaded('Nothing has run; try again.'));
    };
    const cutOff = (): void => refuse(badRequest('The body is incomplete.'));
    if (request.destroyed) cutOff();
    request.on('data', keep).on('error', cutOff);
    request.on('end', () => resolve(chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks.splice(0))));
  });
}

/** Turns the numbers of valid JSON into strings. */
function quoteNumbers(json: string): string {
  let isInString = false;
  return json.replace(/\\.|"|-?\d[\d.eE+-]*/g, (token) => {
    if (token === '"') isInString = !isInString;
    return isInString || token === '"' ? token : `"${token}"`;
  });
}

function wordsOf(command: unknown, isAsciiOnly: boolean): Words | null {
  if (!Array.isArray(command) || command.length === 0)
    throw badRequest('A command must be a JSON array with its name and arguments.');
  if (command.some((word) => typeof word === 'object')) return null;
  return command.map((word) => (isAsciiOnly ? `${word}` : fromUtf8(`${word}`)));
}

function parseList(text: string, isList: boolean): unknown[] {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw badRequest('The body is not valid JSON.');
  }
  if (!isList) return [value];
  if (!Array.isArray(value) || value.length === 0)
    throw badRequest('The body must be a JSON array of one or more commands.');
  return value;
}

const hasNumber = (command: unknown): boolean =>
  Array.isArray(command) && command.some((word) => typeof word === 'number');

/**
 * A command with a bad argument is null.
 * @param isList whether the body is an array of commands, or one command
 */
export function parseCommands(body: Buffer, isList: boolean): (Words | null)[] {
  checkShape(body, isList);
  const text = body.toString();
  const isAsciiOnly = isAscii(body) && !text.includes('\\u');
  if (!isAsciiOnly && !isUtf8(body)) throw badRequest('The body is not valid UTF-8.');
  let commands = parseList(text, isList);
  if (commands.some(hasNumber) && INEXACT_NUMBER.test(text)) commands = parseList(quoteNumbers(text), isList);
  return commands.map((command) => wordsOf(command, isAsciiOnly));
}
