/** Deleting a key and changing its TTL. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, ValuePage } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Button, Form, Select } from '../components/controls.js';
import { ErrorNotice, Notice } from '../components/feedback.js';
import { Dialog } from '../components/layout.js';
import { formatBytes, formatSeconds, formatTtl, formatType, plural } from '../format.js';
import { useAction } from '../hooks.js';
import { ExcerptText } from './excerpt.js';

const UNITS = { 1: 'seconds', 60: 'minutes', 3600: 'hours', 86400: 'days' };
const MAX_TTL_SECONDS = 2 ** 31 - 1;

interface KeyDialogProps {
  db: number;
  name: Bytes;
  page: ValuePage;
  onClose: () => void;
  onSaved: () => void;
}

function KeyName({ name }: { name: Bytes }): VNode {
  return (
    <p class="data subject">
      <ExcerptText bytes={name} length={name.length} />
    </p>
  );
}

export function DeleteDialog({ db, name, page, onClose, onSaved }: KeyDialogProps): VNode {
  const { run, busy, error } = useAction();
  const size = page.type === 'string' ? formatBytes(page.length) : plural(page.length, 'element');
  return (
    <Dialog small title="Delete this key?" onClose={onClose}>
      <KeyName name={name} />
      <p>
        This deletes the key ({formatType(page.type)}, {size}) from database {db}. It cannot be undone.
      </p>
      <ErrorNotice error={error} />
      <div class="row end">
        <Button onClick={onClose}>Cancel</Button>
        <Button
          danger
          primary
          disabled={busy}
          onClick={() => run(() => call('delete', { db, key: name }).then(onSaved))}
        >
          Delete key
        </Button>
      </div>
    </Dialog>
  );
}

export function TtlDialog({ db, name, page, onClose, onSaved }: KeyDialogProps): VNode {
  const [amount, setAmount] = useState('');
  const [unit, setUnit] = useState('3600');
  const { run, busy, error } = useAction();
  const seconds = Math.round(Number(amount) * Number(unit));
  const valid = seconds >= 1 && seconds <= MAX_TTL_SECONDS;
  const save = (change: { seconds: number } | { persist: true }): void =>
    run(() => call('expire', { db, key: name, ...change }).then(onSaved));
  return (
    <Dialog small title="Change the TTL" onClose={onClose}>
      <KeyName name={name} />
      <Form class="stack" onSubmit={() => save({ seconds })}>
        <div class="row">
          <label class="row">
            Expire in
            <input
              type="number"
              min="0"
              step="any"
              required
              autofocus
              onInput={(event) => setAmount(event.currentTarget.value)}
            />
          </label>
          <Select<string> label="Unit" options={UNITS} value={unit} onChange={setUnit} />
          <span class="muted">Now: {page.ttlMs === null ? 'no TTL' : formatTtl(page.ttlMs)}</span>
        </div>
        {valid && <Notice tone="warn">The key will be deleted in {formatSeconds(seconds)}.</Notice>}
        {!valid && amount !== '' && <Notice tone="plain">A TTL is between 1 second and 68 years.</Notice>}
        <ErrorNotice error={error} />
        <div class="row end">
          <Button onClick={onClose}>Cancel</Button>
          {page.ttlMs !== null && (
            <Button disabled={busy} onClick={() => save({ persist: true })}>
              Remove TTL
            </Button>
          )}
          <Button primary disabled={busy || !valid}>
            Set TTL
          </Button>
        </div>
      </Form>
    </Dialog>
  );
}
