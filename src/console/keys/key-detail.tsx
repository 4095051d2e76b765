import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, ValuePage } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Button } from '../components/controls.js';
import { Empty, Loaded } from '../components/feedback.js';
import { Facts } from '../components/layout.js';
import { formatBytes, formatCount, formatTtl, MISSING } from '../format.js';
import { useQuery } from '../hooks.js';
import { ExcerptText } from './excerpt.js';
import { Pager } from './pager.js';
import { ValueView } from './value-views.js';

function Contents(page: ValuePage): VNode {
  if (page.type === 'none')
    return <Empty title="This key no longer exists">It has expired or was deleted.</Empty>;
  const facts = {
    Type: page.type,
    [page.type === 'string' ? 'Bytes' : 'Elements']: formatCount(page.length),
    TTL: page.ttlMs === null ? 'none' : formatTtl(page.ttlMs),
    Memory: formatBytes(page.memory),
    Encoding: page.encoding ?? MISSING,
  };
  return (
    <>
      <Facts inline facts={facts} />
      <ValueView {...page} />
    </>
  );
}

export function KeyDetail({ db, name, onClose }: { db: number; name: Bytes; onClose: () => void }): VNode {
  const [trail, setTrail] = useState(['']);
  const page = useQuery(() => call('value', { db, key: name, cursor: trail.at(-1)! }), [trail]);
  return (
    <section class="card stack key-detail" aria-label="Value">
      <div class="row spread">
        <h2 class="data">
          <ExcerptText bytes={name} length={name.length} />
        </h2>
        <div class="row">
          <Button onClick={page.refresh}>Refresh</Button>
          <Button onClick={onClose}>Close</Button>
        </div>
      </div>
      <Loaded query={page}>{(data) => <Contents {...data} />}</Loaded>
      <Pager trail={trail} next={page.data?.next} onChange={setTrail} />
    </section>
  );
}
