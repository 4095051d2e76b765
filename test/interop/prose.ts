/**
 * Finds the documentation text in encoded replies of HELP, COMMAND INFO and COMMAND DOCS. Its wording differs
 * between the servers.
 */

/** A string that follows one of three field names, or the version of a history entry. */
const DOC_TEXT = /(\r\n(?:summary|complexity|notes|\*2\r\n\$\d+\r\n\d+\.\d+\.\d+)\r\n)\$\d+\r\n([^\r]*)/g;
const HELP_HEADING = /\*(\d+)\r\n(\+\S+ <subcommand> [^\r]*\r\n)/;

/** The reply with its documentation texts emptied and each HELP reply cut to its heading. */
export function withoutProse(reply: Buffer): Buffer {
  const blanked = reply.toString('latin1').replace(DOC_TEXT, (_, field: string) => `${field}$0\r\n`);
  return Buffer.from(withoutHelpLines(blanked), 'latin1');
}

function withoutHelpLines(reply: string): string {
  const help = HELP_HEADING.exec(reply);
  if (help === null) return reply;
  const rest = reply
    .slice(help.index)
    .split('\r\n')
    .slice(1 + Number(help[1]));
  return `${reply.slice(0, help.index)}*1\r\n${help[2]}${withoutHelpLines(rest.join('\r\n'))}`;
}

/** The documentation texts and the indented HELP lines of a reply. */
export function proseOf(reply: Buffer): string[] {
  const text = reply.toString('latin1');
  return [...[...text.matchAll(DOC_TEXT)].map((match) => match[2]!), ...(text.match(/^\+ {2}.*/gm) ?? [])];
}
