import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { KEY_TYPES } from '../../base/key-types.js';
import type { Bytes } from '../../http/api/contract.js';
import { asTyped, encodeUtf8, parsePattern } from '../bytes.js';
import { Button, Form, SearchInput, Select } from '../components/controls.js';
import { Empty } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { useIsMounted, useReadOnlyReason } from '../hooks.js';
import { type Selection, select } from '../selection.js';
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
  onSelect: (key: Bytes | null) => void;
  onRenamed: (key: Bytes) => void;
}

/** The list of one search, and the selected key. */
function KeyBrowser({ search, selected, onSelect, onRenamed }: KeyBrowserProps): VNode {
  const { db } = search;
  const [states, setStates] = useState<KeyStates>(new Map());
  return (
    <div class="browser">
      <KeyList search={search} states={states} selected={selected} onSelect={onSelect} />
      {selected === null ? (
        <div class="card wide-only">
          <Empty title="No key selected">Choose a key to see its value.</Empty>
        </div>
      ) : (
        <KeyDetail
          key={`key ${selected}`}
          db={db}
          name={selected}
          onClose={() => onSelect(null)}
          onRenamed={onRenamed}
          onLoad={({ type, ttlMs }) => setStates(new Map(states).set(selected, { type, ttlMs }))}
        />
      )}
    </div>
  );
}

export function KeysScreen({ selection }: { selection: Selection }): VNode {
  const { db, key, pattern = '', type = '' } = selection;
  const patternInput = useRef<HTMLInputElement>(null);
  const [repeats, setRepeats] = useState(0);
  /** The database that the open dialog adds to. The browser's history does not change it. */
  const [addingTo, setAddingTo] = useState<number>();
  const readOnlyReason = useReadOnlyReason();
  const isMounted = useIsMounted();
  // Every search takes the pattern as it is typed, also one that another type or database has started.
  const searchAgain = (change: Partial<Selection>): void => {
    if (!isMounted()) return;
    const next = { db, type, key: null, pattern: encodeUtf8(patternInput.current!.value), ...change };
    if (next.db === db && next.type === type && next.pattern === pattern) setRepeats((count) => count + 1);
    select({ ...next, pattern: next.pattern || undefined, type: next.type || undefined });
  };
  const search = { db, type, pattern: parsePattern(asTyped(pattern)) };
  return (
    <>
      <Heading title="Keys">
        <DatabasePicker db={db} onChange={(chosen) => searchAgain({ db: chosen })} />
      </Heading>
      <Form class="row" onSubmit={() => searchAgain({})}>
        <SearchInput label="Pattern" example="user:*" searched={asTyped(pattern)} inputRef={patternInput} />
        <Select<string>
          label="Type"
          options={TYPES}
          value={type}
          onChange={(chosen) => searchAgain({ type: chosen })}
        />
        <Button primary>Search</Button>
        {readOnlyReason === null && <Button onClick={() => setAddingTo(db)}>Add key</Button>}
      </Form>
      {addingTo !== undefined && (
        <AddDialog
          db={addingTo}
          onClose={(mayBeSaved) => {
            setAddingTo(undefined);
            if (mayBeSaved) searchAgain({ key });
          }}
          onSaved={(added) => {
            setAddingTo(undefined);
            searchAgain({ db: addingTo, key: added });
          }}
        />
      )}
      <KeyBrowser
        key={JSON.stringify([search, repeats])}
        search={search}
        selected={key}
        onSelect={(chosen) => select({ ...selection, key: chosen })}
        onRenamed={(renamed) => searchAgain({ key: renamed })}
      />
    </>
  );
}
