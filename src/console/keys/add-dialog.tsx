/** Adding a key with its first element, and adding an element to a key. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type Bytes, type CreatableType, MAX_WHOLE_BYTES } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Form, type ReadField, Select } from '../components/controls.js';
import { Dialog } from '../components/layout.js';
import { formatBytes } from '../format.js';
import { useAction } from '../hooks.js';
import { DialogFooter } from './dialog-footer.js';
import { EscapesChoice, readTyped } from './typed-text.js';

const TYPES: Record<CreatableType, string> = {
  string: 'String',
  hash: 'Hash',
  list: 'List',
  set: 'Set',
  zset: 'Sorted set',
  stream: 'Stream',
  'ReJSON-RL': 'JSON',
};
const LABELS: Partial<Record<CreatableType, string>> = { hash: 'Field', stream: 'Field', zset: 'Score' };

/** The types that take further elements, and what they call one. */
export const ELEMENT_NOUNS: Readonly<Record<string, string>> = {
  hash: 'field',
  list: 'element',
  set: 'member',
  zset: 'member',
  stream: 'entry',
};

function ElementInputs({ type }: { type: CreatableType }): VNode {
  const label = LABELS[type];
  return (
    <>
      {label !== undefined && (
        <input
          name="label"
          aria-label={label}
          placeholder={label}
          autocomplete="off"
          autocapitalize="none"
          required
        />
      )}
      <textarea
        name="value"
        aria-label="Value"
        placeholder="Value"
        rows={4}
        autocapitalize="none"
        spellcheck={false}
      />
      <EscapesChoice />
    </>
  );
}

function readElement(field: ReadField): { label: Bytes; value: string } {
  const value = readTyped(field, 'value');
  if (value.length > MAX_WHOLE_BYTES)
    throw new Error(`The console saves values of up to ${formatBytes(MAX_WHOLE_BYTES)}.`);
  return { label: readTyped(field, 'label'), value: btoa(value) };
}

interface AddDialogProps {
  db: number;
  onClose: (mayBeSaved: boolean) => void;
  onSaved: (key: Bytes) => void;
}

export function AddDialog({ db, onClose, onSaved }: AddDialogProps): VNode {
  const [type, setType] = useState<CreatableType>('string');
  const action = useAction();
  const save = async (field: ReadField): Promise<void> => {
    const key = readTyped(field, 'key');
    await call('create', { db, key, type, ...readElement(field) });
    onSaved(key);
  };
  const close = (): void => onClose(action.error?.isOutcomeUnknown ?? false);
  return (
    <Dialog small edits title={`Add a key to database ${db}`} busy={action.busy} onClose={close}>
      <Form class="stack" onSubmit={(field) => action.run(() => save(field))}>
        <div class="row">
          <input
            class="grow"
            name="key"
            aria-label="Name"
            placeholder="Name"
            autocomplete="off"
            autocapitalize="none"
            required
            autofocus
          />
          <Select label="Type of the key" options={TYPES} value={type} onChange={setType} />
        </div>
        <ElementInputs type={type} />
        <DialogFooter action={action} label="Create key" onClose={close} />
      </Form>
    </Dialog>
  );
}

interface AddElementProps {
  db: number;
  name: Bytes;
  type: CreatableType;
  onClose: () => void;
  onSaved: () => void;
}

export function AddElementDialog({ db, name, type, onClose, onSaved }: AddElementProps): VNode {
  const action = useAction();
  const save = async (field: ReadField): Promise<void> => {
    await call('add', { db, key: name, type, ...readElement(field) });
    onSaved();
  };
  return (
    <Dialog
      small
      edits
      title={`Add ${ELEMENT_NOUNS[type]}${type === 'list' ? ' at the end' : ''}`}
      busy={action.busy}
      onClose={onClose}
    >
      <Form class="stack" onSubmit={(field) => action.run(() => save(field))}>
        <ElementInputs type={type} />
        <DialogFooter action={action} label="Add" onClose={onClose} />
      </Form>
    </Dialog>
  );
}
