/** Refuses a body past the limits before JSON.parse() spends time and memory on each of its values. */
import { HttpError } from '../errors.js';
import { MAX_ARGUMENTS, MAX_COMMANDS } from './limits.js';

export const BAD_ARGUMENT = 'An argument must be a string, a number or a boolean.';
/** Arrays, objects and members where an argument should be. A pipeline refuses only the commands that have one. */
const MAX_NESTED = 100_000;

const [QUOTE, BACKSLASH, COMMA, COLON, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] =
  Buffer.from('"\\,:[]{}');

/** Returns the position of the quote that ends the string, or the length of the body. */
function endOfString(body: Buffer, start: number): number {
  const firstQuote = body.indexOf(QUOTE!, start + 1);
  if (firstQuote < 0) return body.length;
  if (body[firstQuote - 1] !== BACKSLASH) return firstQuote;
  let at = start + 1;
  while (at < body.length && body[at] !== QUOTE) at += body[at] === BACKSLASH ? 2 : 1;
  return at;
}

/** Leaves errors of syntax to the parser. @param isList whether the body is an array of commands @throws HttpError */
export function checkShape(body: Buffer, isList: boolean): void {
  // No shorter body can pass a limit.
  if (body.length < 2 * MAX_COMMANDS) return;
  const commandDepth = isList ? 2 : 1;
  let [depth, commands, args, nested] = [0, 1, 0, 0];
  for (let at = 0; at < body.length; at++) {
    switch (body[at]) {
      case QUOTE:
        at = endOfString(body, at);
        continue;
      case OPEN_ARRAY:
      case OPEN_OBJECT:
        if (++depth > commandDepth) nested++;
        break;
      case CLOSE_ARRAY:
      case CLOSE_OBJECT:
        depth--;
        continue;
      case COLON:
        nested++;
        break;
      case COMMA:
        if (depth < commandDepth) commands++;
        else args++;
        break;
      default:
        continue;
    }
    if (commands > MAX_COMMANDS)
      throw new HttpError(413, `ERR A request has at most ${MAX_COMMANDS} commands.`);
    if (args > MAX_ARGUMENTS)
      throw new HttpError(413, `ERR A request has at most ${MAX_ARGUMENTS} arguments.`);
    if (nested > MAX_NESTED) throw new HttpError(400, `ERR ${BAD_ARGUMENT}`);
  }
}
