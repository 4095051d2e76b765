import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { KEY_TYPES } from '../../base/key-types.js';
import type { Bytes } from '../../http/api/contract.js';
import { parsePattern } from '../bytes.js';
import { Button, Form, Select } from '../components/controls.js';
import { Empty } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { useReadOnlyReason } from '../hooks.js';
import { AddDialog } from './add-dialog.js';
import { DatabasePicker } from './database-picker.js';
import { KeyDetail } from './key-detail.js';
import { KeyList, type KeyStates, type Search } from './key-list.js';

const TYPES: Record<string, string> = {
  '': 'All types',
  ...Object.fromEntries([...KEY_TYPES].map(([type, { title }]) => [type, title])),
};

export function KeysScreen(): VNode {
  const [search, setSearch] = useState<Search>({ db: 0, pattern: '', type: '' });
  const [searches, setSearches] = useState(0);
  const [selected, setSelected] = useState<Bytes | null>(null);
  const [states, setStates] = useState<KeyStates>(new Map());
  const [adding, setAdding] = useState(false);
  const readOnlyReason = useReadOnlyReason();
  const update = (change: Partial<Search>): void => {
    setSearch({ ...search, ...change });
    setSearches(searches + 1);
    setSelected(null);
    setStates(new Map());
  };
  const showAdded = (key: Bytes): void => {
    setAdding(false);
    update({});
    setSelected(key);
  };
  return (
    <>
      <Heading title="Keys">
        <DatabasePicker db={search.db} onChange={(db) => update({ db })} />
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
          value={search.type}
          onChange={(type) => update({ type })}
        />
        <Button primary>Search</Button>
        {readOnlyReason === null && <Button onClick={() => setAdding(true)}>Add key</Button>}
      </Form>
      {adding && <AddDialog db={search.db} onClose={() => setAdding(false)} onSaved={showAdded} />}
      <div class="browser">
        <KeyList key={searches} search={search} states={states} selected={selected} onSelect={setSelected} />
        {selected === null ? (
          <div class="card wide-only">
            <Empty title="No key selected">Choose a key to see its value.</Empty>
          </div>
        ) : (
          <KeyDetail
            key={`key ${selected}`}
            db={search.db}
            name={selected}
            onClose={() => setSelected(null)}
            onLoad={({ type, ttlMs }) => setStates(new Map(states).set(selected, { type, ttlMs }))}
          />
        )}
      </div>
    </>
  );
}
