/** Formats a command declaration as a syntax line, for HELP replies and the command reference. */

import type { Argument, CommandSpec } from './spec.js';

/** For example `LPOP <key> [<count>]`. A subcommand's line does not include its container. */
export function formatSyntax(spec: CommandSpec): string {
  return [spec.name.toUpperCase(), ...(spec.arguments ?? []).map(formatArgument)].join(' ');
}

export function formatArgument(argument: Argument): string {
  const { token, optional, multiple, multipleToken } = argument;
  const value = formatValue(argument);
  const once = [token === '' ? '""' : token, value].filter(Boolean).join(' ');
  const repeated = argument.type === 'oneof' ? '...' : `[${multipleToken ? once : value} ...]`;
  const text = multiple ? `${once} ${repeated}` : once;
  return optional ? `[${text}]` : text;
}

function formatValue(argument: Argument): string {
  const parts = (argument.arguments ?? []).map(formatArgument);
  switch (argument.type) {
    case 'pure-token':
      return '';
    case 'block':
      return parts.join(' ');
    case 'oneof': {
      const bracketed = argument.optional && argument.token === undefined && !argument.multiple;
      return bracketed ? parts.join(' | ') : `(${parts.join(' | ')})`;
    }
    default:
      return `<${argument.display ?? argument.name}>`;
  }
}
