import type { VNode } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Bytes } from '../../http/api/contract.js';
import type { ApiError } from '../api.js';
import { Button, Select } from '../components/controls.js';
import { Empty, Loaded, Notice } from '../components/feedback.js';
import { Dialog, Facts, Heading } from '../components/layout.js';
import { formatBytes, formatCount, plural } from '../format.js';
import type { Query } from '../hooks.js';
import { DatabasePicker } from '../keys/database-picker.js';
import { KeyDetail } from '../keys/key-detail.js';
import { sumOf, totalsOf, weigh } from './estimate.js';
import { Prefixes } from './prefixes.js';
import {
  type KeyChange,
  type KeyChanges,
  MAX_WHOLE_KEYS,
  type Sample,
  takeSample,
  withChanges,
} from './sampler.js';
import { HottestKeys, LargestKeys } from './top-keys.js';

const SIZES = {
  ...Object.fromEntries([1000, 10_000, 100_000].map((size) => [size, `Sample ${plural(size, 'key')}`])),
  auto: `All keys, if at most ${formatCount(MAX_WHOLE_KEYS)}`,
};
/** Limits how often the screen renders, because each rendering groups and sorts the whole sample. */
const RENDER_INTERVAL_MS = 500;

interface SampleQuery extends Query<Sample> {
  readonly stop: () => void;
  /** Corrects the sample for a key that the user has opened. */
  readonly note: (key: Bytes, now: KeyChange) => void;
}

function useSample(db: number, size: number | 'auto', clustered: boolean): SampleQuery {
  const [changes, setChanges] = useState<KeyChanges>([]);
  const [state, setState] = useState<{ data?: Sample; error?: ApiError }>({});
  const [runs, setRuns] = useState(0);
  const stop = useRef(() => {});
  useEffect(() => {
    let stopped = false;
    let latest: Sample | undefined;
    stop.current = () => {
      stopped = true;
      if (latest) setState({ data: { ...latest, running: false } });
    };
    const collect = async (): Promise<void> => {
      let renderedAt = Number.NEGATIVE_INFINITY;
      for await (latest of takeSample({ db, size, clustered })) {
        if (stopped) return;
        if (latest.running && performance.now() - renderedAt < RENDER_INTERVAL_MS) continue;
        renderedAt = performance.now();
        setState({ data: latest });
      }
    };
    setState({});
    setChanges([]);
    collect().catch((error) => stopped || setState({ error }));
    return () => {
      stopped = true;
    };
  }, [db, size, runs]);
  const data = useMemo(
    () => state.data && { ...state.data, nodes: state.data.nodes.map((node) => withChanges(node, changes)) },
    [state.data, changes],
  );
  return {
    data,
    note: (key, now) =>
      setChanges((before) =>
        JSON.stringify(before.at(-1)) === JSON.stringify([key, now]) ? before : [...before, [key, now]],
      ),
    error: state.error,
    refresh: () => setRuns(runs + 1),
    stop: () => stop.current(),
  };
}

function Report({ sample, onOpen }: { sample: Sample; onOpen: (key: Bytes) => void }): VNode {
  const { nodes, running } = sample;
  const keys = useMemo(() => weigh(nodes), [sample]);
  const totals = useMemo(() => sumOf(keys.map(totalsOf)), [keys]);
  const stored = nodes.reduce((sum, node) => sum + (node.complete ? node.found.size : node.keys), 0);
  if (keys.length === 0) {
    return (
      <div class="card">
        <Empty title={stored === 0 ? 'This database is empty' : 'No keys measured yet'} />
      </div>
    );
  }
  const facts = {
    'Estimated size': formatBytes(totals.memory),
    Keys: formatCount(stored),
    'Keys sampled': formatCount(keys.length) + (running ? '…' : ''),
    'Mean per key': formatBytes(totals.memory / totals.keys),
  };
  return (
    <>
      <section class="card stack totals" aria-label="Estimate">
        <Facts inline facts={facts} />
        <Notice tone="info">
          {nodes.every(({ complete }) => complete)
            ? 'Every key was measured. The sizes of large collections are still estimates, from a few of their elements.'
            : 'These figures are estimates from a sample. It can miss a rare large key, or count one many times over. Sample again measures other keys, and "kvasir cli --memkeys" all of them.'}
        </Notice>
      </section>
      <Prefixes keys={keys} memory={totals.memory} />
      <div class="charts">
        <LargestKeys keys={keys} onOpen={onOpen} />
        <HottestKeys keys={keys} hotKeys={nodes.flatMap(({ hotKeys }) => hotKeys)} onOpen={onOpen} />
      </div>
    </>
  );
}

export function MemoryScreen({ db, clustered }: { db: number; clustered: boolean }): VNode {
  const [size, setSize] = useState('auto');
  const [opened, setOpened] = useState<{ db: number; key: Bytes } | null>(null);
  const query = useSample(db, size === 'auto' ? size : Number(size), clustered);
  const note = (now: KeyChange): void => {
    if (opened?.db === db) query.note(opened.key, now);
  };
  const close = (): void => setOpened(null);
  return (
    <>
      <Heading title="Memory">
        <DatabasePicker db={db} />
        <Select<string> label="Sample size" options={SIZES} value={size} onChange={setSize} />
        {query.data?.running ? (
          <Button onClick={query.stop}>Stop</Button>
        ) : (
          <Button onClick={query.refresh}>Sample again</Button>
        )}
      </Heading>
      <Loaded query={query}>
        {(sample) => <Report sample={sample} onOpen={(key) => setOpened({ db, key })} />}
      </Loaded>
      {opened !== null && (
        <Dialog bare title="Key" onClose={close}>
          <KeyDetail
            key={opened.key}
            db={opened.db}
            name={opened.key}
            onClose={close}
            onRenamed={(key) => {
              note({ name: key, memory: null });
              setOpened({ ...opened, key });
            }}
            onLoad={({ type, memory }) => note(type === 'none' ? null : { name: opened.key, memory })}
          />
        </Dialog>
      )}
    </>
  );
}
