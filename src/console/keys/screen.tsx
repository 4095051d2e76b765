import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { KEY_TYPES } from '../../base/key-types.js';
import type { Bytes } from '../../http/api/contract.js';
import { parsePattern } from '../bytes.js';
import { Button, Form, Select } from '../components/controls.js';
import { Empty } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { useReadOnlyReason, useWindowEvent } from '../hooks.js';
import { AddDialog } from './add-dialog.js';
import { DatabasePicker } from './database-picker.js';
import { KeyDetail } from './key-detail.js';
import { KeyList, type KeyStates, type Search } from './key-list.js';
import { formatSelection, parseSelection, type Selection } from './selection.js';

const TYPES: Record<string, string> = {
  '': 'All types',
  ...Object.fromEntries([...KEY_TYPES].map(([type, { title }]) => [type, title])),
};

function select(selection: Selection): void {
  location.hash = formatSelection(selection);
}

/** The list of one search, and the selected key. */
function KeyBrowser({ search, selected }: { search: Search; selected: Bytes | null }): VNode {
  const { db } = search;
  const [states, setStates] = useState<KeyStates>(new Map());
  return (
    <div class="browser">
      <KeyList search={search} states={states} selected={selected} onSelect={(key) => select({ db, key })} />
      {selected === null ? (
        <div class="card wide-only">
          <Empty title="No key selected">Choose a key to see its value.</Empty>
        </div>
      ) : (
        <KeyDetail
          key={`key ${selected}`}
          db={db}
          name={selected}
          onClose={() => select({ db, key: null })}
          onLoad={({ type, ttlMs }) => setStates(new Map(states).set(selected, { type, ttlMs }))}
        />
      )}
    </div>
  );
}

export function KeysScreen(): VNode {
  useWindowEvent('hashchange');
  const { db, key: selected } = parseSelection(location.hash);
  const [filter, setFilter] = useState({ pattern: '', type: '' });
  const [searches, setSearches] = useState(0);
  const [adding, setAdding] = useState(false);
  const readOnlyReason = useReadOnlyReason();
  const update = (change: Partial<typeof filter>, key: Bytes | null = null): void => {
    setFilter({ ...filter, ...change });
    setSearches(searches + 1);
    select({ db, key });
  };
  const showAdded = (key: Bytes): void => {
    setAdding(false);
    update({}, key);
  };
  return (
    <>
      <Heading title="Keys">
        <DatabasePicker db={db} onChange={(db) => select({ db, key: null })} />
      </Heading>
      <Form class="row" onSubmit={(field) => update({ pattern: parsePattern(field('pattern')) })}>
        <input
          class="grow"
          name="pattern"
          type="search"
          aria-label="Pattern"
          placeholder="Pattern: user:*"
          autocomplete="off"
          autocapitalize="none"
        />
        <Select<string>
          label="Type"
          options={TYPES}
          value={filter.type}
          onChange={(type) => update({ type })}
        />
        <Button primary>Search</Button>
        {readOnlyReason === null && <Button onClick={() => setAdding(true)}>Add key</Button>}
      </Form>
      {adding && <AddDialog db={db} onClose={() => setAdding(false)} onSaved={showAdded} />}
      <KeyBrowser key={`${db} ${searches}`} search={{ db, ...filter }} selected={selected} />
    </>
  );
}
