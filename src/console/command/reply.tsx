/** Shows a command's reply, with array items numbered as in valkey-cli. */
import type { VNode } from 'preact';
import type { CommandReply, Excerpt } from '../../http/api/contract.js';
import { printable } from '../bytes.js';
import { formatCount } from '../format.js';
import { isWhole, ValueText } from '../keys/excerpt.js';

/** Reports such as INFO and CLIENT LIST are lines that each end with a line break. */
const isReport = (text: Excerpt): boolean => /^[^\0]*\n$/.test(text.bytes) && isWhole(text);

export function Reply({ reply, nested }: { reply: CommandReply; nested?: boolean }): VNode {
  if (reply === null) return <span class="muted">(nil)</span>;
  if (typeof reply === 'number') {
    return (
      <>
        <span class="muted">(integer)</span> {reply}
      </>
    );
  }
  if ('error' in reply) return <span class="bad">(error) {printable(reply.error)}</span>;
  if ('bytes' in reply) {
    if (!nested && isReport(reply)) return <bdi>{printable(reply.bytes.replaceAll('\r\n', '\n'), '\n')}</bdi>;
    return <ValueText {...reply} />;
  }
  if (reply.length === 0) return <span class="muted">(empty array)</span>;
  const omitted = reply.length - reply.items.length;
  return (
    <ol class="reply-items">
      {reply.items.map((item, i) => (
        <li key={i}>
          <span class="muted">{i + 1})</span>
          <div>
            <Reply nested reply={item} />
          </div>
        </li>
      ))}
      {omitted > 0 && (
        <li class="muted">
          <span>…</span>
          {formatCount(omitted)} more, not shown
        </li>
      )}
    </ol>
  );
}
