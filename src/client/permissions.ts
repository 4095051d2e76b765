/** Tells a server's refusal of a command, by an ACL or by rename-command, from its answer. */
import { ReplyError } from '../base/reply-reader.js';
import type { Argument } from '../base/request.js';

/** For such a refusal, a text like "CONFIG GET, which needs the permission +config|get". */
export function describeRefusal(args: readonly Argument[], reply: unknown): string | null {
  if (!(reply instanceof ReplyError)) return null;
  const words = args.slice(0, /^(ACL|CLIENT|CLUSTER|CONFIG|FUNCTION|MEMORY)$/.test(`${args[0]}`) ? 2 : 1);
  if (reply.message.startsWith('ERR unknown command'))
    return `${words.join(' ')}, which is renamed or missing there`;
  if (!/^NOPERM .* command/.test(reply.message)) return null;
  return `${words.join(' ')}, which needs the permission +${words.join('|').toLowerCase()}`;
}
