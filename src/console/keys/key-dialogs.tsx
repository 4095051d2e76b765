/** Deleting and renaming a key, removing an element, and changing the TTL of a key or a field. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, ElementName, ValuePage } from '../../http/api/contract.js';
import { call } from '../api.js';
import { parseEscapes, printable } from '../bytes.js';
import { Button, Form, Select } from '../components/controls.js';
import { ErrorNotice, Notice } from '../components/feedback.js';
import { Dialog } from '../components/layout.js';
import { formatBytes, formatSeconds, formatTtl, formatType, plural } from '../format.js';
import { useAction } from '../hooks.js';
import { ELEMENT_NOUNS } from './add-dialog.js';
import { ExcerptText, ValueText } from './excerpt.js';

const UNITS = { 1: 'seconds', 60: 'minutes', 3600: 'hours', 86400: 'days' };
const MAX_TTL_SECONDS = 2 ** 31 - 1;

interface KeyDialogProps {
  db: number;
  name: Bytes;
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

export function DeleteDialog({
  db,
  name,
  page,
  onClose,
  onSaved,
}: KeyDialogProps & { page: ValuePage }): VNode {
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

interface RemoveDialogProps extends KeyDialogProps {
  target: Omit<ElementName, 'db' | 'key'>;
  isLast: boolean;
}

export function RemoveDialog({ db, name, target, isLast, onClose, onSaved }: RemoveDialogProps): VNode {
  const { run, busy, error } = useAction();
  const noun = ELEMENT_NOUNS[target.type];
  const bytes = target.shown ?? target.element!;
  return (
    <Dialog small title={`Remove this ${noun}?`} onClose={onClose}>
      <p class="data subject">
        <ValueText bytes={bytes} length={bytes.length} />
      </p>
      <p>{isLast && 'It is the last one, so the key is deleted too. '}This cannot be undone.</p>
      <ErrorNotice error={error} />
      <div class="row end">
        <Button onClick={onClose}>Cancel</Button>
        <Button
          danger
          primary
          disabled={busy}
          onClick={() => run(() => call('remove', { db, key: name, ...target }).then(onSaved))}
        >
          Remove {noun}
        </Button>
      </div>
    </Dialog>
  );
}

export function RenameDialog({
  db,
  name,
  onClose,
  onSaved,
}: Omit<KeyDialogProps, 'onSaved'> & { onSaved: (key: Bytes) => void }): VNode {
  const { run, busy, error } = useAction();
  const save = async (text: string): Promise<void> => {
    const to = parseEscapes(text);
    await call('rename', { db, key: name, to });
    onSaved(to);
  };
  return (
    <Dialog small title="Rename this key" onClose={onClose}>
      <KeyName name={name} />
      <Form class="stack" onSubmit={(field) => run(() => save(field('to')))}>
        <input
          name="to"
          aria-label="New name"
          defaultValue={printable(name)}
          autocomplete="off"
          autocapitalize="none"
          required
          autofocus
        />
        <ErrorNotice error={error} />
        <div class="row end">
          <Button onClick={onClose}>Cancel</Button>
          <Button primary disabled={busy}>
            Rename key
          </Button>
        </div>
      </Form>
    </Dialog>
  );
}

interface TtlDialogProps extends KeyDialogProps {
  /** Without it, the TTL is the key's. */
  field?: Bytes;
  ttlMs: number | null;
}

export function TtlDialog({ db, name, field, ttlMs, onClose, onSaved }: TtlDialogProps): VNode {
  const [amount, setAmount] = useState('');
  const [unit, setUnit] = useState('3600');
  const { run, busy, error } = useAction();
  const seconds = Math.round(Number(amount) * Number(unit));
  const valid = seconds >= 1 && seconds <= MAX_TTL_SECONDS;
  const save = (change: { seconds: number } | { persist: true }): void =>
    run(() =>
      call('expire', { db, key: name, ...(field !== undefined && { field }), ...change }).then(onSaved),
    );
  return (
    <Dialog
      small
      title={field === undefined ? 'Change the TTL' : 'Change the TTL of this field'}
      onClose={onClose}
    >
      <KeyName name={field ?? name} />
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
          <span class="muted">Now: {ttlMs === null ? 'no TTL' : formatTtl(ttlMs)}</span>
        </div>
        {valid && (
          <Notice tone="warn">
            The {field === undefined ? 'key' : 'field'} will be deleted in {formatSeconds(seconds)}.
          </Notice>
        )}
        {!valid && amount !== '' && <Notice tone="plain">A TTL is between 1 second and 68 years.</Notice>}
        <ErrorNotice error={error} />
        <div class="row end">
          <Button onClick={onClose}>Cancel</Button>
          {ttlMs !== null && (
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
