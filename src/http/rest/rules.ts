/** Decides which commands a request may run, and whether it can share a connection with other requests. */
import type { Command, CommandTable } from '../../commands/registry.js';
import { COMMAND_FLAG } from '../../commands/spec.js';
import { isProtected } from '../api/command-rules.js';
import { badRequest, type Words } from './input.js';
import { MAX_BLOCK_S } from './limits.js';

/** The patterns match a command's declared name, such as `script|debug`. */
const REFUSALS: readonly [names: RegExp, reason: string][] = [
  [/^(auth|hello)$/, 'The token chooses the user.'],
  [/^(multi|exec|discard|watch|unwatch)$/, 'Use /multi-exec or a script.'],
  [/^[ps]?(un)?subscribe$/, 'Use /subscribe/CHANNEL or /psubscribe/PATTERN.'],
  [/^(p?sync|replconf|cluster\|syncslots)$/, 'It is part of the protocol between servers.'],
  [
    /^(select|client(\|.*)?|monitor|asking|readonly|readwrite|reset|quit|wait|waitaof|script\|debug)$/,
    'It applies to a connection, and none is kept between requests.',
  ],
];
/** These can wait for long while the server goes on. */
const WAITING = /^(ft\.|migrate$)/;

/** With which other requests a request may share a connection. Reads keep apart, so that they go on while writes are paused. */
export type Sharing = 'none' | 'reads' | 'writes';

interface Rule {
  readonly refusal: string | undefined;
  readonly isShareable: boolean;
  readonly mayWrite: boolean;
}

const rules = new WeakMap<Command, Rule>();

function ruleOf(command: Command): Rule {
  let rule = rules.get(command);
  if (rule === undefined) {
    const { fullName, flags } = command;
    rule = {
      refusal: REFUSALS.find(([names]) => names.test(fullName))?.[1],
      isShareable: (flags & (COMMAND_FLAG.admin | COMMAND_FLAG.blocking)) === 0 && !WAITING.test(fullName),
      mayWrite: (flags & (COMMAND_FLAG.write | COMMAND_FLAG.may_replicate)) !== 0,
    };
    rules.set(command, rule);
  }
  return rule;
}

/** A timeout that is not a positive number counts as endless. */
function blockSeconds({ fullName, flags }: Command, words: Words): number {
  if ((flags & COMMAND_FLAG.blocking) === 0) return 0;
  const timeout = (word: string | undefined): number => (Number(word) > 0 ? Number(word) : Infinity);
  if (fullName.endsWith('mpop')) return timeout(words[1]);
  if (fullName.startsWith('blmove')) return timeout(words[5]);
  if (!fullName.startsWith('xread')) return timeout(words.at(-1));
  let ms = 0;
  for (let i = 1; i < words.length && !/^streams$/i.test(words[i]!); i++) {
    if (/^group$/i.test(words[i]!)) i += 2;
    else if (/^block(\0|$)/i.test(words[i]!)) ms = timeout(words[++i]);
  }
  return ms / 1000;
}

/**
 * Returns which other requests may follow these commands on their connection.
 * @throws HttpError for all of them if one is refused: after a SELECT or a MULTI, the rest would not do what was meant.
 */
export function checkCommands(
  commands: readonly Words[],
  table: CommandTable,
  isTransaction: boolean,
): Sharing {
  let isShareable = !isTransaction;
  let mayWrite = false;
  let seconds = 0;
  for (const words of commands) {
    const command = table.resolve(words);
    if (command === undefined) {
      if (words[0]!.includes('\0')) throw badRequest('The name of a command cannot contain a zero byte.');
      // The server closes a connection that sends POST or Host:.
      isShareable = false;
      continue;
    }
    const rule = ruleOf(command);
    // The server sees this service as a local client, wherever the caller is.
    const refusal = isProtected(command, words)
      ? 'Protected commands and parameters need kvasir cli.'
      : rule.refusal;
    if (refusal !== undefined)
      throw badRequest(
        `${command.fullName.replace('|', ' ').toUpperCase()} is not available over HTTP. ${refusal}`,
      );
    isShareable &&= rule.isShareable;
    mayWrite ||= rule.mayWrite;
    if (!isTransaction) seconds += blockSeconds(command, words);
  }
  if (seconds > MAX_BLOCK_S)
    throw badRequest(
      `Over HTTP, blocking commands need timeouts above 0, of at most ${MAX_BLOCK_S} seconds in all.`,
    );
  if (!isShareable) return 'none';
  return mayWrite ? 'writes' : 'reads';
}
