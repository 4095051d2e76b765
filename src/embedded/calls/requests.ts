/** Checks the commands that an application passes to a server object, and encodes them in RESP. */
import { isUint8Array } from 'node:util/types';
import type { Word } from '../../native/direct.js';
import { invalidArgument } from '../options.js';

export type Method = 'call' | 'callSync' | 'multi';

/** Commands after which requests and RESP2 replies no longer pair up. Matched against the first two words. */
const UNPAIRED =
  /^(?:[ps]?(?:un)?subscribe|monitor|p?sync|replconf|hello 3|client reply|script debug)(?= |$)/i;

/** What each method refuses besides, and the remedy. */
const REFUSED: Record<Method, Readonly<Record<string, string>>> = {
  call: {},
  callSync: {
    multi: 'Use multi(), or several callSync() without an await between them.',
    watch: 'No other client runs between two callSync() without an await between them.',
    shutdown: 'Use close().',
  },
  multi: Object.fromEntries([
    ...['multi', 'exec', 'discard', 'watch', 'reset', 'quit'].map((name) => [
      name,
      'It begins and ends the transaction itself.',
    ]),
    ...['auth', 'hello'].map((name) => [name, 'Use call().']),
  ]),
};

/** The first words of UNPAIRED and REFUSED, AUTH and SELECT. */
const NOTABLE =
  /^(?:[ps]?(?:un)?subscribe|monitor|p?sync|replconf|hello|client|script|multi|exec|discard|watch|reset|quit|shutdown|auth|select)(?= |$)/i;
const MAX_ORDINARY_NAMES = 2000;
const MAX_NAME_LENGTH = 32;
/** A cache of names that NOTABLE does not match. */
const ordinaryNames = new Set<Word>();

/** Joining texts copies them, so a piece of a request is joined only up to this length. */
const MAX_JOINED_TEXT = 4096;

/** The pieces of a request in RESP. They refer to the caller's Buffers, so they must be copied before it goes on. */
export type Request = readonly Word[];

/** @throws TypeError unless the value can be an argument. `position` counts from 1. */
export function toWord(value: unknown, position: number, method: Method): Word {
  if (typeof value === 'string') return value;
  if (typeof value === 'number' || typeof value === 'bigint') return `${value}`;
  if (isUint8Array(value)) return value;
  throw invalidArgument(
    `Argument ${position} of ${method === 'multi' ? 'a command in multi' : method}() must be a string, a number, a bigint or a Buffer.`,
  );
}

/** Converts the arguments that follow a command's name, in place. */
export function toWords(args: unknown[], method: Method): asserts args is Word[] {
  for (let i = 0; i < args.length; i++) {
    if (typeof args[i] !== 'string') args[i] = toWord(args[i], i + 2, method);
  }
}

function beginningOf(word: Word = ''): string {
  if (typeof word === 'string') return word.slice(0, MAX_NAME_LENGTH);
  return String.fromCharCode(...word.subarray(0, MAX_NAME_LENGTH));
}

/**
 * Returns the name in lower case if the command can change the mode of its connection, and otherwise ''.
 * @throws TypeError for a command that the method cannot run.
 */
export function checkCommand(name: Word, firstArgument: Word | undefined, method: Method): string {
  return ordinaryNames.has(name) ? '' : checkUncached(name, firstArgument, method);
}

function checkUncached(name: Word, firstArgument: Word | undefined, method: Method): string {
  const text = beginningOf(name);
  if (!NOTABLE.test(text)) {
    if (text === name && ordinaryNames.size < MAX_ORDINARY_NAMES) ordinaryNames.add(name);
    return '';
  }
  const refuse = (command: string, remedy: string) =>
    invalidArgument(`${method}() cannot run ${command.toUpperCase()}. ${remedy}`);
  const unpaired = UNPAIRED.exec(`${text} ${beginningOf(firstArgument)}`);
  if (unpaired !== null) throw refuse(unpaired[0], 'Connect a client library to server.url.');
  const lower = text.toLowerCase();
  const remedy = REFUSED[method][lower];
  if (remedy !== undefined) throw refuse(lower, remedy);
  return lower;
}

export function encodeCommand(name: Word, args: readonly Word[]): Request {
  const pieces: Word[] = [];
  let text = `*${args.length + 1}\r\n`;
  for (let i = -1; i < args.length; i++) {
    const word = i < 0 ? name : args[i]!;
    text += `$${Buffer.byteLength(word)}\r\n`;
    if (typeof word === 'string' && text.length + word.length <= MAX_JOINED_TEXT) {
      text += `${word}\r\n`;
    } else {
      pieces.push(text, word);
      text = '\r\n';
    }
  }
  if (pieces.length === 0) return [text];
  pieces.push(text);
  return pieces;
}

/** Returns a request for each command. */
export function encodeTransaction(commands: unknown): Request[] {
  const isCommand = (command: unknown) => Array.isArray(command) && command.length > 0;
  if (!Array.isArray(commands) || ![...commands].every(isCommand))
    throw invalidArgument("multi() takes an array of commands, such as [['INCR', 'n'], ['GET', 'k']].");
  return commands.map(([command, ...args]: unknown[]) => {
    const name = toWord(command, 1, 'multi');
    toWords(args, 'multi');
    checkCommand(name, args[0], 'multi');
    return encodeCommand(name, args);
  });
}
