/** Deleting and renaming a key, removing an element, and changing the TTL of a key or a field. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, ElementName, ValuePage } from '../../http/api/contract.js';
import { call } from '../api.js';
import { decodeUtf8, printable } from '../bytes.js';
import { Button, Form, Select } from '../components/controls.js';
import { Notice } from '../components/feedback.js';
import { Dialog } from '../components/layout.js';
import { formatBytes, formatSeconds, formatTtl, formatType, plural } from '../format.js';
import { useAction } from '../hooks.js';
import { ELEMENT_NOUNS } from './add-dialog.js';
import { DialogFooter } from './dialog-footer.js';
import { NameText, ValueText } from './excerpt.js';
import { useOpenValue } from './open-value.js';
import { EscapesChoice, readTyped } from './typed-text.js';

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
      <NameText bytes={name} />
    </p>
  );
}

/** The key as it is now, which the rows behind the dialog may not be. `page` is missing if it cannot be read. */
function useStoredKey(db: number, key: Bytes): { page: ValuePage | undefined; isLoading: boolean } {
  const { data, error } = useOpenValue({ db, key, cursor: '' });
  return { page: error ? undefined : data?.latest, isLoading: !data && !error };
}

function describeKey({ type, length }: ValuePage): string {
  return `${formatType(type)}, ${type === 'string' ? formatBytes(length) : plural(length, 'element')}`;
}

export function DeleteDialog({ db, name, onClose, onSaved }: KeyDialogProps): VNode {
  const action = useAction();
  const { page, isLoading } = useStoredKey(db, name);
  const isGone = page?.type === 'none';
  return (
    <Dialog small title="Delete this key?" busy={action.busy} onClose={onClose}>
      <KeyName name={name} />
      <p>
        {isGone
          ? 'This key no longer exists.'
          : `This deletes the key${page ? ` (${describeKey(page)})` : ''} from database ${db}. It cannot be undone.`}
      </p>
      <DialogFooter
        action={action}
        label="Delete key"
        danger
        disabled={isLoading || isGone}
        onConfirm={() => call('delete', { db, key: name }).then(onSaved)}
        onClose={onClose}
      />
    </Dialog>
  );
}

interface RemoveDialogProps extends KeyDialogProps {
  target: Omit<ElementName, 'db' | 'key'>;
}

export function RemoveDialog({ db, name, target, onClose, onSaved }: RemoveDialogProps): VNode {
  const action = useAction();
  const { page, isLoading } = useStoredKey(db, name);
  const noun = ELEMENT_NOUNS[target.type];
  const bytes = target.shown ?? target.element!;
  return (
    <Dialog small title={`Remove this ${noun}?`} busy={action.busy} onClose={onClose}>
      <p class="data subject">
        {target.shown === undefined ? (
          <NameText bytes={bytes} />
        ) : (
          <ValueText bytes={bytes} length={bytes.length} />
        )}
      </p>
      <p>{page?.length === 1 && 'It is the last one, so the key is deleted too. '}This cannot be undone.</p>
      <DialogFooter
        action={action}
        label={`Remove ${noun}`}
        danger
        disabled={isLoading}
        onConfirm={() => call('remove', { db, key: name, ...target }).then(onSaved)}
        onClose={onClose}
      />
    </Dialog>
  );
}

export function RenameDialog({
  db,
  name,
  onClose,
  onSaved,
}: Omit<KeyDialogProps, 'onSaved'> & { onSaved: (key: Bytes) => void }): VNode {
  const action = useAction();
  const needsEscapes = decodeUtf8(name) !== printable(name, '\\');
  const save = async (to: Bytes): Promise<void> => {
    await call('rename', { db, key: name, to });
    onSaved(to);
  };
  return (
    <Dialog small edits title="Rename this key" busy={action.busy} onClose={onClose}>
      <KeyName name={name} />
      <Form class="stack" onSubmit={(field) => action.run(() => save(readTyped(field, 'to')))}>
        <input
          name="to"
          aria-label="New name"
          defaultValue={printable(name, needsEscapes ? '' : '\\')}
          autocomplete="off"
          autocapitalize="none"
          required
          autofocus
        />
        <EscapesChoice isOn={needsEscapes} />
        <DialogFooter action={action} label="Rename key" onClose={onClose} />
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
  const action = useAction();
  const seconds = Math.round(Number(amount) * Number(unit));
  const valid = seconds >= 1 && seconds <= MAX_TTL_SECONDS;
  const save = (change: { seconds: number } | { persist: true }): void =>
    action.run(() =>
      call('expire', { db, key: name, ...(field !== undefined && { field }), ...change }).then(onSaved),
    );
  return (
    <Dialog
      small
      title={field === undefined ? 'Change the TTL' : 'Change the TTL of this field'}
      busy={action.busy}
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
        <DialogFooter action={action} label="Set TTL" disabled={!valid} onClose={onClose}>
          {ttlMs !== null && (
            <Button disabled={action.busy} onClick={() => save({ persist: true })}>
              Remove TTL
            </Button>
          )}
        </DialogFooter>
      </Form>
    </Dialog>
  );
}
