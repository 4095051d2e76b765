/**
 * Edits one element of a key. The element is loaded whole, and saved only if no other client has changed it
 * since.
 */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type ElementName, MAX_WHOLE_BYTES, type WholeElement } from '../../http/api/contract.js';
import { call } from '../api.js';
import { printable } from '../bytes.js';
import { CancelButton } from '../components/cancel.js';
import { Button, Form, Segmented } from '../components/controls.js';
import { ErrorNotice, Loaded } from '../components/feedback.js';
import { Dialog, Facts } from '../components/layout.js';
import { formatBytes } from '../format.js';
import { type Action, useAction, useFocus, useQuery } from '../hooks.js';
import { asJsonContainer } from '../json.js';
import { fromDraft, type Notation, openDraft, toDraft } from './draft.js';
import { ExcerptText } from './excerpt.js';

const NOTATIONS: Record<Notation, string> = { json: 'JSON', text: 'Text', escaped: 'Escaped' };
const HINTS: Record<Notation, string> = {
  json: 'Saved without whitespace. Numbers keep every digit.',
  text: 'Saved as UTF-8.',
  escaped: 'Write bytes as \\xff, \\n, \\r or \\t, and a backslash as \\\\.',
};
const ELEMENT_LABELS: Readonly<Record<string, string>> = {
  hash: 'Field',
  list: 'Index',
  'ReJSON-RL': 'Member or index',
};

interface EditorProps {
  name: ElementName;
  onClose: () => void;
  onSaved: () => void;
}

interface EditFormProps extends EditorProps {
  loaded: WholeElement;
  action: Action;
}

function EditForm({ name: chosen, loaded, action, onClose, onSaved }: EditFormProps): VNode {
  // From here on, the digest tells whether the element is still the same.
  const { shown, shownDigest, ...name } = chosen;
  const [draft, setDraft] = useState(() => openDraft(loaded.bytes, name.type === 'ReJSON-RL'));
  /** The value that another client has stored meanwhile. Set when the user asks to see it. */
  const [newer, setNewer] = useState<WholeElement>();
  const { run, busy, error } = action;
  const save = async (): Promise<void> => {
    const bytes = fromDraft(draft);
    if (bytes.length > MAX_WHOLE_BYTES)
      throw new Error(`The console saves values of up to ${formatBytes(MAX_WHOLE_BYTES)}.`);
    await call('replace', { ...name, digest: (newer ?? loaded).digest, value: btoa(bytes) });
    onSaved();
  };
  const control = {
    class: 'code',
    value: draft.text,
    ref: useFocus<HTMLInputElement & HTMLTextAreaElement>(),
    readOnly: busy,
    spellcheck: false,
    autocapitalize: 'none' as const,
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) =>
      setDraft({ ...draft, text: currentTarget.value }),
  };
  return (
    <Form class="stack" onSubmit={() => run(save)}>
      {name.type === 'zset' ? (
        <input aria-label="New score" {...control} />
      ) : (
        <>
          <div class="row">
            <Segmented
              label="Notation"
              options={NOTATIONS}
              value={draft.notation}
              onChange={(notation) => run(async () => setDraft(toDraft(fromDraft(draft), notation)))}
            />
            <span class="muted">{HINTS[draft.notation]}</span>
          </div>
          <textarea
            aria-label="New value"
            rows={Math.min(16, 4 + draft.text.split('\n').length)}
            {...control}
          />
        </>
      )}
      {newer && (
        <section class="stack" aria-label="Stored now">
          <h2>Stored now</h2>
          <pre class="text stored">
            {printable(newer.bytes, asJsonContainer(newer.bytes) === null ? '' : '\\')}
          </pre>
        </section>
      )}
      <ErrorNotice error={error} />
      <div class="row end">
        <span class="muted footnote">Saving replaces the stored value and keeps its TTL.</span>
        <CancelButton action={action} onClose={onClose} />
        {error?.status === 409 && !loaded.isPosition ? (
          <Button
            key="compare"
            primary
            onClick={() => run(async () => setNewer(await call('element', name)))}
          >
            Show what is stored
          </Button>
        ) : (
          <Button key="save" primary danger={newer !== undefined} disabled={busy}>
            {newer ? 'Overwrite' : 'Save'}
          </Button>
        )}
      </div>
    </Form>
  );
}

export function EditDialog(props: EditorProps): VNode {
  const { key, type, element } = props.name;
  const query = useQuery(() => call('element', props.name), []);
  const action = useAction();
  const text = (bytes: string): VNode => (
    <span class="data">
      <ExcerptText bytes={bytes} length={bytes.length} />
    </span>
  );
  return (
    <Dialog
      edits
      title={type === 'zset' ? 'Edit score' : 'Edit value'}
      busy={action.busy}
      onClose={props.onClose}
    >
      <Facts
        inline
        facts={{ Key: text(key), [ELEMENT_LABELS[type] ?? 'Member']: element !== null && text(element) }}
      />
      <Loaded query={query}>{(loaded) => <EditForm {...props} loaded={loaded} action={action} />}</Loaded>
      {query.data === undefined && (
        <div class="row end">
          <Button onClick={props.onClose}>Cancel</Button>
        </div>
      )}
    </Dialog>
  );
}
