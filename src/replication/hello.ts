/** Reads a primary's mode from its reply to HELLO. */
import { ReplyReader } from '../base/reply-reader.js';

const MAX_REPLY_BYTES = 64 * 1024;

/** `other` is also for a server that refuses the command. */
export function parseHello(text: string): 'cluster' | 'other' | 'incomplete' | 'invalid' {
  const replies: unknown[] = [];
  try {
    new ReplyReader((reply) => replies.push(reply)).push(Buffer.from(text, 'latin1'));
  } catch {
    return 'invalid';
  }
  if (replies.length === 0) return text.length > MAX_REPLY_BYTES ? 'invalid' : 'incomplete';
  const fields = Array.isArray(replies[0]) ? replies[0].map(String) : [];
  return fields.some((name, i) => i % 2 === 0 && name === 'mode' && fields[i + 1] === 'cluster')
    ? 'cluster'
    : 'other';
}
