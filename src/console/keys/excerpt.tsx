import { type ComponentChildren, createContext, type VNode } from 'preact';
import { useContext, useMemo, useState } from 'preact/hooks';
import type { Bytes, Excerpt } from '../../http/api/contract.js';
import { printable, startOf, withVisibleEnds } from '../bytes.js';
import { JsonText } from '../components/json-text.js';
import { formatBytes } from '../format.js';
import { asJsonContainer, hasJsonEscapes } from '../json.js';
import { shortenNames } from '../long-names.js';
import { formatSelection } from '../selection.js';

const COLLAPSED_BYTES = 200;

export const isWhole = ({ bytes, length }: Excerpt): boolean => bytes.length === length;

const ShortNames = createContext<ReadonlyMap<Bytes, readonly Bytes[]>>(new Map());

/** Within it, these names are shortened to the parts in which they differ. */
export function Names({ names, children }: { names: readonly Bytes[]; children: ComponentChildren }): VNode {
  return <ShortNames value={shortenNames(names)}>{children}</ShortNames>;
}

/** A name in full, or shortened if it is one of the Names. */
export function NameText({ bytes }: { bytes: Bytes }): VNode {
  const pieces = useContext(ShortNames).get(bytes) ?? [bytes];
  return <bdi>{withVisibleEnds(pieces.map((piece) => printable(piece)).join('…')) || '(empty name)'}</bdi>;
}

/** Opens the key on the Keys screen, unless its name is truncated. */
export function KeyLink({ db, name }: { db: number; name: Excerpt }): VNode {
  if (!isWhole(name)) return <ExcerptText {...name} />;
  return (
    <a class="name" href={formatSelection('keys', { db, key: name.bytes })}>
      <NameText bytes={name.bytes} />
    </a>
  );
}

/** Stored bytes as text. A long string starts collapsed. Characters in `keep` are not escaped. */
export function ExcerptText({ bytes, length, keep = '' }: Excerpt & { keep?: string }): VNode {
  const [expanded, setExpanded] = useState(false);
  const shortNames = useContext(ShortNames);
  if (length === 0) return <span class="muted">(empty)</span>;
  const isCollapsed = !expanded && length > COLLAPSED_BYTES;
  const pieces = isCollapsed ? (shortNames.get(bytes) ?? [startOf(bytes, COLLAPSED_BYTES)]) : [bytes];
  const hasEnd = bytes.length === length && (!isCollapsed || shortNames.has(bytes));
  return (
    <>
      <bdi>{withVisibleEnds(pieces.map((piece) => printable(piece, keep)).join('…'))}</bdi>
      {pieces.join('').length < length && (
        <span class="muted">
          {!hasEnd && '…'} ({formatBytes(length)})
        </span>
      )}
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
