/** Helpers for declaring options. The parsers throw commander's InvalidArgumentError. */
import type { EventEmitter } from 'node:events';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { type Address, parseAddress } from '../client/address.js';

export function integer(text: string, lowest: number, highest = 2 ** 31 - 1): number {
  const number = Number(text);
  if (/^-?\d+$/.test(text) && number >= lowest && number <= highest) return number;
  throw new InvalidArgumentError(`Expected a number from ${lowest} to ${highest}.`);
}

export const count = (text: string): number => integer(text, 0);
export const positive = (text: string): number => integer(text, 1);
export const port = (text: string): number => integer(text, 1, 65_535);

export function seconds(text: string): number {
  if (/^\d{0,6}(\.\d+)?$/.test(text) && text !== '') return Number(text);
  throw new InvalidArgumentError('Expected seconds, such as 2 or 0.5.');
}

export function address(text: string): Address {
  const parsed = parseAddress(text);
  if (parsed === null) throw new InvalidArgumentError('Expected host:port ([address]:port for IPv6).');
  return parsed;
}

/** Adds a hidden name for an existing option. Both names are given without dashes. */
export function addAlias(command: Command, name: string, alias: string): Command {
  const { flags } = command.options.find((option) => option.name() === name)!;
  return command
    .addOption(
      new Option(flags.replace(/^.*--[\w-]+/, alias.length === 1 ? `-${alias}` : `--${alias}`)).hideHelp(),
    )
    .on(`option:${alias}`, (value?: string) =>
      (command as Command & EventEmitter).emit(`option:${name}`, value),
    );
}
