import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Excerpt } from '../../http/api/contract.js';
import { printable } from '../bytes.js';
import { formatBytes } from '../format.js';

const COLLAPSED_BYTES = 200;

/** Stored bytes as text. A long string starts collapsed. */
export function ExcerptText({ bytes, length }: Excerpt): VNode {
  const [expanded, setExpanded] = useState(false);
  if (length === 0) return <span class="muted">(empty)</span>;
  const shown = expanded ? bytes : bytes.slice(0, COLLAPSED_BYTES);
  return (
    <>
      <bdi>{printable(shown)}</bdi>
      {shown.length < length && <span class="muted">… ({formatBytes(length)})</span>}
      {length > COLLAPSED_BYTES && (
        <button type="button" class="link" onClick={() => setExpanded(!expanded)}>
          {expanded ? 'less' : 'more'}
        </button>
      )}
    </>
  );
}
