import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { type Bytes, MAX_WHOLE_BYTES, type ValuePage } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Button } from '../components/controls.js';
import { Empty, Loaded } from '../components/feedback.js';
import { Facts } from '../components/layout.js';
import { formatBytes, formatCount, formatTtl, MISSING } from '../format.js';
import { useQuery, useReadOnlyReason } from '../hooks.js';
import { EditDialog } from './editor.js';
import { ExcerptText } from './excerpt.js';
import { DeleteDialog, TtlDialog } from './key-dialogs.js';
import { Pager } from './pager.js';
import { ValueView } from './value-views.js';

interface KeyDetailProps {
  db: number;
  name: Bytes;
  onClose: () => void;
  /** Called after each load, so that the key browser can update the key's type and TTL. */
  onLoad?: (page: ValuePage) => void;
}

type OpenDialog = 'delete' | 'ttl' | { readonly type: string; readonly element: Bytes | null };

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
        <Button disabled={tooLong} onClick={() => onOpen({ type, element: null })}>
          Edit value
        </Button>
      )}
      <Button onClick={() => onOpen('ttl')}>Change TTL</Button>
      <span class="muted">
        {tooLong && `Values above ${formatBytes(MAX_WHOLE_BYTES)} cannot be edited here.`}
      </span>
      <Button danger onClick={() => onOpen('delete')}>
        Delete
      </Button>
    </div>
  );
}

export function KeyDetail({ db, name, onClose, onLoad }: KeyDetailProps): VNode {
  const [trail, setTrail] = useState(['']);
  const [dialog, setDialog] = useState<OpenDialog>();
  const readOnlyReason = useReadOnlyReason();
  const query = useQuery(() => call('value', { db, key: name, cursor: trail.at(-1)! }), [trail]);
  const { data } = query;
  useEffect(() => {
    if (data) onLoad?.(data);
  }, [data]);
  // Reloads after Cancel too, because the dialog may have found that the key has changed.
  const closeDialog = (): void => {
    setDialog(undefined);
    query.refresh();
  };
  const handlers = { onClose: closeDialog, onSaved: closeDialog };
  const pager = <Pager trail={trail} next={data?.next} onChange={setTrail} />;
  const contents = (page: ValuePage): VNode => {
    if (page.type === 'none')
      return <Empty title="This key no longer exists">It has expired or was deleted.</Empty>;
    const edit = (element: Bytes): void => setDialog({ type: page.type, element });
    return (
      <>
        <Facts inline facts={factsOf(page)} />
        <ValueView page={page} pager={pager} onEdit={readOnlyReason === null ? edit : null} />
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
          <ExcerptText bytes={name} length={name.length} />
        </h2>
        <div class="row">
          <Button onClick={query.refresh}>Refresh</Button>
          <Button onClick={onClose}>Close</Button>
        </div>
      </div>
      <Loaded query={query}>{contents}</Loaded>
      {data === undefined && pager}
      {data && dialog === 'delete' && <DeleteDialog db={db} name={name} page={data} {...handlers} />}
      {data && dialog === 'ttl' && <TtlDialog db={db} name={name} page={data} {...handlers} />}
      {typeof dialog === 'object' && <EditDialog name={{ db, key: name, ...dialog }} {...handlers} />}
    </section>
  );
}
