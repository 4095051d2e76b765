import type { VNode } from 'preact';
import { useMemo, useRef, useState } from 'preact/hooks';
import { KEY_TYPES } from '../../base/key-types.js';
import type { Bytes } from '../../http/api/contract.js';
import { parsePattern } from '../bytes.js';
import { Button, Form, Select } from '../components/controls.js';
import { Empty } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { useReadOnlyReason } from '../hooks.js';
import { select } from '../selection.js';
import { AddDialog } from './add-dialog.js';
import { DatabasePicker } from './database-picker.js';
import { KeyDetail } from './key-detail.js';
import { KeyList, type KeyStates, type Search } from './key-list.js';

const TYPES: Record<string, string> = {
  '': 'All types',
  ...Object.fromEntries([...KEY_TYPES].map(([type, { title }]) => [type, title])),
};

interface KeyBrowserProps {
  search: Search;
  selected: Bytes | null;
  onRenamed: (key: Bytes) => void;
}

/** The list of one search, and the selected key. */
function KeyBrowser({ search, selected, onRenamed }: KeyBrowserProps): VNode {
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
          onRenamed={onRenamed}
          onLoad={({ type, ttlMs }) => setStates(new Map(states).set(selected, { type, ttlMs }))}
        />
      )}
    </div>
  );
}

export function KeysScreen({ db, selected }: { db: number; selected: Bytes | null }): VNode {
  const patternInput = useRef<HTMLInputElement>(null);
  const [type, setType] = useState('');
  const [searches, setSearches] = useState(0);
  const [adding, setAdding] = useState(false);
  const readOnlyReason = useReadOnlyReason();
  // Every search takes the pattern as it is typed, also one that another type or database has started.
  const search = useMemo(
    () => ({ db, type, pattern: parsePattern(patternInput.current?.value ?? '') }),
    [db, searches],
  );
  const searchAgain = (key: Bytes | null): void => {
    setSearches(searches + 1);
    select({ db, key });
  };
  const showAdded = (key: Bytes): void => {
    setAdding(false);
    searchAgain(key);
  };
  return (
    <>
      <Heading title="Keys">
        <DatabasePicker db={db} />
      </Heading>
      <Form class="row" onSubmit={() => searchAgain(null)}>
        <input
          class="grow"
          ref={patternInput}
          type="search"
          aria-label="Pattern"
          placeholder="Pattern: user:*"
          autocomplete="off"
          autocapitalize="none"
        />
        <Select<string>
          label="Type"
          options={TYPES}
          value={type}
          onChange={(chosen) => {
            setType(chosen);
            searchAgain(null);
          }}
        />
        <Button primary>Search</Button>
        {readOnlyReason === null && <Button onClick={() => setAdding(true)}>Add key</Button>}
      </Form>
      {adding && <AddDialog db={db} onClose={() => setAdding(false)} onSaved={showAdded} />}
      <KeyBrowser key={`${db} ${searches}`} search={search} selected={selected} onRenamed={searchAgain} />
    </>
  );
}
