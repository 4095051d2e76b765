import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import {
  type Bytes,
  type CreatableType,
  FILTERED_TYPES,
  MAX_WHOLE_BYTES,
  type ValuePage,
} from '../../http/api/contract.js';
import { Button, Form, SearchInput } from '../components/controls.js';
import { Empty, Loaded, Notice } from '../components/feedback.js';
import { Facts } from '../components/layout.js';
import { formatBytes, formatCount, formatTtl, MISSING } from '../format.js';
import { useReadOnlyReason } from '../hooks.js';
import { AddElementDialog, ELEMENT_NOUNS } from './add-dialog.js';
import { EditDialog } from './editor.js';
import { NameText } from './excerpt.js';
import { DeleteDialog, RemoveDialog, RenameDialog, TtlDialog } from './key-dialogs.js';
import type { OpenValue } from './open-value.js';
import { Pager } from './pager.js';
import { useValuePages } from './value-pages.js';
import { type RowAction, ValueView } from './value-views.js';

/** A smaller collection needs no filter. */
const MIN_FILTERED_ELEMENTS = 20;

interface KeyDetailProps {
  db: number;
  name: Bytes;
  onClose: () => void;
  onRenamed: (key: Bytes) => void;
  /** Called after each load, so that the key browser can update the key's type and TTL. */
  onLoad?: (page: ValuePage) => void;
}

type OpenDialog = RowAction | { readonly kind: 'add' | 'rename' | 'ttl' | 'delete'; readonly type: string };

function factsOf(page: ValuePage): Record<string, string> {
  return {
    Type: page.type,
    [page.type === 'string' ? 'Bytes' : 'Elements']: formatCount(page.length),
    TTL: page.ttlMs === null ? 'none' : formatTtl(page.ttlMs),
    Memory: formatBytes(page.memory),
    Encoding: page.encoding ?? MISSING,
  };
}

function Actions({ page, onOpen }: { page: ValuePage; onOpen: (dialog: OpenDialog) => void }): VNode {
  const { type } = page;
  const tooLong = type === 'string' && page.length > MAX_WHOLE_BYTES;
  return (
    <div class="row actions">
      {(type === 'string' || typeof page.json === 'string') && (
        <Button disabled={tooLong} onClick={() => onOpen({ kind: 'edit', target: { type, element: null } })}>
          Edit value
        </Button>
      )}
      {type in ELEMENT_NOUNS && (
        <Button onClick={() => onOpen({ kind: 'add', type })}>Add {ELEMENT_NOUNS[type]}</Button>
      )}
      <Button onClick={() => onOpen({ kind: 'ttl', type })}>Change TTL</Button>
      <Button onClick={() => onOpen({ kind: 'rename', type })}>Rename</Button>
      <span class="muted">
        {tooLong && `Values above ${formatBytes(MAX_WHOLE_BYTES)} cannot be edited here.`}
      </span>
      <Button danger onClick={() => onOpen({ kind: 'delete', type })}>
        Delete
      </Button>
    </div>
  );
}

export function KeyDetail({ db, name, onClose, onRenamed, onLoad }: KeyDetailProps): VNode {
  const [dialog, setDialog] = useState<OpenDialog>();
  const readOnlyReason = useReadOnlyReason();
  const { query, trail, filter, move } = useValuePages(db, name);
  /** It stays while the next page loads. */
  const [hasFilter, setHasFilter] = useState(false);
  const data = query.data?.page;
  useEffect(() => {
    if (data === undefined) return;
    onLoad?.(data);
    setHasFilter(
      FILTERED_TYPES.includes(data.type) && (data.length >= MIN_FILTERED_ELEMENTS || filter !== ''),
    );
  }, [data]);
  // Reloads after Cancel too, because the dialog may have found that the key has changed.
  const closeDialog = (): void => {
    setDialog(undefined);
    query.refresh();
  };
  const renderDialog = (open: OpenDialog, { latest }: OpenValue): VNode => {
    const handlers = { onClose: closeDialog, onSaved: closeDialog };
    const props = { db, name, ...handlers };
    switch (open.kind) {
      case 'add':
        return <AddElementDialog {...props} type={open.type as CreatableType} />;
      case 'rename':
        return <RenameDialog {...props} onSaved={(key) => (key === name ? closeDialog() : onRenamed(key))} />;
      case 'ttl':
        return <TtlDialog {...props} ttlMs={latest.ttlMs} />;
      case 'delete':
        return <DeleteDialog {...props} />;
      case 'edit':
        return <EditDialog name={{ db, key: name, ...open.target }} {...handlers} />;
      case 'remove':
        return <RemoveDialog {...props} target={open.target} />;
      case 'field-ttl': {
        const row = latest.rows.find(({ label }) => label?.bytes === open.field) ?? open;
        return <TtlDialog {...props} field={open.field} ttlMs={row.ttlMs ?? null} />;
      }
    }
  };
  const pager = <Pager trail={trail} next={data?.next} onChange={(to) => move({ trail: to })} />;
  const contents = ({ page, hasChanged }: OpenValue): VNode => {
    if (page.type === 'none')
      return <Empty title="This key no longer exists">It has expired or was deleted.</Empty>;
    return (
      <>
        {hasChanged && (
          <Notice tone="warn">This key has changed since it was shown. Refresh to see its value.</Notice>
        )}
        <Facts inline facts={factsOf(page)} />
        {filter !== '' && page.next !== null && (
          <Notice tone="info">More elements may match. Choose Next to continue the scan.</Notice>
        )}
        <ValueView
          page={page}
          pager={pager}
          filter={trail.length === 1 ? filter : ''}
          onAction={readOnlyReason === null ? setDialog : null}
        />
        {readOnlyReason === null ? (
          <Actions page={page} onOpen={setDialog} />
        ) : (
          <p class="muted actions">{readOnlyReason}</p>
        )}
      </>
    );
  };
  return (
    <section class="card stack key-detail" aria-label="Value">
      <div class="row spread">
        <h2 class="data">
          <NameText bytes={name} />
        </h2>
        <div class="row">
          <Button onClick={query.refresh}>Refresh</Button>
          <Button onClick={onClose}>Close</Button>
        </div>
      </div>
      {hasFilter && (
        <Form class="row" onSubmit={(field) => move({ trail: [''], filter: field('search') })}>
          <SearchInput label="Filter by name" example="user*" searched={filter} />
          <Button>Filter</Button>
        </Form>
      )}
      <Loaded query={query}>{contents}</Loaded>
      {data === undefined && pager}
      {query.data && dialog && renderDialog(dialog, query.data)}
    </section>
  );
}
