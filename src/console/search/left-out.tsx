/** The keys that an index has left out. Scans for them after each new failure, and drops those that are corrected. */
import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { type Bytes, type LeftOutKey, type LeftOutPage, MAX_LEFT_OUT_KEYS } from '../../http/api/contract.js';
import { call } from '../api.js';
import { printable } from '../bytes.js';
import { ErrorNotice } from '../components/feedback.js';
import { Card } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { useQuery } from '../hooks.js';
import { ExcerptText, KeyLink, Names } from '../keys/excerpt.js';

const POLL_MS = 5000;
const SCAN_PAUSE_MS = 100;
/** Keeps a request within the limit of a body. A key with a longer name stays listed only until the next request. */
const MAX_KNOWN_NAME_BYTES = 1024;

const columnsFor = (db: number): Column<LeftOutKey>[] => [
  { title: 'Key', kind: 'data', cell: ({ key }) => <KeyLink db={db} name={key} /> },
  { title: 'Field', kind: 'data', cell: ({ fields }) => fields.map((name) => printable(name)).join(' or ') },
  { title: 'Value', kind: 'data', cell: ({ value }) => value && <ExcerptText {...value} /> },
  { title: 'Reason', kind: 'data', cell: ({ reason }) => printable(reason ?? 'Invalid value') },
];

interface LeftOutProps {
  db: number;
  index: Bytes;
  failures: number;
}

interface Scan extends LeftOutPage {
  /** The index's count when the scan began, or null if a full list has ended the scan. */
  readonly failures: number | null;
}

const isFull = ({ keys }: LeftOutPage): boolean => keys.length === MAX_LEFT_OUT_KEYS;

async function advance({ db, index, failures }: LeftOutProps, scan: Scan | undefined): Promise<Scan> {
  const begins = scan === undefined || (scan.next === null && scan.failures !== failures && !isFull(scan));
  const known = (scan?.keys ?? []).flatMap(({ key }) =>
    key.length > MAX_KNOWN_NAME_BYTES ? [] : [key.bytes],
  );
  const page = await call('left-out', { db, index, known, cursor: begins ? '' : scan.next });
  if (isFull(page)) return { ...page, next: null, failures: null };
  return { ...page, failures: begins ? failures : scan.failures };
}

export function LeftOut(props: LeftOutProps): VNode | null {
  const latest = useRef(props);
  latest.current = props;
  const { data, error, refresh } = useQuery<Scan>((scan) => advance(latest.current, scan), [], POLL_MS);
  const isScanning = data !== undefined && data.next !== null;
  useEffect(() => {
    const timer = isScanning ? setTimeout(refresh, SCAN_PAUSE_MS) : undefined;
    return () => clearTimeout(timer);
  }, [data]);
  if (!data?.keys.length && !isScanning && error === undefined) return null;
  return (
    <Card
      title={`Left out of ${printable(props.index)}`}
      aside={isScanning && <span class="muted">Scanning…</span>}
    >
      <p class="muted">A document with an invalid value is left out of its index until it is corrected.</p>
      <ErrorNotice error={error} />
      {data !== undefined && data.keys.length > 0 && (
        <Names names={data.keys.map(({ key }) => key.bytes)}>
          <Table columns={columnsFor(props.db)} rows={data.keys} />
        </Names>
      )}
      {data !== undefined && isFull(data) && <p class="muted">There may be more.</p>}
    </Card>
  );
}
