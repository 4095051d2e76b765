import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Excerpt } from '../../http/api/contract.js';
import { printable, startOf } from '../bytes.js';
import { JsonText } from '../components/json-text.js';
import { formatBytes } from '../format.js';
import { asJsonContainer, hasJsonEscapes } from '../json.js';

const COLLAPSED_BYTES = 200;

export const isWhole = ({ bytes, length }: Excerpt): boolean => bytes.length === length;

/** Stored bytes as text. A long string starts collapsed. Characters in `keep` are not escaped. */
export function ExcerptText({ bytes, length, keep = '' }: Excerpt & { keep?: string }): VNode {
  const [expanded, setExpanded] = useState(false);
  if (length === 0) return <span class="muted">(empty)</span>;
  const shown = expanded ? bytes : startOf(bytes, COLLAPSED_BYTES);
  return (
    <>
      <bdi>{printable(shown, keep)}</bdi>
      {shown.length < length && <span class="muted">… ({formatBytes(length)})</span>}
      {length > COLLAPSED_BYTES && (
        <button type="button" class="link" onClick={() => setExpanded(!expanded)}>
          {expanded ? 'less' : 'more'}
        </button>
      )}
    </>
  );
}

/** As ExcerptText, and offers to format a value that holds JSON. */
export function ValueText(value: Excerpt): VNode {
  const [formatted, setFormatted] = useState(false);
  const json = useMemo(
    () => (isWhole(value) ? asJsonContainer(value.bytes) : null),
    [value.bytes, value.length],
  );
  const keep = useMemo(() => (hasJsonEscapes(value) ? '\\' : ''), [value.bytes, value.length]);
  return (
    <>
      {formatted && json !== null ? <JsonText text={json} /> : <ExcerptText {...value} keep={keep} />}
      {json !== null && (
        <button type="button" class="link" onClick={() => setFormatted(!formatted)}>
          {formatted ? 'raw' : 'format'}
        </button>
      )}
    </>
  );
}
