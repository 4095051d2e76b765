/** Adding a key with its first element. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, CreatableType } from '../../http/api/contract.js';
import { call } from '../api.js';
import { encodeUtf8, parseEscapes } from '../bytes.js';
import { Button, Form, type ReadField, Select } from '../components/controls.js';
import { ErrorNotice } from '../components/feedback.js';
import { Dialog } from '../components/layout.js';
import { useAction } from '../hooks.js';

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

interface AddDialogProps {
  db: number;
  onClose: () => void;
  onSaved: (key: Bytes) => void;
}

export function AddDialog({ db, onClose, onSaved }: AddDialogProps): VNode {
  const [type, setType] = useState<CreatableType>('string');
  const { run, busy, error } = useAction();
  const save = async (field: ReadField): Promise<void> => {
    const key = parseEscapes(field('key'));
    await call('create', {
      db,
      key,
      type,
      label: parseEscapes(field('label')),
      value: btoa(encodeUtf8(field('value'))),
    });
    onSaved(key);
  };
  const label = LABELS[type];
  return (
    <Dialog small title={`Add a key to database ${db}`} onClose={onClose}>
      <Form class="stack" onSubmit={(field) => run(() => save(field))}>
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
        <ErrorNotice error={error} />
        <div class="row end">
          <Button onClick={onClose}>Cancel</Button>
          <Button primary disabled={busy}>
            Create key
          </Button>
        </div>
      </Form>
    </Dialog>
  );
}
