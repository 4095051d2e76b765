/** The largest and the hottest keys. */
import type { VNode } from 'preact';
import type { Bytes, Excerpt, HotKey } from '../../http/api/contract.js';
import { Empty } from '../components/feedback.js';
import { Card } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { formatBytes, formatCompact, formatCount, formatSeconds } from '../format.js';
import { isWhole, Names, NameText } from '../keys/excerpt.js';
import type { WeightedKey } from './estimate.js';

const TOP_KEYS = 10;

interface TopKeysProps {
  keys: readonly WeightedKey[];
  onOpen: (key: Bytes) => void;
}

interface RankingProps<Key> {
  keys: readonly Key[];
  title: string;
  /** Higher ranks first. */
  rank: (key: Key) => number;
  format: (key: Key) => string;
  onOpen: (key: Bytes) => void;
}

function Ranking<Key extends { name: Excerpt }>({
  keys,
  title,
  rank,
  format,
  onOpen,
}: RankingProps<Key>): VNode {
  const columns: Column<Key>[] = [
    {
      title: 'Key',
      kind: 'data',
      cell: ({ name }) => (
        <button type="button" class="name" disabled={!isWhole(name)} onClick={() => onOpen(name.bytes)}>
          <NameText bytes={name.bytes} />
          {!isWhole(name) && '…'}
        </button>
      ),
    },
    { title, kind: 'number', cell: format },
  ];
  const top = keys.toSorted((a, b) => rank(b) - rank(a)).slice(0, TOP_KEYS);
  return (
    <Names names={top.map(({ name }) => name.bytes)}>
      <Table columns={columns} rows={top} />
    </Names>
  );
}

export function LargestKeys(props: TopKeysProps): VNode {
  return (
    <Card title="Largest keys" aside={<span class="muted">in the sample</span>}>
      <Ranking
        {...props}
        title="Memory"
        rank={(key) => key.memory}
        format={(key) => formatBytes(key.memory)}
      />
    </Card>
  );
}

/** Uses the best measure that the server keeps: access rates, else LFU counters, else idle times. */
export function HottestKeys({ keys, hotKeys, onOpen }: TopKeysProps & { hotKeys: readonly HotKey[] }): VNode {
  if (hotKeys.length > 0) {
    return (
      <Card title="Hottest keys" aside={<span class="muted">of all keys, estimated by HOTKEYS</span>}>
        <Ranking
          keys={hotKeys}
          title="Accesses per second"
          rank={(key) => key.perSecond}
          format={(key) => formatCompact(key.perSecond)}
          onOpen={onOpen}
        />
      </Card>
    );
  }
  const lfu = keys.some((key) => key.lfu);
  const measured = keys.filter((key) => key.use !== null && key.lfu === lfu);
  return (
    <Card
      title="Hottest keys"
      aside={<span class="muted">{lfu ? 'most often' : 'most recently'} used in the sample</span>}
    >
      {measured.length === 0 ? (
        <Empty title="Not available">
          This needs the command OBJECT, and a maxmemory-policy that is not adaptive.
        </Empty>
      ) : (
        <Ranking
          keys={measured}
          title={lfu ? 'LFU counter' : 'Idle for'}
          rank={({ use }) => (lfu ? use! : -use!)}
          format={({ use }) => (lfu ? formatCount(use) : formatSeconds(use))}
          onOpen={onOpen}
        />
      )}
      <p class="muted">For accesses per second among all keys, set hotkeys-top-k.</p>
    </Card>
  );
}
