/** Argument hints, completion and help, from the command table. */
import { type Command, CommandTable, KNOWN_GROUPS } from '../../commands/registry.js';
import type { Argument } from '../../commands/spec.js';
import { formatArgument, formatSyntax } from '../../commands/syntax.js';
import { splitWords } from '../../config/quoting.js';

export const COMMANDS = new CommandTable(KNOWN_GROUPS);
export const SHELL_COMMANDS = ['help', 'connect', 'clear', 'exit'];
const GROUPS = [...new Set(COMMANDS.all.map(({ group }) => `@${group}`))].sort();

/** A line can match a command's syntax in many ways. Only this many of the likeliest matches are kept. */
const MAX_READINGS = 16;

/** The arguments that may still follow. */
type Remainder = readonly Argument[];

/** The text to show after the cursor: the syntax of the arguments that are still missing. */
export function hintFor(line: string): string {
  const hint =
    remaindersAfter(splitWords(line) ?? [])[0]
      ?.map(formatArgument)
      .join(' ') ?? '';
  return hint === '' || line.endsWith(' ') ? hint : ` ${hint}`;
}

/** Returns the completions of the last word, in the letter case that the user typed, and the word itself. */
export function complete(line: string): [string[], string] {
  const partial = line.slice(line.lastIndexOf(' ') + 1);
  const words = splitWords(line.slice(0, line.length - partial.length));
  const lowerCase = /[a-z@]/.test(partial);
  const matches = [...new Set(words === null ? [] : wordsAfter(words))]
    .filter((word) => word.toLowerCase().startsWith(partial.toLowerCase()))
    .map((word) => partial + (lowerCase ? word.toLowerCase() : word.toUpperCase()).slice(partial.length));
  return [matches.length === 1 ? [`${matches[0]} `] : matches.sort(), partial];
}

export function helpFor(topic: readonly string[]): string {
  if (topic.length === 0) {
    return [
      'help <command>         syntax and summary of a command',
      'help @<group>          the commands of a group',
      'connect <host> <port>  switch to another server',
      '<count> <command>      repeat a command',
      'clear, exit',
      '',
      'Tab completes commands and keywords. Ctrl+C ends a blocking command, SUBSCRIBE or MONITOR.',
      `Groups: ${GROUPS.join(' ')}\n`,
    ].join('\n');
  }
  const name = topic.join('|').toLowerCase();
  const commands = COMMANDS.all.filter(
    ({ fullName, parent, group, subcommands }) =>
      subcommands.size === 0 && [fullName, parent?.name, `@${group}`].includes(name),
  );
  return commands.length === 0 ? 'No such command or group.\n' : `${commands.map(describe).join('')}\n`;
}

function describe({ spec, parent, group }: Command): string {
  const syntax = `${parent?.name.toUpperCase() ?? ''} ${formatSyntax(spec)}`.trim();
  return `\n  ${syntax}\n  summary: ${spec.summary}\n  since: ${spec.since}\n  group: ${group}\n`;
}

function wordsAfter(words: readonly string[]): string[] {
  const [first, ...rest] = words;
  if (first === undefined) return [...[...COMMANDS.topLevel()].map(({ name }) => name), ...SHELL_COMMANDS];
  if (first.toLowerCase() === 'help') return [...wordsAfter(rest), ...(rest.length === 0 ? GROUPS : [])];
  return [
    ...(COMMANDS.resolve(words)?.subcommands.keys() ?? []),
    ...remaindersAfter(words).flatMap(nextKeywords),
  ];
}

/** One remainder for each way to read the words. Readings of a word as a keyword come first. */
function remaindersAfter(words: readonly string[]): Remainder[] {
  const command = COMMANDS.resolve(words);
  if (command === undefined) return [];
  let remainders: Remainder[] = [command.spec.arguments ?? []];
  for (const word of words.slice(command.parent === undefined ? 1 : 2)) {
    const read = (asKeyword: boolean): Remainder[] =>
      remainders.flatMap((rest) => advance(rest, word, asKeyword));
    remainders = [...read(true), ...read(false)].slice(0, MAX_READINGS);
  }
  return remainders;
}

function advance(remainder: Remainder, word: string, asKeyword: boolean): Remainder[] {
  return candidates(remainder).flatMap((argument, i) => {
    // Options may come in any order, so the skipped ones stay available.
    const skipped = argument.optional && asKeyword ? remainder.slice(0, i) : [];
    const options = skipped.filter((option) => nextKeywords([option]).length > 0);
    return consume(argument, word, asKeyword).map((rest) => [...rest, ...options, ...remainder.slice(i + 1)]);
  });
}

/** The syntax that is still missing from `argument` after `word` has matched its start. */
function consume(argument: Argument, word: string, asKeyword: boolean): Remainder[] {
  const { token, optional: _, multiple, multipleToken, ...value } = argument;
  const parts = value.arguments ?? [];
  let remainders: Remainder[];
  if (token !== undefined) {
    if (!asKeyword || token.toLowerCase() !== word.toLowerCase()) return [];
    remainders = [value.type === 'pure-token' ? [] : [value]];
  } else if (value.type === 'oneof') {
    remainders = parts.flatMap((choice) => consume(choice, word, asKeyword));
  } else if (value.type === 'block') {
    remainders = advance(parts, word, asKeyword);
  } else {
    const numeric = ['integer', 'double', 'unix-time'].includes(value.type);
    remainders = asKeyword || (numeric && !/^[-+(.\d]|^inf/i.test(word)) ? [] : [[]];
  }
  if (!multiple) return remainders;
  const repetition: Argument = { ...(multipleToken ? argument : value), multiple, optional: true };
  return remainders.map((rest) => [...rest, repetition]);
}

/** The arguments that the next word can belong to: up to the first required one. */
function candidates(remainder: Remainder): Remainder {
  const required = remainder.findIndex(({ optional }) => !optional);
  return required < 0 ? remainder : remainder.slice(0, required + 1);
}

function nextKeywords(remainder: Remainder): string[] {
  return candidates(remainder).flatMap(({ token, type, arguments: parts = [] }) => {
    if (token !== undefined) return token === '' ? [] : [token];
    return type === 'oneof' ? parts.flatMap((choice) => nextKeywords([choice])) : nextKeywords(parts);
  });
}
