/** HELP replies, derived from the command table. */

import { type Reply, Status } from '../base/reply.js';
import { formatSyntax } from '../commands/syntax.js';
import type { CommandCall } from './context.js';

const COLUMNS = 100;

/** The HELP subcommand of every container: the syntax and summary of each subcommand. */
export function help({ server }: CommandCall, args: string[]): Reply {
  const name = args[0]!;
  const subcommands = [...server.commands.resolve([name])!.subcommands.values()];
  return helpReply(
    name.replace(/[a-z]+/g, (word) => word.toUpperCase()),
    subcommands.flatMap(({ spec }) => [formatSyntax(spec), `    ${spec.summary}`]),
  );
}

/** Puts the heading that tools match above `lines`, which are syntax lines and indented descriptions. */
export function helpReply(container: string, lines: readonly string[]): Reply {
  const heading = `${container} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`;
  return [heading, ...lines.flatMap(wrapLine)].map((line) => new Status(line));
}

/** Breaks a description between words, and a syntax line before an optional argument. */
function wrapLine(line: string): string[] {
  if (line.length <= COLUMNS) return [line];
  const [separator, indent] = line.startsWith('    ') ? [' ', '    '] : [' [', ' '];
  const end = line.lastIndexOf(separator, COLUMNS);
  if (end <= indent.length) return [line];
  return [line.slice(0, end), ...wrapLine(indent + line.slice(end + 1))];
}
