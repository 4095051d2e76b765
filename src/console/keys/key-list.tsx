import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Bytes, InputOf, KeyPage, KeySummary } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Button } from '../components/controls.js';
import { Badge, Empty, Loaded } from '../components/feedback.js';
import { Card } from '../components/layout.js';
import { formatTtl, formatType, plural } from '../format.js';
import { useQuery } from '../hooks.js';
import { Names, NameText } from './excerpt.js';
import { NoMatch } from './no-match.js';
import { Pager } from './pager.js';

const PAGE_KEYS = 100;

export type Search = Omit<InputOf<'keys'>, 'cursor'>;

/** The type and TTL of keys that were opened or edited after the scan, by key name. */
export type KeyStates = ReadonlyMap<Bytes, Omit<KeySummary, 'name'>>;

interface Selectable {
  selected: Bytes | null;
  onSelect: (key: Bytes) => void;
}

/** Adds the next results of the scan to a page. SCAN may return a key twice. */
async function extendPage(search: Search, start: string, page: KeyPage | undefined): Promise<KeyPage> {
  const { keys, next } = await call('keys', { ...search, cursor: page?.next ?? start });
  const unique = new Map([...(page?.keys ?? []), ...keys].map((key) => [key.name.bytes, key]));
  return {
    keys: [...unique.values()].sort((a, b) =>
      a.name.bytes.localeCompare(b.name.bytes, 'en', { numeric: true }),
    ),
    next,
  };
}

function KeyItem({ name, type, ttlMs, selected, onSelect }: KeySummary & Selectable): VNode {
  const cut = name.bytes.length < name.length;
  return (
    <li>
      <button
        type="button"
        aria-current={name.bytes === selected}
        disabled={cut}
        onClick={() => onSelect(name.bytes)}
      >
        <Badge tone={type === null ? 'warn' : 'plain'}>{formatType(type ?? '?')}</Badge>
        <NameText bytes={name.bytes} />
        <span class="muted">{cut ? 'name too long' : ttlMs !== null && formatTtl(ttlMs)}</span>
      </button>
    </li>
  );
}

export function KeyList({
  search,
  states,
  ...selectable
}: Selectable & { search: Search; states: KeyStates }): VNode {
  const [trail, setTrail] = useState(['']);
  const [paused, setPaused] = useState(false);
  const page = useQuery<KeyPage>((previous) => extendPage(search, trail.at(-1)!, previous), [trail]);
  const { data } = page;
  const scanning = data !== undefined && data.next !== null && data.keys.length < PAGE_KEYS;
  useEffect(() => {
    if (scanning && !paused) page.refresh();
  }, [data, paused]);

  const keys = (data?.keys ?? [])
    .map((key) => ({ ...key, ...states.get(key.name.bytes) }))
    .filter(({ type }) => type !== 'none');

  const empty = (): VNode => {
    if (scanning) return <Empty title="No match so far" />;
    if (trail.length > 1) return <Empty title="No more keys" />;
    if (search.pattern === '' && search.type === '') return <Empty title="This database is empty" />;
    return <NoMatch noun="keys" pattern={search.pattern} />;
  };
  return (
    <Card title="Results" aside={data && <span class="muted">{plural(keys.length, 'key')}</span>}>
      {data && (data.next !== null || trail.length > 1) && (
        <p class="muted">This list is partial: it is one page of a scan, and only this page is sorted.</p>
      )}
      <Loaded query={page}>
        {() =>
          keys.length === 0 ? (
            empty()
          ) : (
            <ul class="key-list">
              <Names names={keys.map(({ name }) => name.bytes)}>
                {keys.map((key) => (
                  <KeyItem key={key.name.bytes} {...key} {...selectable} />
                ))}
              </Names>
            </ul>
          )
        }
      </Loaded>
      {scanning ? (
        <Button onClick={() => setPaused(!paused)}>{paused ? 'Resume the scan' : 'Scanning… Pause'}</Button>
      ) : (
        <Pager trail={trail} next={data?.next} onChange={setTrail} />
      )}
    </Card>
  );
}
